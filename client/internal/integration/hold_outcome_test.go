package integration

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

func taskClaim() wire.FindClaim {
	f := gpus(1)
	f.Consumers = []string{taskUUID}
	return f
}

func TestHoldDoesNotDenyAClaimThatItCannotRenew(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeNoLeader, wire.CodeUnauthenticated} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			r.nodes[0].Next(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				store.ServeHTTP(w, q)
				time.Sleep(12 * time.Second)
			})
			r.fail(says(code))
			o := client.HoldOptions{Lease: 15 * time.Second, BypassQueue: true}
			e := wantError(t, errorOf(c.Hold(within(t, time.Minute), taskClaim(), o)), wire.Unknown, wire.CodeOutcomeUnknown)
			if errors.Is(e, client.ErrNotApplied) || errors.Is(e, client.ErrRejected) || !r.has(taskUUID) {
				t.Errorf("%s: got %v and a claim: %t, want only an unknown outcome, and the claim", code, e, r.has(taskUUID))
			}

			again := client.WithRequestID(t.Context(), e.RequestID)
			r.nodes[0].Always(says(wire.CodeNoLeader))
			wantError(t, errorOf(c.Hold(again, taskClaim(), o)), wire.Unknown, wire.CodeOutcomeUnknown)
			r.nodes[0].Always(nil)
			ok(t, must(c.Hold(again, taskClaim(), o))(t).Release(t.Context()))
		}, longBackoff, client.WithAttemptTimeout(20*time.Second))
	}
}

func TestRepeatOfAnUnknownWriteDoesNotDenyIt(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		ctx := client.WithRequestID(t.Context(), requestIDOfNow())
		r.nodes[0].Always(says(wire.CodeNoLeader))
		wantError(t, errorOf(c.ClaimFound(ctx, taskClaim())), wire.NotApplied, wire.CodeNoLeader)
		r.nodes[0].Next(lost)
		wantError(t, errorOf(c.ClaimFound(ctx, taskClaim())), wire.Unknown, wire.CodeOutcomeUnknown)
		e := wantError(t, errorOf(c.ClaimFound(ctx, taskClaim())), wire.Unknown, wire.CodeOutcomeUnknown)
		if !errors.Is(e, client.ErrNoLeader) || !errors.Is(e, context.DeadlineExceeded) {
			t.Errorf("got %v, want an error that matches its causes", e)
		}
	}, longBackoff)
}

// The backup has the claim whose response was lost, and the restored cluster has no leader yet.
func TestHoldDoesNotDenyAClaimThatARestoreMayHaveKept(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		r.nodes[0].Next(func(store http.Handler, _ http.ResponseWriter, q *http.Request) {
			store.ServeHTTP(httptest.NewRecorder(), q)
			r.nodes[0].Node.Cluster = "restored"
			panic(http.ErrAbortHandler)
		}, r.serve)
		r.nodes[0].Always(says(wire.CodeNoLeader))
		_, err := c.Hold(within(t, 20*time.Second), taskClaim(), client.HoldOptions{Wait: -1, Persistent: true})
		wantError(t, err, wire.Unknown, wire.CodeOutcomeUnknown)
	}, longBackoff)
}

func TestTakeOverDoesNotDenyAnEarlierAttempt(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		h := holdTask(t, c, client.HoldOptions{})
		offer, _ := h.Offer()
		h.Abandon()
		// The rejection ends the first attempt, whose outcome is then unknown.
		r.nodes[0].Next(lost, says(wire.CodeUnauthenticated))
		r.nodes[0].Always(says(wire.CodeNoLeader))
		_, err := c.TakeOver(within(t, 5*time.Second), offer, wire.FindClaim{}, client.HoldOptions{})
		wantError(t, err, wire.Unknown, wire.CodeOutcomeUnknown)
	}, longBackoff)
}

func TestHoldFollowsItsIDOnlyIfItHasLeftItsPool(t *testing.T) {
	const class = "IPV4_ADDRESS"
	pool := func(name, ids string) wire.PopulateProvider {
		return wire.PopulateProvider{Name: name, Inventories: map[string]wire.Inventory{class: {IDs: ids}}}
	}
	shrink := wire.Op{PutInventories: &wire.ChangeInventories{Provider: "old", Inventories: pool("old", "105-109").Inventories}}
	remove := wire.Op{RemoveProvider: &wire.RemoveProvider{Provider: "old"}}
	for name, test := range map[string]struct {
		id    string // the claim has 100 of the old pool, and gets this one of the new pool
		after []wire.Op
		lost  bool
	}{
		"split":                    {"100", []wire.Op{shrink}, false},
		"merge":                    {"100", []wire.Op{remove}, false},
		"another id":               {"101", []wire.Op{shrink}, true},
		"the old pool still lists": {"100", nil, true},
	} {
		holding(t, func(t *testing.T, _ *renewing, c *client.Client) {
			must(c.Populate(t.Context(), pool("old", "100-109")))(t)
			one := map[string]int64{class: 1}
			h := must(c.Hold(t.Context(), wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: one}}}}, client.HoldOptions{}))(t)
			must(c.Populate(t.Context(), pool("new", "100-104")))(t)
			allocation := wire.Allocation{Provider: "new", Resources: one, IDs: map[string][]string{class: {test.id}}}
			move := wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{{UUID: h.Chosen().Consumer, Allocations: []wire.Allocation{allocation}}}}}
			must(c.Txn(t.Context(), wire.Txn{Ops: append([]wire.Op{move}, test.after...)}))(t)
			time.Sleep(2 * time.Minute) // several leases
			if isLost(h) != test.lost {
				t.Errorf("%s: got the error %v, want a lost hold: %t", name, h.Err(), test.lost)
			}
			if got := h.Chosen(); !test.lost && (got.Allocations[0].Name != "new" || !slices.Equal(got.IDs(class), []string{"100"})) {
				t.Errorf("%s: got %+v, want the id 100 of the new pool", name, got)
			}
			ok(t, h.Release(t.Context()))
		})
	}
}

// The split leaves the claim with the old pool both before and after the new one.
func TestHoldSurvivesASplitOfOneOfItsClasses(t *testing.T) {
	const class = "IPV4_ADDRESS"
	pool := func(ids string) map[string]wire.Inventory { return map[string]wire.Inventory{class: {IDs: ids}} }
	holding(t, func(t *testing.T, _ *renewing, c *client.Client) {
		both := map[string]wire.Inventory{class: {IDs: "100-109"}, "NET_BW_EGR_KILOBIT_PER_SEC": {Total: 10}}
		must(c.Populate(t.Context(), wire.PopulateProvider{Name: "old", Inventories: both}))(t)
		find := wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{class: 2, "NET_BW_EGR_KILOBIT_PER_SEC": 1}}}}}
		h := holdUntilCleanup(t, c, find, client.HoldOptions{})
		must(c.EditTree(t.Context(), "old", func(tree *client.Tree) error {
			must(tree.NewChild("new", "old"))(t)
			return errors.Join(tree.PutInventory("new", pool("101-109")), tree.PutInventory("old", pool("100")))
		}, client.IgnoreClaims()))(t)
		time.Sleep(2 * time.Minute) // several leases
		if got := h.Chosen(); isLost(h) || len(got.Allocations) != 3 || !slices.Equal(got.IDs(class), []string{"100", "101"}) {
			t.Errorf("got %+v and the error %v, want a hold of 100 and 101 in two pools", got.Allocations, h.Err())
		}
	})
}

// A claim without a lease has no holder, which is what a cordoned pool asks a user for.
func TestWatchedClaimGetsItsIDBackFromACordonedPool(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		numbered := map[string]wire.Inventory{"PGPU": {IDs: "100-109"}}
		for _, name := range []string{"gpu-1", "gpu-2", "gpu-3"} {
			must(c.PutInventories(t.Context(), name, numbered))(t)
		}
		ann := connect(t, r.endpoints(), client.WithHTTPClient(&http.Client{Transport: asUser{r.fakeCluster}}))
		h := watchTimed(t, ann, time.Hour)
		time.Sleep(2 * time.Second)
		admin := r.restore(t, h)
		must(admin.PutInventories(t.Context(), "gpu", numbered))(t)
		must(admin.Cordon(t.Context(), "gpu", "restored"))(t)
		time.Sleep(15 * time.Second)
		if isLost(h) {
			t.Fatalf("got the error %v, want a hold that goes on", h.Err())
		}
		got := must(admin.Consumer(t.Context(), h.Chosen().Consumer))(t)
		if got.User != "ann" || !slices.Equal(got.Allocations[0].IDs["PGPU"], []string{"100"}) {
			t.Errorf("got %+v, want ann's claim of the id 100", got)
		}
		ok(t, h.Release(t.Context()))
	})
}

// asUser sends each request as ann, who has the role user.
type asUser struct{ http.RoundTripper }

func (a asUser) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	q.Header.Set("X-Auth-Token", "ann:lab")
	q.Header.Set("X-Roles", "user")
	return a.RoundTripper.RoundTrip(q)
}

// A follower that has not applied a split yet would say that the old pool still lists the id.
func TestHoldReadsItsOldPoolLinearizably(t *testing.T) {
	const class = "IPV4_ADDRESS"
	pool := func(name string) wire.PopulateProvider {
		return wire.PopulateProvider{Name: name, Inventories: map[string]wire.Inventory{class: {IDs: "100"}}}
	}
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		must(c.Populate(t.Context(), pool("old"), pool("new")))(t)
		one := map[string]int64{class: 1}
		h := must(c.Hold(t.Context(), wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: one}}}}, client.HoldOptions{}))(t)
		levels := make(chan string, 1)
		r.nodes[0].Always(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
			if strings.HasPrefix(q.URL.Path, "/v1/providers/") {
				levels <- q.URL.Query().Get(wire.ParamConsistency)
			}
			store.ServeHTTP(w, q)
		})
		allocation := wire.Allocation{Provider: "new", Resources: one, IDs: map[string][]string{class: {"100"}}}
		must(c.Claim(t.Context(), wire.ConsumerClaim{UUID: h.Chosen().Consumer, Allocations: []wire.Allocation{allocation}}))(t)
		if got := <-levels; got != string(wire.Linearizable) {
			t.Errorf("got a read at the level %q, want %q", got, wire.Linearizable)
		}
		ok(t, h.Release(t.Context()))
	}, client.WithDefaultConsistency(wire.Stale))
}

func TestInterruptedWaitReleasesALateGrant(t *testing.T) {
	for name, test := range map[string]struct {
		lease         int64
		fixedID       bool
		failsAtFirst  bool
		wantRemaining bool
	}{
		"without a lease":   {},
		"with a lease":      {lease: 600},
		"a slow departure":  {failsAtFirst: true},
		"with a request ID": {fixedID: true, wantRemaining: true},
	} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			if test.fixedID {
				ctx = client.WithRequestID(ctx, requestIDOfNow())
			}
			r.nodes[0].Next(func(store http.Handler, _ http.ResponseWriter, q *http.Request) {
				store.ServeHTTP(httptest.NewRecorder(), q)
				interrupt()
				panic(http.ErrAbortHandler)
			}, func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				if test.failsAtFirst {
					time.Sleep(time.Second)
				}
				store.ServeHTTP(w, q)
			})
			f := taskClaim()
			f.LeaseSeconds = test.lease
			_, err := c.ClaimInTurn(ctx, f, time.Minute, nil)
			if !errors.Is(err, context.Canceled) || !client.IsUnknown(err) || r.has(taskUUID) != test.wantRemaining {
				t.Errorf("%s: got %v and a claim: %t; want a cancellation with an unknown outcome, and a claim: %t", name, err, r.has(taskUUID), test.wantRemaining)
			}
			time.Sleep(time.Second) // the slow handler ends
		})
	}
}
