package locktest

import (
	"context"
	"iter"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/lock"
)

// wantEnd fails the test unless a term's context ends within a time.
func wantEnd(ctx context.Context, t *testing.T, within time.Duration) {
	t.Helper()
	select {
	case <-ctx.Done():
	case <-time.After(within):
		t.Errorf("got a term that goes on after %v, want it to end", within)
	}
}

func TestTermEndsWhenClientFollowsRestore(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Do(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, term lock.Term) error {
			wantError(t, store.EndHolds(), nil) // the backup lacks the claim
			c.FollowRestore()
			if got := c.Index(); got != 0 {
				t.Errorf("got the log index %d after the restore, want that of the old cluster forgotten", got)
			}
			wantEnd(ctx, t, time.Millisecond)
			time.Sleep(time.Minute)
			_, err := c.Txn(t.Context(), client.Txn{Preconditions: []client.Precondition{term.Guard}, Ops: []client.Op{{CreateProvider: &client.CreateProvider{Name: "b"}}}})
			if !term.IsLost(err) {
				t.Errorf("a write after the restore: got %v, want a conflict of the guard", err)
			}
			return nil
		})
		wantError(t, err, lock.ErrLost)
	})
}

func TestTermEndsAtFirstRenewalInAnotherCluster(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		err := lock.Do(t.Context(), c, "a", lock.Options{}, func(ctx context.Context, _ lock.Term) error {
			store.Always(clienttest.Refuse(client.CodeClusterMismatch))
			wantEnd(ctx, t, 11*time.Second)
			return nil
		})
		wantError(t, err, lock.ErrLost)
	})
}

func TestTermEndsAfterRevocation(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		job, err := c.Hold(t.Context(), client.FindClaim{Question: oneUnit("a", "VCPU")}, client.HoldOptions{})
		wantError(t, err, nil)
		defer job.Release(t.Context())
		err = lock.Campaign(t.Context(), c, "a", lock.Options{Lease: 5 * time.Second}, func(ctx context.Context, _ lock.Term) error {
			store.Always(func(node http.Handler, w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.URL.Path, "/holds/renew") { // a revoked token may do that
					node.ServeHTTP(w, r)
					return
				}
				clienttest.Refuse(client.CodeUnauthenticated)(node, w, r)
			})
			wantEnd(ctx, t, 5*time.Second)
			return nil
		})
		wantError(t, err, client.ErrUnauthenticated)
		wantError(t, job.Err(), nil)
	})
}

func TestStrictHoldIsNotPersistent(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		_, err := c.Hold(t.Context(), client.FindClaim{Question: oneUnit("a", "VCPU")}, client.HoldOptions{Strict: true, Persistent: true})
		wantError(t, err, client.ErrInvalid)
	})
}

func TestIndexOfTerm(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		before := c.Index()
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{}, func(_ context.Context, term lock.Term) error {
			if term.Index != before+1 {
				t.Errorf("got the index %d, want %d", term.Index, before+1)
			}
			return nil
		}), nil)
	})
}

func TestObserveAndLeaderReportHolder(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		next, stop := iter.Pull2(lock.Observe(ctx, c, "a"))
		defer stop()
		wantNext := func(want lock.Term) {
			t.Helper()
			if got, err, _ := next(); got != want || err != nil {
				t.Fatalf("got %+v and the error %v, want %+v", got, err, want)
			}
		}
		wantNext(lock.Term{})
		for _, user := range []string{"ann", ""} {
			find := client.FindClaim{Question: oneUnit("lock_a", "CUSTOM_LOCK"), User: user, Details: &client.ConsumerDetails{Command: "address"}}
			held, err := c.Hold(ctx, find, client.HoldOptions{})
			wantError(t, err, nil)
			want := lock.Term{Value: "address", User: user, Fence: held.Fence()}
			wantNext(want)
			if got, err := lock.Leader(ctx, c, "a"); got != want {
				t.Errorf("Leader = %+v, %v; want %+v", got, err, want)
			}
			time.Sleep(time.Minute) // renewals are no change
			wantError(t, store.EndHolds(), nil)
			wantNext(lock.Term{})
			<-held.Lost()
		}
		cancel()
		_, err, _ := next()
		wantError(t, err, context.Canceled)

		for _, err = range lock.Observe(t.Context(), c, "missing") {
			wantError(t, err, client.ErrNotFound)
		}
		wantError(t, err, client.ErrNotFound)
	})
}

// A slow observer misses the time in which the lock is free, but not the new fence.
func TestObserveReportsNewTermOfSameHolder(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		next, stop := iter.Pull2(lock.Observe(ctx, c, "a"))
		defer stop()
		for range 3 {
			wantError(t, lock.Do(ctx, c, "a", lock.Options{Value: "address"}, func(_ context.Context, term lock.Term) error {
				time.Sleep(time.Second) // the observer's mirror catches up
				got, err, _ := next()
				if want := (lock.Term{Value: "address", Fence: term.Fence}); got != want {
					t.Errorf("got %+v, want %+v", got, want)
				}
				return err
			}), nil)
		}
	})
}
