package locktest

import (
	"bytes"
	"context"
	"io"
	"iter"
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

// wantFreeSoon ends an outage, and checks that the lock is free long before a lease could end.
func wantFreeSoon(t *testing.T, store *clienttest.Store, c *client.Client) {
	t.Helper()
	store.Always(nil)
	time.Sleep(3 * time.Second)
	_, err := lock.Leader(t.Context(), c, "a")
	wantError(t, err, lock.ErrFree)
}

func TestGivingUpInOutageLeavesLockFree(t *testing.T) {
	for _, maxWait := range []time.Duration{0, lock.NoWait, time.Second, time.Hour} {
		t.Run(maxWait.String(), func(t *testing.T) {
			withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
				store.Next(clienttest.LostAnswer)
				store.Always(clienttest.LostRequest)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				wantError(t, lock.Do(ctx, c, "a", lock.Options{MaxWait: maxWait, Lease: 10 * time.Minute}, doNothing), context.DeadlineExceeded)
				time.Sleep(2 * time.Minute) // longer than the client's timeout
				wantFreeSoon(t, store, c)
			})
		})
	}
}

// The first claim ends with an unknown outcome, because its retry is rejected. The second is certainly not applied.
func TestErrorDoesNotDenyAnEarlierClaim(t *testing.T) {
	for _, maxWait := range []time.Duration{0, lock.NoWait} {
		withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
			store.Next(clienttest.LostAnswer, clienttest.Refuse(client.CodeUnauthenticated))
			store.Always(clienttest.NotApplied)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			err := lock.Do(ctx, c, "a", lock.Options{MaxWait: maxWait}, doNothing)
			wantError(t, err, context.DeadlineExceeded)
			wantError(t, err, client.ErrOutcomeUnknown)
			wantFreeSoon(t, store, c)
		})
	}
}

func TestDelayedRequestOfCanceledCallTakesNoLock(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		store.Next(func(node http.Handler, _ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			delayed := r.Clone(t.Context())
			delayed.Body = io.NopCloser(bytes.NewReader(body))
			time.AfterFunc(time.Second, func() { node.ServeHTTP(httptest.NewRecorder(), delayed) })
			cancel()
			panic(http.ErrAbortHandler)
		})
		wantError(t, lock.Do(ctx, c, "a", lock.Options{MaxWait: lock.NoWait}, doNothing), context.Canceled)
		wantFreeSoon(t, store, c)
	})
}

func TestReleaseOutlastsOutage(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		wantError(t, lock.Do(t.Context(), c, "a", lock.Options{Lease: 10 * time.Minute}, func(context.Context, lock.Term) error {
			store.Always(clienttest.NotApplied)
			return nil
		}), nil)
		c.Close() // must not end the cleanup
		wantFreeSoon(t, store, c)
	})
}

// The first call's claim expires during the outage, so its cleanup meets the claim of the second.
func TestCleanupSparesLaterCall(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		store.Next(clienttest.LostAnswer)
		store.Always(clienttest.LostRequest)
		o := lock.Options{MaxWait: lock.NoWait}
		wantError(t, lock.Do(t.Context(), c, "a", o, doNothing), context.DeadlineExceeded)
		synctest.Wait()
		wantError(t, store.EndHolds(), nil)
		store.Always(nil)
		wantError(t, lock.Do(t.Context(), c, "a", o, func(ctx context.Context, _ lock.Term) error {
			time.Sleep(time.Minute)
			_, err := lock.Leader(ctx, c, "a")
			return err
		}), nil)
	})
}

// The test also ends while the client still wants to free the lock, which must not block the bubble.
func TestTryLockNamesTheOutage(t *testing.T) {
	withStore(t, func(t *testing.T, store *clienttest.Store, c *client.Client) {
		store.Always(clienttest.LostRequest)
		err := lock.Do(t.Context(), c, "a", lock.Options{MaxWait: lock.NoWait}, doNothing)
		wantError(t, err, context.DeadlineExceeded)
		if want := "the cluster has not said within 3s"; !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q in it", err, want)
		}
	})
}

func TestObserveReportsRemoval(t *testing.T) {
	withStore(t, func(t *testing.T, _ *clienttest.Store, c *client.Client) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		next, stop := iter.Pull2(lock.Observe(ctx, c, "a"))
		defer stop()
		_, err, _ := next()
		wantError(t, err, nil)
		_, err = c.RemoveProvider(ctx, "lock_a")
		wantError(t, err, nil)
		_, err, _ = next()
		wantError(t, err, client.ErrNotFound)
	})
}
