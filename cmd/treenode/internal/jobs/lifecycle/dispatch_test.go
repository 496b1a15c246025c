package lifecycle

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// blockedFleet ignores the context of an offer until it is closed, as a write to a file server that hangs does.
type blockedFleet chan struct{}

func (blockedFleet) Avoided() ([]string, error) { return nil, nil }
func (blockedFleet) Prune(context.Context) bool { return false }

func (f blockedFleet) Offer(context.Context, OfferedJob, client.ClaimDetails) error {
	<-f
	return &Declined{Reason: "too late"}
}

func TestBlockedOfferStopsRenewing(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		fleet := make(blockedFleet)
		defer close(fleet)
		j := b.dispatch(dispatchOptions(jobid.New(), fleet)).awaitState(Offering)
		defer j.cancel()
		b.wantClaims(1)
		time.Sleep(offerTimeout + time.Second)
		var requests atomic.Int64
		b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			store.ServeHTTP(w, r)
		})
		time.Sleep(time.Minute)
		if got := requests.Load(); got != 0 {
			t.Errorf("got %d renewals after the time of the offer, want none", got)
		}
	})
}

// submitSlowCopy submits a job whose delivery takes the given time. It stores how long the latest claim has waited for that.
func (b *box) submitSlowCopy(length time.Duration, waited *time.Duration) *testSubmission {
	s := &testSubmission{box: b, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
	o := dispatchOptions(s.id, s)
	o.Recorded, o.Wait = true, time.Minute
	end, claimed := time.Now().Add(length), map[string]time.Time{}
	o.Deliver = func(ctx context.Context, claim client.ClaimDetails) {
		if claimed[claim.Hold.Consumer].IsZero() {
			claimed[claim.Hold.Consumer] = time.Now()
		}
		sleep.For(ctx, time.Until(end))
		*waited = time.Since(claimed[claim.Hold.Consumer])
	}
	s.waiter = b.dispatch(o)
	return s
}

func TestCancelDuringLongDeliveryFreesClaim(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		s := b.submitSlowCopy(time.Hour, new(time.Duration))
		s.waiter.awaitState(Offering)
		b.cancelJob(s.id)
		s.waiter.awaitState(Done)
		b.wantClaims(0)
		b.wantRecord(s.id, wire.JobCanceled, process.CodeLost)
	})
}

// A claim that has passed a waiting one cannot be extended, so the job needs a new one after a long delivery.
func TestLongDeliveryReplacesOnlyBackfilledClaim(t *testing.T) {
	for _, backfill := range []bool{false, true} {
		simulate(t, func(t *testing.T, b *box) {
			b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
				if !backfill || r.URL.Path != "/v1/claims" {
					store.ServeHTTP(w, r)
					return
				}
				resp := httptest.NewRecorder()
				store.ServeHTTP(resp, r)
				maps.Copy(w.Header(), resp.Header())
				w.Header().Del("Content-Length")
				w.WriteHeader(resp.Code)
				_, _ = w.Write(bytes.ReplaceAll(resp.Body.Bytes(), []byte(`"chosen":[{`), []byte(`"chosen":[{"backfill":true,`)))
			})
			var waited time.Duration // simulated time
			s := b.submitSlowCopy(8*time.Minute, &waited)
			s.accept().awaitState(Running)
			if replaced := waited <= deliveryCheckInterval; replaced != backfill {
				t.Errorf("backfill=%t: the job starts on a claim that has waited for %v", backfill, waited)
			}
		})
	}
}
