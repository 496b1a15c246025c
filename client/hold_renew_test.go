package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// grantAndRenew responds like a node that grants every claim, and renews every lease.
func grantAndRenew(r *http.Request) (*http.Response, error) {
	body := `{"index": 1, "chosen": [{"consumer": "cccccccc-0000-4000-8000-000000000001", "allocations": [{}]}]}`
	if r.URL.Path == "/v1/holds/renew" {
		body = `{"index": 1}`
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.Body.WriteString(body)
	return w.Result(), nil
}

// A machine that was suspended for a night notices the loss of its hold within a quarter of a second.
func TestHoldAfterSuspend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New([]string{"http://127.0.0.1:1"}, WithHTTPClient(&http.Client{Transport: roundTripFunc(grantAndRenew)}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var suspended atomic.Int64
		c.renewer.suspended = func() time.Duration { return time.Duration(suspended.Load()) }

		oneGPU := wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"PGPU": 1}}}}
		h, err := c.Hold(t.Context(), FindClaim{Question: oneGPU}, HoldOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Abandon()
		isLostAfter := func(d time.Duration) bool {
			time.Sleep(d)
			synctest.Wait()
			select {
			case <-h.Lost():
				return true
			default:
				return false
			}
		}
		if isLostAfter(time.Minute) {
			t.Fatalf("the hold was lost: %v; want it held before the suspension", h.Err())
		}
		suspended.Store(int64(8 * time.Hour))
		if !isLostAfter(time.Second / 4) {
			t.Error("the hold is still held after the suspension, want it lost")
		}
	})
}

func TestEveryHoldIsRenewedInSomeBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var granted atomic.Int64
		var renewed sync.Map
		node := func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			if r.URL.Path == "/v1/claims" {
				fmt.Fprintf(w, `{"index": 1, "chosen": [{"consumer": "cccccccc-0000-4000-8000-%012d", "allocations": [{}]}]}`, granted.Add(1))
				return w.Result(), nil
			}
			if r.URL.Path == "/v1/holds/renew" {
				var request wire.RenewRequest
				if err := json.NewDecoder(r.Body).Decode(&request); err != nil || len(request.Consumers) > wire.RenewMax {
					t.Errorf("got a renewal of %d holds and the error %v, want at most %d", len(request.Consumers), err, wire.RenewMax)
				}
				for _, consumer := range request.Consumers {
					renewed.Store(consumer, true)
				}
			}
			return grantAndRenew(r)
		}
		c, err := New([]string{"http://127.0.0.1:1"}, WithHTTPClient(&http.Client{Transport: roundTripFunc(node)}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		oneGPU := wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"PGPU": 1}}}}
		var holds []*Held
		for range wire.RenewMax + 2 {
			h, err := c.Hold(t.Context(), FindClaim{Question: oneGPU}, HoldOptions{})
			if err != nil {
				t.Fatal(err)
			}
			defer h.Abandon()
			holds = append(holds, h)
		}
		if err := c.renewer.renew(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		for _, h := range holds {
			if _, found := renewed.Load(h.Chosen().Consumer); !found {
				t.Errorf("the hold %s was left out, want it renewed", h.Chosen().Consumer)
			}
		}
	})
}

func TestHoldFollowsLongestDuration(t *testing.T) {
	start := time.Unix(1e9, 0)
	after := func(d time.Duration) *time.Time { return new(start.Add(d)) }
	for name, c := range map[string]struct {
		hold    wire.Hold
		unknown bool // the state does not say whether there is a limit
		want    time.Duration
	}{
		"unchanged":                  {hold: wire.Hold{Latest: after(time.Hour)}, want: time.Hour},
		"within the tolerance":       {hold: wire.Hold{Latest: after(time.Hour + endTolerance)}, want: time.Hour},
		"raised":                     {hold: wire.Hold{Latest: after(2 * time.Hour)}, want: 2 * time.Hour},
		"lowered":                    {hold: wire.Hold{Latest: after(time.Minute)}, want: time.Minute},
		"lowered into the past":      {hold: wire.Hold{Latest: after(-time.Minute)}, want: 1},
		"removed":                    {},
		"removed, with an end":       {hold: wire.Hold{Until: after(time.Minute)}},
		"not reported":               {unknown: true, want: time.Hour},
		"not reported, the same end": {hold: wire.Hold{Until: after(time.Hour)}, unknown: true, want: time.Hour},
	} {
		var end holdEnd
		end.adoptLatest(claimState{now: start, hold: &wire.Hold{Latest: after(time.Hour)}}, 0)
		state := claimState{now: start, hold: &c.hold}
		if !c.unknown {
			state.resumableFrom = 1
		}
		end.adoptLatest(state, 0)
		if end.latest != c.want {
			t.Errorf("%s: got the latest end %v, want %v", name, end.latest, c.want)
		}
	}
}
