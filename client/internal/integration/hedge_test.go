package integration

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// hosts is an in-memory network that maps each host to its handler.
type hosts map[string]roundTripper

func (h hosts) RoundTrip(r *http.Request) (*http.Response, error) { return h[r.URL.Host](r) }

// after returns a handler that responds after d, unless the request is canceled first.
func (c *fakeCluster) after(d time.Duration, then ...fault) roundTripper {
	return func(r *http.Request) (*http.Response, error) {
		if !pause(r.Context(), d) {
			return nil, r.Context().Err()
		}
		c.nodes[0].fail(then...)
		to := r.Clone(r.Context())
		to.URL.Host = "store.test:80"
		return c.RoundTrip(to)
	}
}

const (
	never = 1000 * time.Hour
	// The client's documented limits for hedged requests.
	hedgeDelay = 500 * time.Millisecond
	maxHedges  = 16
)

// An unresponsive endpoint delays the first call by half a second, and later calls not
// at all.
func TestUnresponsiveEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemoryCluster()
		cluster.nodes[0].Node.API = ""
		network := &http.Client{Transport: hosts{"a:1": cluster.after(never), "b:1": cluster.after(never), "c:1": cluster.after(0)}}
		c := connect(t, []string{"a:1", "b:1", "c:1"}, client.WithHTTPClient(network))
		for i, want := range []time.Duration{2 * hedgeDelay, 0, 0} {
			began := time.Now()
			must(c.CreateProvider(t.Context(), root(string(rune('a'+i)))))(t)
			if took := time.Since(began); took != want {
				t.Errorf("mutation %d took %v, want %v", i, took, want)
			}
		}
		c = connect(t, []string{"a:1", "b:1", "c:1"}, client.WithHTTPClient(network))
		began := time.Now()
		must(c.Provider(t.Context(), "a"))(t)
		if took := time.Since(began); took != 2*hedgeDelay {
			t.Errorf("a read took %v", took)
		}
	})
}

// Two endpoints receive the same write, and both forward it.
func TestHedgedWriteIsAppliedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemoryCluster()
		c := connect(t, []string{"a:1", "b:1"}, client.WithHTTPClient(&http.Client{Transport: hosts{
			"a:1": cluster.after(2 * hedgeDelay), "b:1": cluster.after(hedgeDelay), // both at the same time
			"store.test:80": cluster.after(0),
		}}))
		result := must(c.CreateProvider(t.Context(), root("a")))(t)
		time.Sleep(time.Second)
		if n := cluster.state().NumProviders(); n != 1 || len(result.Created) != 1 {
			t.Errorf("%d providers, result %+v", n, result)
		}
	})
}

// A rejection that is not authoritative waits for the other attempts.
func TestRejectionDuringHedgedAttempt(t *testing.T) {
	for name, test := range map[string]struct {
		first  []fault // the faults of the attempt that starts first and ends last
		second wire.Code
		kind   wire.Kind // empty for success
		took   time.Duration
	}{
		"which succeeds":          {nil, wire.CodeForbidden, "", 2 * time.Second},
		"which is refused":        {[]fault{says(wire.CodeForbidden)}, wire.CodeForbidden, wire.Rejected, 2 * time.Second},
		"which was not applied":   {[]fault{says(wire.CodeNoLeader)}, wire.CodeForbidden, wire.Rejected, 2 * time.Second},
		"whose answer is lost":    {[]fault{lost}, wire.CodeForbidden, wire.Unknown, 2 * time.Second},
		"which it speaks for too": {nil, wire.CodeConflict, wire.Rejected, hedgeDelay},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newMemoryCluster()
				c := connect(t, []string{"a:1", "b:1"}, client.WithHTTPClient(&http.Client{Transport: hosts{
					"a:1": cluster.after(2*time.Second, test.first...), "b:1": cluster.after(0, says(test.second)),
				}}))
				began := time.Now()
				_, err := c.CreateProvider(t.Context(), root("a"))
				if client.KindOf(err) != test.kind || time.Since(began) != test.took {
					t.Errorf("%v after %v, want kind %q after %v", err, time.Since(began), test.kind, test.took)
				}
			})
		})
	}
}

// A node without a leader waits almost until the call's deadline, and then reports
// that nothing was applied.
func TestNodeRespondsBeforeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemoryCluster()
		cluster.nodes[0].failAlways(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			ms, err := strconv.Atoi(r.Header.Get(wire.HeaderTimeout))
			if err != nil {
				t.Error(err)
			}
			if pause(r.Context(), time.Duration(ms)*time.Millisecond) {
				says(wire.CodeNoLeader)(store, w, r)
			}
		})
		c := connect(t, cluster.endpoints(), client.WithTimeout(5*time.Second), client.WithHTTPClient(&http.Client{Transport: cluster}))
		began := time.Now()
		_, err := c.CreateProvider(t.Context(), root("a"))
		wantError(t, err, wire.NotApplied, wire.CodeNoLeader)
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// Hedging must not double the load on an overloaded cluster.
func TestHedgesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 100
		var now, most atomic.Int32
		slow := roundTripper(func(r *http.Request) (*http.Response, error) {
			if n := now.Add(1); n > most.Load() {
				most.Store(n)
			}
			defer now.Add(-1)
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		c := connect(t, []string{"a:1", "b:1", "c:1"}, client.WithHTTPClient(&http.Client{Transport: slow}), client.WithTimeout(10*time.Second))
		for round := range 2 { // the second round shows that every slot was released
			all(callers, func(int) error {
				_, err := c.Provider(t.Context(), "a")
				return err
			})
			synctest.Wait()
			if n := most.Swap(0); n != callers+maxHedges {
				t.Errorf("round %d: %d concurrent requests, want %d", round, n, callers+maxHedges)
			}
		}
	})
}
