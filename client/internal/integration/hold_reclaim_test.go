package integration

import (
	"context"
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// refreshLate renews a hold, and calls meanwhile before the response arrives.
func (r *renewing) refreshLate(t *testing.T, h *client.Held, meanwhile func()) {
	t.Helper()
	r.nodes[0].Next(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
		store.ServeHTTP(w, q)
		meanwhile()
	})
	ok(t, h.Refresh(t.Context()))
	synctest.Wait()
}

func TestRenewalFromBeforeAResumeIsIgnored(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		h := holdTask(t, c, client.HoldOptions{Fenced: true})
		ok(t, r.nodes[0].EndHolds())
		r.refreshLate(t, h, func() {
			ok(t, h.Refresh(t.Context()))
			time.Sleep(time.Second) // the claim is resumed
			h.SetFenced(false)
		})
		if isLost(h) || !r.has(taskUUID) {
			t.Errorf("got the error %v and a claim: %t; want the hold and its claim kept", h.Err(), r.has(taskUUID))
		}
	})
}

func TestRenewalFromBeforeAnExtensionIsIgnored(t *testing.T) {
	for _, byHolder := range []bool{true, false} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			h := holdTask(t, c, client.HoldOptions{})
			ok(t, h.SetEnd(t.Context(), time.Minute))
			r.refreshLate(t, h, func() {
				if byHolder {
					ok(t, h.SetEnd(t.Context(), time.Hour))
					return
				}
				must(c.ExtendHold(t.Context(), taskUUID, wire.HoldRequest{ForSeconds: 3600, LeaseSeconds: 30}))(t)
				ok(t, h.Refresh(t.Context()))
			})
			if left, _ := h.Expiry(); left.Round(time.Minute) != time.Hour {
				t.Errorf("extended by the holder: %t: got %v left, want an hour", byHolder, left)
			}
		})
	}
}

// A hold gets its claim back at its first renewal, after ten seconds. The next event comes before any other renewal, and
// must be judged as if the claim had never been gone.
func TestRecoveredHoldIsJudgedAfresh(t *testing.T) {
	recoveries := map[string]func(*testing.T, *renewing, *client.Held) *client.Client{
		"resumed": func(t *testing.T, r *renewing, _ *client.Held) *client.Client {
			ok(t, r.nodes[0].EndHolds())
			return r.connect(t)
		},
		"resumed after a restore": func(t *testing.T, r *renewing, _ *client.Held) *client.Client {
			ok(t, r.nodes[0].EndHolds())
			r.nodes[0].Node.Cluster = "restored"
			return r.connect(t)
		},
		"claimed again after a restore": func(t *testing.T, r *renewing, h *client.Held) *client.Client { return r.restore(t, h) },
	}
	for recovery, begin := range recoveries {
		for event, wantLostAt := range map[string]time.Duration{"release": 20 * time.Second, "expiry": 20 * time.Second, "outage": 35 * time.Second} {
			if event == "expiry" && recovery == "claimed again after a restore" {
				continue // the fixture cannot end the leases of that cluster
			}
			t.Run(recovery+", "+event, func(t *testing.T) {
				holding(t, func(t *testing.T, r *renewing, c *client.Client) {
					start := time.Now()
					h := holdUntilCleanup(t, c, gpus(1), client.HoldOptions{Fenced: true, Persistent: true})
					consumer := h.Chosen().Consumer
					admin := begin(t, r, h)
					time.Sleep(11 * time.Second)
					must(admin.Consumer(t.Context(), consumer))(t)
					h.SetFenced(event == "release") // only a release ends a fenced hold
					switch event {
					case "release":
						must(admin.Release(t.Context(), consumer))(t)
					case "expiry":
						ok(t, r.nodes[0].EndHolds())
					case "outage":
						r.nodes[0].Always(says(wire.CodeNoLeader))
					}
					awaitClosed(t, h.Lost())
					if got := time.Since(start).Truncate(time.Second); got != wantLostAt {
						t.Errorf("the hold was lost after %v, want %v", got, wantLostAt)
					}
					if _, canceled := h.Canceled(); canceled != (event == "release") {
						t.Errorf("got canceled: %t, want that only after a release", canceled)
					}
				}, longBackoff)
			})
		}
	}
}

// A job must get its GPU back even if another claim has its name.
func TestReclaimGivesUpItsName(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		f := gpus(1)
		f.Name, f.Project, f.User = "job", "lab", "eva"
		h := holdUntilCleanup(t, c, f, client.HoldOptions{Persistent: true})
		admin := r.restore(t, h)
		must(admin.Populate(t.Context(), wire.PopulateProvider{Name: "cpus", Inventories: vcpu(1)}))(t)
		namesake := oneCPU()
		namesake.Name, namesake.Project, namesake.User = "job", "lab", "eva"
		must(admin.ClaimFound(t.Context(), namesake))(t)
		time.Sleep(15 * time.Second)
		claim := must(admin.DescribeClaim(t.Context(), h.Chosen().Consumer, ""))(t).Hold
		if claim.Name != "" || claim.Project != "lab" || isLost(h) {
			t.Errorf("got the claim %+v and the error %v, want a hold of the project lab without a name", claim, h.Err())
		}
	})
}

// As in TestHoldWhoseClaimEndedBeforeItsResponse, but the store has no record, and each node searches for the loss.
func TestHoldAsksAllNodesWhyItsNewClaimEnded(t *testing.T) {
	busy := says(wire.CodeBusy)
	for name, test := range map[string]struct {
		expired  bool
		searches [2]fault
		want     wire.Code // empty for a second claim
	}{
		"the first node has the release":  {false, [2]fault{serves, findsNoLoss}, wire.CodeConsumerNotFound},
		"the second node has the release": {false, [2]fault{findsNoLoss, serves}, wire.CodeConsumerNotFound},
		"a node is too busy to search":    {false, [2]fault{findsNoLoss, busy}, wire.CodeBusy},
		"no node has the release":         {false, [2]fault{findsNoLoss, findsNoLoss}, ""},
		"a node has the expiry":           {true, [2]fault{findsNoLoss, serves}, ""},
	} {
		holding(t, func(t *testing.T, r *renewing, admin *client.Client) {
			r.joinInMemory()
			c := connect(t, r.endpoints(), client.WithHTTPClient(&http.Client{Transport: r.fakeCluster}), longBackoff)
			learnClock(t, c)
			for i, search := range test.searches {
				r.nodes[i].Always(onLossSearch(search))
			}
			r.nodes[0].Next(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				store.ServeHTTP(w, q)
				if test.expired {
					ok(t, r.nodes[0].EndHolds())
				} else {
					must(admin.Release(t.Context(), taskUUID))(t)
				}
				time.Sleep(2 * time.Second) // a renewal is then due
			})
			f := gpus(1)
			f.Consumers = []string{taskUUID}
			h, err := c.Hold(t.Context(), f, client.HoldOptions{Lease: 5 * time.Second, Wait: time.Second})
			if err == nil {
				h.Abandon()
			}
			if client.CodeOf(err) != test.want || r.has(taskUUID) != (test.want == "") {
				t.Errorf("%s: got the error %v and a claim: %t; want the code %q, and a claim only without an error", name, err, r.has(taskUUID), test.want)
			}
		})
	}
}

// The response to a waiting claim is late, and an outage keeps the holder from confirming the claim.
func TestWaitOutlastsOutageAfterItsGrant(t *testing.T) {
	expire := func(t *testing.T, r *renewing) { ok(t, r.nodes[0].EndHolds()) }
	restore := func(t *testing.T, r *renewing) {
		expire(t, r)
		r.nodes[0].Node.Cluster = "restored"
	}
	for name, event := range map[string]func(*testing.T, *renewing){"nothing": func(*testing.T, *renewing) {}, "expiry": expire, "restore": restore} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			r.nodes[0].Next(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				store.ServeHTTP(w, q)
				time.Sleep(5 * time.Second)
				event(t, r)
				r.outage(12*time.Second, says(wire.CodeNoLeader))
			})
			h := holdUntilCleanup(t, c, gpus(1), client.HoldOptions{Lease: 5 * time.Second, Wait: time.Minute, Persistent: true})
			if n := r.state().NumHolds(); n != 1 || !r.has(h.Chosen().Consumer) {
				t.Errorf("%s: got %d claims, and that of the hold: %t; want only that", name, n, r.has(h.Chosen().Consumer))
			}
		}, longBackoff)
	}
}

// Without its lease, a job's claim would outlast the job. A watched claim must not get one, because it outlasts its jobs.
func TestJobPutsBackItsLease(t *testing.T) {
	holding(t, func(t *testing.T, _ *renewing, c *client.Client) {
		o := client.HoldOptions{Lease: 20 * time.Second, Persistent: true}
		job := holdUntilCleanup(t, c, gpus(1), o)
		f := gpus(1)
		f.ForSeconds = 60
		timed := must(c.ClaimFound(t.Context(), f))(t).Chosen[0].Consumer
		watched := c.WatchClaim(must(c.DescribeClaim(t.Context(), timed, ""))(t), o)
		defer watched.Abandon()
		for h, want := range map[*client.Held]int64{job: 20, watched: 0} {
			consumer := h.Chosen().Consumer
			must(c.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{Hold: &wire.HoldConsumer{Consumer: consumer, ForSeconds: 3600}}}}))(t)
			time.Sleep(5 * time.Second)
			claim := must(c.DescribeClaim(t.Context(), consumer, ""))(t).Hold
			if claim.LeaseSeconds != want || claim.Until == nil || time.Until(*claim.Until).Round(time.Minute) != time.Hour {
				t.Errorf("got a lease of %d s and the end %v, want %d s and an end in an hour", claim.LeaseSeconds, claim.Until, want)
			}
		}
	})
}

// The response to a claim is lost, and the caller gives up. The claim must stay if a later call can still ask for it.
func TestAbandonedHoldReleasesOnlyAClaimThatNobodyCanAskFor(t *testing.T) {
	for name, test := range map[string]struct{ ownID, inherited, otherHolder, wantClaim bool }{
		"an ID of the call":           {},
		"the caller's ID":             {ownID: true, wantClaim: true},
		"an ID from an earlier error": {inherited: true, wantClaim: true},
		"another holder has the UUID": {otherHolder: true, wantClaim: true},
	} {
		holding(t, func(t *testing.T, r *renewing, c *client.Client) {
			ctx := client.WithJobID(t.Context(), train.ID)
			if test.ownID {
				ctx = client.WithRequestID(ctx, requestIDOfNow())
			}
			f := gpus(1)
			f.Consumers = []string{taskUUID}
			o := client.HoldOptions{Wait: -1}
			r.nodes[0].Next(lost)
			if test.inherited {
				r.nodes[0].Always(says(wire.CodeUnauthenticated))
				wantError(t, errorOf(c.Hold(ctx, f, o)), wire.Unknown, wire.CodeOutcomeUnknown)
			}
			r.nodes[0].Always(func(store http.Handler, w http.ResponseWriter, q *http.Request) {
				switch q.URL.Path {
				case "/v1/claims":
					says(wire.CodeNoLeader)(store, w, q)
				case "/v1/queue/departures": // this store has no queue
					id, _ := tree.ParseUUID(taskUUID)
					late := wire.DepartureAnswer{Consumer: taskUUID, Holder: r.state().HolderOf(id)}
					if test.otherHolder {
						late.Holder--
					}
					w.Header().Set("Content-Type", "application/json")
					_ = json.NewEncoder(w).Encode(late)
				default:
					store.ServeHTTP(w, q)
				}
			})
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			e := wantError(t, errorOf(c.Hold(ctx, f, o)), wire.Unknown, wire.CodeOutcomeUnknown)
			if r.has(taskUUID) != test.wantClaim {
				t.Errorf("%s: got a claim: %t, want %t", name, r.has(taskUUID), test.wantClaim)
			}
			if want := test.ownID || test.inherited; (e.RequestID != "") != want {
				t.Errorf("%s: got the request ID %q in the error, want one: %t", name, e.RequestID, want)
			}
		}, longBackoff)
	}
}
