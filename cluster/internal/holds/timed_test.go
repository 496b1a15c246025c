package holds

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// outage leaves the cluster without a leader for a while, then elects next.
func (w *testCluster) outage(d time.Duration, next *node) {
	w.mu.Lock()
	leader := w.leader
	w.mu.Unlock()
	leader.depose()
	w.elect(nil)
	time.Sleep(d)
	w.elect(next)
}

func TestTimedHoldEnds(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name  string
		lasts time.Duration
		// history runs right after the hold is created, with node a as the leader.
		history func(w *testCluster, a, b *node)
		// The hold must still exist this long after its creation, and be gone at most 5 s later.
		held  time.Duration
		grace bool
	}{
		{"in a leader's first minutes", 5 * s, func(*testCluster, *node, *node) {}, 4 * s, false},
		{"after an election", 10 * s, func(w *testCluster, _, b *node) {
			time.Sleep(8 * s)
			w.outage(s, b)
		}, 9 * s, false},
		{"after an election in an idle cluster", 24 * time.Hour, func(w *testCluster, _, b *node) {
			time.Sleep(24*time.Hour - 3*s)
			w.outage(2*s, b)
		}, 24*time.Hour - s, false},
		{"after repeated elections", 60 * s, func(w *testCluster, a, b *node) {
			for i := range 19 {
				time.Sleep(s)
				w.outage(2*s, []*node{b, a}[i%2])
			}
		}, 59 * s, false},
		{"after an outage long before its end", time.Hour, func(w *testCluster, _, b *node) { w.outage(30*time.Minute, b) }, time.Hour - s, false},
		{"after an outage across its end", 20 * s, func(w *testCluster, _, b *node) {
			time.Sleep(10*s + s/2)
			w.outage(30*s, b)
		}, 66 * s, true},
		{"after an outage just before its end", 70 * s, func(w *testCluster, _, b *node) { w.outage(60*s, b) }, 116 * s, true},
		{"after an outage of a day", time.Hour, func(w *testCluster, _, b *node) { w.outage(24*time.Hour, b) }, 24*time.Hour + 299*s, true},
		{"after an outage and more elections", 20 * s, func(w *testCluster, a, b *node) {
			w.outage(60*s, b)
			for i := range 10 {
				time.Sleep(3 * s)
				w.outage(2*s, []*node{a, b}[i%2])
			}
		}, 116 * s, true},
		{"after the leader was frozen", 20 * s, func(_ *testCluster, a, _ *node) {
			a.freeze(60 * s)
			time.Sleep(61 * s)
		}, 116 * s, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t)
				a, b := w.join("a"), w.join("b")
				w.elect(a)
				made := time.Now()
				consumer := w.hold(timedHold(1, c.lasts))
				c.history(w, a, b)
				time.Sleep(time.Until(made.Add(c.held)))
				synctest.Wait()
				w.wantHeld("before its end", consumer, true)
				view := a.View()
				if h, _ := view.Tree.HoldOf(consumer); (view.GraceUntil(h) != 0) != c.grace {
					t.Errorf("extra time until %d; want extra time: %v", view.GraceUntil(h), c.grace)
				}
				wait := 3 * s
				if c.grace {
					wait = 5 * s
				}
				time.Sleep(wait)
				w.wantHeld("after its end", consumer, false)
			})
		})
	}
}

// Only holds that could not be extended get extra time.
func TestNoGraceForLaterHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		old, shortened := w.hold(timedHold(1, time.Minute)), w.hold(timedHold(2, time.Minute))
		w.outage(time.Hour, a)
		time.Sleep(time.Second)
		later := w.hold(timedHold(3, 5*time.Second))
		w.apply(timedHold(2, 5*time.Second))
		time.Sleep(7 * time.Second)
		w.wantHeld("made before the outage", old, true)
		w.wantHeld("given a new end after the outage", shortened, false)
		w.wantHeld("made after the outage", later, false)
	})
}

// Nothing is written to the log unless a timed hold is close to expiry.
func TestNoHeartbeatsFarFromExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		w.hold(timedHold(1, time.Hour))
		index := a.View().Index
		time.Sleep(54 * time.Minute)
		if n := a.View().Index - index; n != 0 {
			t.Errorf("%d entries were written", n)
		}
	})
}

// A hold gets grace only for outages that happened after it was created.
func TestGraceOfSuccessiveOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		both := w.hold(timedHold(1, time.Minute))
		w.outage(time.Hour, a)
		time.Sleep(time.Second)
		second := w.hold(timedHold(2, 5*time.Second))
		w.outage(20*time.Second, a)
		time.Sleep(15 * time.Second)
		w.wantHeld("within the short outage's grace", second, true)
		time.Sleep(5 * time.Second)
		w.wantHeld("after the short outage's grace", second, false)
		w.wantHeld("within the long outage's grace", both, true)
	})
}

// New allocations do not change a hold's expiry, so they must not cancel its grace period.
func TestGraceSurvivesNewAllocations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		consumer := w.hold(timedHold(1, time.Minute))
		w.outage(time.Hour, a)
		time.Sleep(time.Second)
		w.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{
			Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ByName("farm"), Class: "PGPU", Amount: 2}},
		}}})
		time.Sleep(time.Minute)
		w.wantHeld("rewritten during its grace", consumer, true)
	})
}
