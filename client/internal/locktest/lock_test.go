package locktest

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/lock"
)

// wantError fails the test unless got matches want, which may be nil.
func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}

// withStore runs a test in virtual time, on a store with the lock "a" and a host of the same name.
func withStore(t *testing.T, test func(*testing.T, *clienttest.Store, *client.Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := clienttest.InMemory()
		t.Cleanup(store.Close)
		c, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: store}))
		wantError(t, err, nil)
		t.Cleanup(c.Close)
		_, err = c.Populate(t.Context(), client.PopulateProvider{Name: "a", Inventories: map[string]client.Inventory{"VCPU": {Total: 8}}})
		wantError(t, err, nil)
		wantError(t, lock.Create(t.Context(), c, "a"), nil)
		test(t, store, c)
	})
}

func oneUnit(provider, class string) client.Question {
	return client.Question{Below: provider, Groups: []client.Group{{Resources: map[string]int64{class: 1}}}}
}

func doNothing(context.Context, lock.Term) error { return nil }

// The lock excludes a program that claims the documented provider itself, in both directions.
func TestLockIsPlainHold(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		find := client.FindClaim{Question: oneUnit("lock_a", "CUSTOM_LOCK")}
		err := lock.Do(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, _ lock.Term) error {
			wantError(t, lock.Create(ctx, c, "a"), nil)
			_, err := c.Hold(ctx, find, client.HoldOptions{})
			return err
		})
		if !errors.Is(err, client.ErrNothingFits) || errors.Is(err, lock.ErrLost) {
			t.Fatalf("got %v, want only ErrNothingFits", err)
		}
		held, err := c.Hold(t.Context(), find, client.HoldOptions{})
		wantError(t, err, nil)
		limited, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		wantError(t, lock.Do(limited, c, "a", lock.Options{}, doNothing), context.DeadlineExceeded)
		wantError(t, held.Release(t.Context()), nil)
	})
}

func TestGuardStopsEveryWrite(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		ctx := t.Context()
		var edits int64
		edit := func(tree *client.Tree) error {
			edits++
			return tree.SetInventory("a", map[string]client.Inventory{"VCPU": {Total: 8 + edits}})
		}
		for name, write := range map[string]func(...client.Precondition) (client.Result, error){
			"Txn": func(guard ...client.Precondition) (client.Result, error) {
				return c.Txn(ctx, client.Txn{Preconditions: guard, Ops: []client.Op{{CreateProvider: &client.CreateProvider{Name: "b"}}}})
			},
			"ClaimFound": func(guard ...client.Precondition) (client.Result, error) {
				return c.ClaimFound(ctx, client.FindClaim{Question: oneUnit("a", "VCPU"), Preconditions: guard})
			},
			"EditTree": func(guard ...client.Precondition) (client.Result, error) {
				return c.EditTree(ctx, "a", edit, client.IgnoreClaims(), client.Require(guard...))
			},
			"EditTree with later options": func(guard ...client.Precondition) (client.Result, error) {
				return c.EditTree(ctx, "a", edit, client.Require(guard...), client.Require(), client.CreateMissing(), client.IgnoreClaims())
			},
			"Commit": func(guard ...client.Precondition) (client.Result, error) {
				tree, err := c.LoadTree(ctx, "a")
				wantError(t, err, nil)
				wantError(t, edit(tree), nil)
				return tree.Commit(ctx, client.Require(guard...))
			},
		} {
			err := lock.Do(ctx, c, "a", lock.Options{}, func(_ context.Context, term lock.Term) error {
				time.Sleep(time.Minute) // renewals keep the guard valid
				_, err := write(term.Guard)
				wantError(t, err, nil)
				wantError(t, store.EndHolds(), nil)
				_, err = write(term.Guard)
				if !term.IsLost(err) {
					t.Errorf("%s after the term: got %v, want a conflict of the guard", name, err)
				}
				return err
			})
			wantError(t, err, lock.ErrLost)
			wantError(t, err, client.ErrConflict)
		}
		if edits != 6 {
			t.Errorf("got %d edits, want 6: EditTree must not retry", edits)
		}
	})
}

func TestCallersRequestIDIsLeftForWork(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		id, err := client.NewRequestID()
		wantError(t, err, nil)
		ctx := client.WithRequestID(t.Context(), id)
		wantError(t, lock.Create(ctx, c, "b"), nil)
		write := func(ctx context.Context, _ lock.Term) error {
			_, err := c.CreateProvider(ctx, client.CreateProvider{Name: "once", UUID: "0190b3a4-0000-7000-8000-000000000001"})
			return err
		}
		wantError(t, lock.Do(ctx, c, "b", lock.Options{}, write), nil)
		_, err = lock.Leader(t.Context(), c, "b")
		wantError(t, err, lock.ErrFree)
		wantError(t, lock.Campaign(ctx, c, "b", lock.Options{}, write), nil) // the write is a repetition
	})
}

func TestLossBehindAnotherError(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Do(t.Context(), c, "a", lock.Options{}, func(context.Context, lock.Term) error {
			wantError(t, store.EndHolds(), nil)
			return errors.New("a write has failed")
		})
		wantError(t, err, lock.ErrLost)
	})
}

// The guard's conflict is proof enough, even if the cluster does not say afterwards whether the claim is gone.
func TestGuardAloneShowsTheLoss(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Do(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, term lock.Term) error {
			wantError(t, store.EndHolds(), nil)
			_, err := c.ClaimFound(ctx, client.FindClaim{Question: oneUnit("a", "VCPU"), Preconditions: []client.Precondition{term.Guard}})
			store.Next(clienttest.Refuse(client.CodeUnauthenticated))
			return err
		})
		wantError(t, err, lock.ErrLost)
	})
}

func TestDoWaitsAgainAfterUnknownOutcome(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		store.Next(clienttest.LostRequest)
		store.Next(clienttest.Refuse(client.CodeRequestIDExpired))
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{}, doNothing), nil)
	})
}

func TestDoWaitsAgainIfGrantIsReleased(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		store.Next(func(node http.Handler, _ http.ResponseWriter, r *http.Request) {
			node.ServeHTTP(httptest.NewRecorder(), r)
			page, err := c.AllocationsPage(t.Context(), "lock_a", 1, "")
			wantError(t, err, nil)
			_, err = c.Release(t.Context(), page.Consumers[0].UUID)
			wantError(t, err, nil)
			panic(http.ErrAbortHandler)
		})
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{}, doNothing), nil)
	})
}

func TestPanicReleases(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		defer func() {
			if _, err := lock.Leader(t.Context(), c, "a"); recover() == nil || !errors.Is(err, lock.ErrFree) {
				t.Errorf("got %v, want a panic and ErrFree", err)
			}
		}()
		_ = lock.Do(t.Context(), c, "a", lock.Options{}, func(context.Context, lock.Term) error { panic("a bug") })
	})
}

func TestCampaignRejects(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		wantError(t, lock.Campaign(t.Context(), c, "missing", lock.Options{}, doNothing), client.ErrNotFound)
		wantError(t, lock.Campaign(t.Context(), c, "a", lock.Options{Lease: time.Second}, doNothing), client.ErrInvalid)
		wantError(t, lock.Campaign(t.Context(), c, "a", lock.Options{Value: strings.Repeat("x", 256)}, doNothing), client.ErrInvalid)
	})
}

// Another replica leads when the leader loses its lock or resigns, and a replica that has lost the lock can lead again.
func TestElection(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		type leader struct {
			lock.Term
			ended  <-chan struct{}
			resign func()
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		leaders := make(chan leader, 2)
		results := make(chan error, 2)
		for _, replica := range []string{"one", "two"} {
			go func() {
				results <- lock.Campaign(ctx, c, "a", lock.Options{Value: replica}, func(ctx context.Context, term lock.Term) error {
					ctx, resign := context.WithCancel(ctx)
					defer resign()
					leaders <- leader{term, ctx.Done(), resign}
					<-ctx.Done()
					return nil
				})
			}()
		}
		successor := func(previous leader) leader {
			t.Helper()
			time.Sleep(2 * time.Minute)
			if len(leaders) != 1 {
				t.Fatalf("got %d new leaders, want 1", len(leaders))
			}
			next := <-leaders
			got, err := lock.Leader(ctx, c, "a")
			if want := (lock.Term{Value: next.Value, Fence: next.Fence}); got != want || got.Fence <= previous.Fence {
				t.Errorf("Leader = %+v, %v; want %+v, with a fence above %d", got, err, want, previous.Fence)
			}
			return next
		}

		first := successor(leader{})
		wantError(t, store.EndHolds(), nil)
		second := successor(first)
		<-first.ended

		// The leader stops in an outage. Both replicas keep waiting, even after their request IDs have expired.
		store.Always(clienttest.LostRequest)
		<-second.ended
		time.Sleep(70 * time.Minute)
		wantError(t, store.EndHolds(), nil)
		store.Always(nil)

		third := successor(second)
		third.resign()
		wantError(t, <-results, nil)
		successor(third)
		cancel()
		wantError(t, <-results, context.Canceled)
		_, err := lock.Leader(t.Context(), c, "a")
		wantError(t, err, lock.ErrFree)
	})
}

func TestCampaignEndsInAnotherCluster(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Campaign(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, _ lock.Term) error {
			store.Always(clienttest.Refuse(client.CodeClusterMismatch))
			<-ctx.Done()
			return nil
		})
		if client.CodeOf(err) != client.CodeClusterMismatch {
			t.Errorf("got %v, want %s", err, client.CodeClusterMismatch)
		}
	})
}

// A write that is in flight at a restore has an unknown outcome, which must not hide the restore.
func TestCampaignReportsRestoreBehindAnotherError(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Campaign(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, _ lock.Term) error {
			store.Next(clienttest.LostAnswer)
			store.Always(clienttest.Refuse(client.CodeClusterMismatch))
			_, err := c.CreateProvider(ctx, client.CreateProvider{Name: "b"})
			wantError(t, err, client.ErrOutcomeUnknown)
			return err
		})
		if client.CodeOf(err) != client.CodeClusterMismatch {
			t.Errorf("got %v, want %s", err, client.CodeClusterMismatch)
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A standby waits for longer than one request may ask for.
func TestStandbyOutlastsLongestWait(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		taken, err := c.ClaimFound(t.Context(), client.FindClaim{Question: oneUnit("lock_a", "CUSTOM_LOCK")})
		wantError(t, err, nil)
		c.Close() // a year of its checks would take long
		resumed := time.Now().Add(client.FindClaimWaitMax*time.Second + time.Hour)
		stalled := roundTripper(func(r *http.Request) (*http.Response, error) {
			resp, err := store.RoundTrip(r)
			time.Sleep(time.Until(resumed))
			return resp, err
		})
		standby, err := client.New([]string{store.URL}, client.WithHTTPClient(&http.Client{Transport: stalled}))
		wantError(t, err, nil)
		defer standby.Close()
		result := make(chan error, 1)
		go func() { result <- lock.Campaign(t.Context(), standby, "a", lock.Options{}, doNothing) }()

		time.Sleep(time.Until(resumed) + time.Minute)
		_, err = standby.Release(t.Context(), taken.Chosen[0].Consumer)
		wantError(t, err, nil)
		wantError(t, <-result, nil)
	})
}
