package client

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestHeldGoesByOwnClock(t *testing.T) {
	const hour, second = time.Hour, time.Second
	// A renewal's times count from the true start. ahead is the error of the cluster's time.
	type renewal struct{ ahead, uncertain, until, graceUntil, latest time.Duration }
	first := renewal{until: 4 * hour}
	boot := renewal{ahead: 8 * hour, uncertain: 9 * hour, until: 4 * hour, graceUntil: 8*hour + 5*time.Minute}
	for _, c := range []struct {
		name     string
		leased   bool // and so knows its end of four hours from the start
		renewals []renewal
		want     time.Duration
	}{
		{"clock ahead at boot", false, []renewal{first, boot, boot, boot}, 4 * hour},
		{"another node knows of no boot", false, []renewal{first, boot, {ahead: 8 * hour, until: 4 * hour}, {ahead: 8 * hour, until: 4 * hour}}, 4 * hour},
		{"corrected", false, []renewal{first, boot, {uncertain: hour, until: 4 * hour}}, 4 * hour},
		{"started before the correction", false, []renewal{boot, {uncertain: hour, until: 4 * hour}, boot}, 4 * hour},
		{"started after the boot", false, []renewal{boot, boot}, 4 * hour},
		{"started after a real outage", false, []renewal{{uncertain: 9 * hour, until: 4 * hour}}, 4 * hour},
		{"started with a clock that is behind", false, []renewal{{ahead: hour, uncertain: time.Minute, until: 4 * hour}}, 3 * hour},
		{"extended just before the boot", false, []renewal{first, {ahead: 8 * hour, uncertain: 9 * hour, until: 5 * hour}}, 5 * hour},
		{"shortened after a real outage", false, []renewal{first, {uncertain: hour, until: 2 * hour}}, 2 * hour},
		{"shortened while the clock is ahead", false, []renewal{first, boot, {ahead: 8 * hour, until: 9 * hour}, {ahead: 8 * hour, until: 9 * hour}}, hour},
		{"one response with a wrong time", false, []renewal{first, {ahead: 8 * hour, until: 4 * hour}}, 4 * hour},
		{"lasting jump that the store is sure of", false, []renewal{first, {ahead: hour, until: 4 * hour}, {ahead: hour, until: 4 * hour}}, 3 * hour},
		{"boot before the first renewal", true, []renewal{{ahead: 8 * hour, uncertain: 9 * hour, until: 4 * hour}}, 4 * hour},
		{"limit set while the clock is ahead", true, []renewal{first, {ahead: 8 * hour, uncertain: 9 * hour, until: 4 * hour, latest: 6 * hour}}, 4 * hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			at := func(d time.Duration) *time.Time {
				if d == 0 {
					return nil
				}
				return new(start.Add(d))
			}
			h := &Held{c: &Client{renewer: &renewer{start: start, suspended: func() time.Duration { return 0 }}}, watched: !c.leased}
			lease := int64(0)
			if c.leased {
				h.end.at, lease = 4*hour, 30
			}
			for _, r := range c.renewals {
				time.Sleep(jumpDelay)
				hold := &wire.Hold{LeaseSeconds: lease, Until: at(r.until), GraceUntil: at(r.graceUntil), Latest: at(r.latest), UncertainSeconds: int64(r.uncertain / second)}
				h.adopt(claimState{now: time.Now().Add(r.ahead), sent: time.Since(start), hold: hold})
			}
			if got := h.expiry(); got != c.want {
				t.Errorf("%s: the hold expires after %v, want %v", c.name, got, c.want)
			}
		})
	}
}

// A claim was made just before all servers went off for a minute, and its holder hears of it afterwards.
func TestLateGrantIsNoJump(t *testing.T) {
	started := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	until := started.Add(30 * time.Second)
	hold := Hold{Until: &until, UncertainSeconds: 60, Details: &ConsumerDetails{StartedAt: started}}
	r := newRenewer()
	r.start = r.start.Add(-time.Minute)
	h := &Held{c: &Client{renewer: r}, end: holdEnd{at: 90 * time.Second}}
	h.store.startAt(&ClaimDetails{Hold: hold}, 0, time.Minute)
	now := started.Add(time.Minute)
	if got, ok := h.onOwnClock(claimState{sent: time.Minute, now: now, hold: &hold}); !ok || !got.now.Equal(now) {
		t.Errorf("got the time %v, %v; want %v, true", got.now, ok, now)
	}
}

// Before a job's first renewal, somebody moves its end of four hours, and all servers restart.
func TestEndThatMovedBeforeFirstRenewal(t *testing.T) {
	for _, c := range []struct{ ahead, until time.Duration }{{0, 2 * time.Hour}, {8 * time.Hour, 2 * time.Hour}, {8 * time.Hour, 5 * time.Hour}} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			h := &Held{c: &Client{renewer: newRenewer()}, end: holdEnd{at: 4 * time.Hour}}
			h.store.startAt(&ClaimDetails{Hold: Hold{Details: &ConsumerDetails{StartedAt: start}}}, 0, 0)
			time.Sleep(time.Minute)
			hold := &Hold{LeaseSeconds: 30, Until: new(start.Add(c.until)), UncertainSeconds: 9 * 60 * 60}
			h.adopt(claimState{now: time.Now().Add(c.ahead), sent: time.Minute, hold: hold})
			if got := h.expiry(); got != c.until {
				t.Errorf("with clocks %v ahead: the hold expires after %v, want %v", c.ahead, got, c.until)
			}
		})
	}
}

// A job on a claim of four hours is cut off for one. Meanwhile the store ends the claim.
func TestWatchedClaimThatExpiredEarlyIsMadeAgain(t *testing.T) {
	const consumer = "00000000-0000-4000-8000-000000000001"
	for _, c := range []struct {
		name    string
		until   time.Duration // its last end, by the cluster's time
		expired bool
		want    bool
	}{
		{"the clocks were ahead", 4 * time.Hour, true, true},
		{"it was shortened", 30 * time.Minute, true, false},
		{"it was shortened while the clocks were ahead", 8*time.Hour + time.Minute, true, false},
		{"it was released", 4 * time.Hour, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			var claimedFor atomic.Int64
			node := func(r *http.Request) (*http.Response, error) {
				w, elapsed := httptest.NewRecorder(), time.Since(start)
				resp := wire.RenewedHolds{Index: 1, Time: time.Now(), Gone: []string{consumer}}
				var txn wire.Txn
				_ = json.NewDecoder(r.Body).Decode(&txn) // a renewal has no operations
				switch {
				case len(txn.Ops) > 1:
					claimedFor.Store(txn.Ops[1].Hold.ForSeconds)
					if got := txn.Ops[0].Claim.Consumers[0]; got.User != "" || got.Project != "" {
						t.Errorf("the new claim has the user %q and the project %q, want none, as before", got.User, got.Project)
					}
				case elapsed < time.Minute || claimedFor.Load() != 0:
					resp.Holds = []wire.Hold{{Consumer: consumer, Until: new(start.Add(4 * time.Hour))}}
				case elapsed < time.Hour:
					return nil, syscall.ECONNREFUSED
				default:
					resp.Losses = []wire.HoldLoss{{Consumer: consumer, Expired: c.expired, Until: start.Add(c.until)}}
				}
				w.Header().Set("Content-Type", "application/json")
				err := json.NewEncoder(w).Encode(resp)
				return w.Result(), err
			}
			client, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: roundTripFunc(node)}))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			h := client.WatchClaim(ClaimDetails{Hold: Hold{Consumer: consumer, User: "unknown", Project: "unknown"}}, HoldOptions{Persistent: true})
			time.Sleep(time.Hour + time.Minute)
			left := (time.Duration(claimedFor.Load()) * time.Second).Round(time.Hour)
			if got := h.Err() == nil; got != c.want || got != (left == 3*time.Hour) {
				t.Errorf("%s: got the error %v and a new claim for %v; want one for 3h: %v", c.name, h.Err(), left, c.want)
			}
			_ = h.Release(t.Context())
		})
	}
}

// The response to the new claim is lost, and somebody releases that claim before the job asks again.
func TestWatchedClaimIsNotMadeAgainAfterItsRelease(t *testing.T) {
	const consumer = "00000000-0000-4000-8000-000000000001"
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		until := start.Add(4 * time.Hour)
		var claimed atomic.Bool
		node := func(r *http.Request) (*http.Response, error) {
			w, elapsed := httptest.NewRecorder(), time.Since(start)
			resp := wire.RenewedHolds{Index: 1, Time: time.Now(), Gone: []string{consumer}}
			isClaim := r.URL.Path == "/v1/txn"
			switch {
			case elapsed < time.Minute:
				resp.Holds = []wire.Hold{{Consumer: consumer, Until: &until}}
			case elapsed < 5*time.Minute && (isClaim || claimed.Load()):
				claimed.Store(true)
				return nil, syscall.ECONNRESET
			case isClaim:
				t.Error("got a claim after the release, want none")
			case claimed.Load():
				resp.Losses = []wire.HoldLoss{{Consumer: consumer, User: "eva"}}
			default:
				resp.Losses = []wire.HoldLoss{{Consumer: consumer, Expired: true, Until: until}}
			}
			w.Header().Set("Content-Type", "application/json")
			err := json.NewEncoder(w).Encode(resp)
			return w.Result(), err
		}
		client, err := New([]string{"node:1"}, WithHTTPClient(&http.Client{Transport: roundTripFunc(node)}))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		h := client.WatchClaim(ClaimDetails{Hold: Hold{Consumer: consumer}}, HoldOptions{Persistent: true})
		time.Sleep(6 * time.Minute)
		if !claimed.Load() || CodeOf(h.Err()) != wire.CodeConsumerNotFound {
			t.Errorf("got a claim: %v, and the error %v; want a claim, and then its release", claimed.Load(), h.Err())
		}
		_ = h.Release(t.Context())
	})
}
