package lifecycle

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// recordStops returns where the latest report of a stop is kept. It is guarded by b.mu.
func (b *box) recordStops() *wire.JobStop {
	latest := &wire.JobStop{Withdrawn: true}
	b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/holds/stops" {
			body, err := io.ReadAll(r.Body)
			var req wire.JobStopRequest
			if err != nil || json.Unmarshal(body, &req) != nil {
				b.t.Errorf("got the report %q and error %v, want JSON", body, err)
			}
			b.set(func() { *latest = req.Stop })
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		store.ServeHTTP(w, r)
	})
	return latest
}

func TestExtensionReplacesLimitOnClaim(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		useClaim, stop := b.claimFor(time.Hour), b.recordStops()
		j := b.start(func(s *runArgs) { useClaim(s); s.For = time.Minute })
		j.await("a report of --for", func() bool { return !stop.Withdrawn && stop.InMillis > 50_000 && stop.InMillis <= 60_000 })
		b.must(b.admin.ExtendHold(t.Context(), b.consumer("notebook"), wire.HoldRequest{ForSeconds: 300}))
		end := time.Now().Add(300 * time.Second)
		j.awaitWarning("replaces --for")
		j.await("a report of the grace period", func() bool { return stop.BeforeEnd && stop.InMillis >= graceMargin.Milliseconds() })
		j.await("a report before SIGTERM", func() bool { return !stop.Withdrawn && !stop.BeforeEnd && stop.InMillis > 0 })
		j.awaitState(Stopping).await("a report of SIGTERM", func() bool { return !stop.Withdrawn && stop.InMillis == 0 })
		j.wantEnd(process.CodeExpired)
		if early := end.Sub(j.killed); early < 0 || early > 2*time.Second || !stop.Withdrawn {
			t.Errorf("got SIGKILL %v before the new end, and the report %+v; want at most 2s, and a withdrawal", early, *stop)
		}
	})
}

func TestLimitOnClaimLeavesClaim(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		useClaim := b.claimFor(time.Hour)
		j := b.start(func(s *runArgs) { useClaim(s); s.For = time.Minute })
		j.wantEnd(process.CodeExpired)
		b.wantClaims(1)
		if got := j.terminated.Sub(j.started).Truncate(time.Second); got != time.Minute || len(j.warnings) > 0 {
			t.Errorf("got SIGTERM after %v and the warnings %q, want 1m and none", got, j.warnings)
		}
	})
}

func TestJobIsToldOfLittleTime(t *testing.T) {
	for want, c := range map[string]struct{ claim, limit time.Duration }{
		"too soon for a grace period": {claim: 18 * time.Second},
		"must be over by then":        {claim: 25 * time.Second},
		"before --for is over":        {claim: 5 * time.Minute, limit: time.Hour},
	} {
		simulate(t, func(t *testing.T, b *box) {
			useClaim := b.claimFor(c.claim)
			j := b.start(func(s *runArgs) { useClaim(s); s.For = c.limit }).awaitState(Running)
			b.set(func() {
				if len(j.warnings) != 1 || !strings.Contains(j.warnings[0], want) {
					t.Errorf("got the warnings %q at the start, want one with %q", j.warnings, want)
				}
			})
		})
	}
}

func TestExtensionDuringCheckStays(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.delay = 5 * time.Second
		j := b.start(func(s *runArgs) { s.Request.Name, s.For = "a", time.Minute }).awaitState(Checking)
		b.must(b.admin.ExtendHold(t.Context(), b.consumer("a"), wire.HoldRequest{ForSeconds: 300, LeaseSeconds: 30}))
		j.wantEnd(process.CodeExpired)
		if got := j.terminated.Sub(j.started); got < 290*time.Second {
			t.Errorf("got SIGTERM after %v, want about 5m", got)
		}
	})
}

func TestReleaseDuringCheckEndsJob(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		b.delay, b.stray = 5*time.Second, []gpu.Process{{PID: 7}}
		j := b.start(named("a")).awaitState(Checking)
		b.release("a")
		j.wantEnd(process.CodeLost)
		b.wantClaims(0)
	})
}

func TestReleaseOfUnheardClaimEndsJob(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		heard := make(chan struct{})
		b.store.Next(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			store.ServeHTTP(httptest.NewRecorder(), r)
			<-heard
			clienttest.LostRequest(store, w, r)
		})
		j := b.start(named("a"))
		b.release("a")
		close(heard)
		j.wantEnd(process.CodeLost)
		b.wantClaims(0)
	})
}

// An old cluster keeps no record of expired leases, so only the change that a node looks up tells why a claim is gone.
func TestLossTellsReleaseFromExpiry(t *testing.T) {
	for expired, want := range map[bool]State{false: Done, true: Running} {
		simulate(t, func(t *testing.T, b *box) {
			j := b.start(named("a")).awaitState(Running)
			b.release("a")
			b.store.Always(clienttest.LostRequest)
			time.Sleep(2 * time.Minute)
			b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/holds/renew" {
					store.ServeHTTP(w, r)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(withLossOnly(t, store, r, expired)) // the job may have given up the request
			})
			time.Sleep(time.Minute)
			j.awaitState(want)
			b.wantClaims(map[State]int{Running: 1}[want])
		})
	}
}

// withLossOnly returns the response to a renewal in which only the losses tell why a claim is gone.
func withLossOnly(t *testing.T, store http.Handler, r *http.Request, expired bool) (resp wire.RenewedHolds) {
	w := httptest.NewRecorder()
	store.ServeHTTP(w, r)
	if err := json.Unmarshal(w.Body.Bytes(), &resp); err != nil {
		t.Error(err)
	}
	resp.ResumableFrom = 0
	for i := range resp.Losses {
		resp.Losses[i].Expired = expired
	}
	return resp
}

func TestRejectedTokenDoesNotHideRelease(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		heard := make(chan struct{})
		b.store.Next(func(_ http.Handler, w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(wire.Result{Waiting: &wire.Waiting{Ticket: refusalTicket, Cause: wire.WaitingForRoom}}) // in memory
		}, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			store.ServeHTTP(httptest.NewRecorder(), r)
			<-heard
			clienttest.LostRequest(store, w, r)
		})
		j := b.start(named("a"))
		b.release("a")
		b.store.Always(clienttest.Refuse(wire.CodeUnauthenticated))
		close(heard)
		j.awaitWarning("rejects your token")
		b.store.Always(nil)
		j.wantEnd(process.CodeLost)
	})
}
