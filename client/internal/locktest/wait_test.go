package locktest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/client/lock"
)

// take holds the lock "a" without package lock.
func take(t *testing.T, c *client.Client) *client.Held {
	t.Helper()
	held, err := c.Hold(t.Context(), client.FindClaim{Question: oneUnit("lock_a", "CUSTOM_LOCK")}, client.HoldOptions{})
	wantError(t, err, nil)
	return held
}

func TestMaxWaitLimitsOnlyTheWait(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		for _, limit := range []time.Duration{lock.NoWait, time.Nanosecond, 250 * time.Millisecond, 20 * time.Second} {
			o := lock.Options{MaxWait: limit}
			held, start := take(t, c), time.Now()
			wantError(t, lock.Campaign(t.Context(), c, "a", o, doNothing), lock.ErrHeld)
			if took := time.Since(start); took < limit || took > limit+20*time.Millisecond {
				t.Errorf("got a wait of %v, want %v", took, limit)
			}
			wantError(t, held.Release(t.Context()), nil)
			wantError(t, lock.Do(t.Context(), c, "a", o, func(ctx context.Context, _ lock.Term) error {
				time.Sleep(time.Minute)
				return ctx.Err()
			}), nil)
		}
	})
}

func TestLimitedWaitGetsReleasedLock(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		held := take(t, c)
		time.AfterFunc(5*time.Second, func() { _ = held.Release(t.Context()) })
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{MaxWait: time.Minute}, doNothing), nil)
	})
}

func TestLimitedWaitWaitsAtLimit(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		wantError(t, lock.Create(t.Context(), c, "b"), nil)
		_, err := c.SetLimit(t.Context(), "p", "CUSTOM_LOCK", 1)
		wantError(t, err, nil)
		store.Always(func(node http.Handler, w http.ResponseWriter, r *http.Request) { // as for a caller in the project p
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(strings.NewReader(strings.Replace(string(body), `"find":{`, `"find":{"project":"p",`, 1)))
			r.ContentLength = -1
			node.ServeHTTP(w, r)
		})
		held := take(t, c)
		for _, limit := range []time.Duration{lock.NoWait, time.Second} {
			wantError(t, lock.Do(t.Context(), c, "b", lock.Options{MaxWait: limit}, doNothing), client.ErrLimitExceeded)
		}
		time.AfterFunc(5*time.Second, func() { _ = held.Release(t.Context()) })
		wantError(t, lock.Do(t.Context(), c, "b", lock.Options{MaxWait: time.Minute}, doNothing), nil)
	})
}

func TestLimitedWaitFollowsRestore(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		store.Always(func(node http.Handler, w http.ResponseWriter, r *http.Request) {
			if c.PinnedCluster() != "" {
				clienttest.Refuse(client.CodeClusterMismatch)(node, w, r)
				return
			}
			store.Always(nil) // the client has switched
			node.ServeHTTP(w, r)
		})
		for _, limit := range []time.Duration{lock.NoWait, time.Minute} {
			if err := lock.Do(t.Context(), c, "a", lock.Options{MaxWait: limit}, doNothing); client.CodeOf(err) != client.CodeClusterMismatch {
				t.Errorf("with a MaxWait of %v: got %v, want the code %s", limit, err, client.CodeClusterMismatch)
			}
		}
		wantError(t, lock.Do(client.WithFollowRestore(t.Context()), c, "a", lock.Options{MaxWait: time.Minute}, doNothing), nil)
	})
}

func TestOnlyAHolderCausesErrHeld(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		wantError(t, lock.Do(t.Context(), c, "missing", lock.Options{MaxWait: lock.NoWait}, doNothing), client.ErrNotFound)

		held := take(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantError(t, lock.Do(ctx, c, "a", lock.Options{MaxWait: time.Minute}, doNothing), context.DeadlineExceeded)
		wantError(t, held.Release(t.Context()), nil)

		store.Always(clienttest.NotApplied)
		start := time.Now()
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{MaxWait: lock.NoWait}, doNothing), client.ErrNoLeader)
		if took := time.Since(start); took > 4*time.Second {
			t.Errorf("got a wait of %v in an outage, want about 3s", took)
		}
	})
}

// The last request of a wait has almost no time left, so its failure says nothing about the cluster.
func TestTimeoutOfWaitNamesTheQueue(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		defer take(t, c).Release(t.Context())
		for outage, want := range map[time.Duration]client.Code{200 * time.Millisecond: client.CodeDeadline, 3 * time.Second: client.CodeNoLeader} {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			deadline, _ := ctx.Deadline()
			store.Always(func(node http.Handler, w http.ResponseWriter, r *http.Request) {
				if time.Until(deadline) < outage {
					clienttest.NotApplied(node, w, r)
					return
				}
				node.ServeHTTP(w, r)
			})
			err := lock.Do(ctx, c, "a", lock.Options{}, doNothing)
			cancel()
			namesQueue := strings.Contains(err.Error(), "waiting in the queue")
			if client.CodeOf(err) != want || !errors.Is(err, context.DeadlineExceeded) || namesQueue != (want == client.CodeDeadline) {
				t.Errorf("with failures in the last %v: got %v, want the code %s", outage, err, want)
			}
		}
		store.Always(nil)
	})
}
