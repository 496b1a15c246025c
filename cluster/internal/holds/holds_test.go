package holds

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

func id(n int) tree.UUID { return tree.UUID{0: 9, 14: byte(n >> 8), 15: byte(n)} }

func leasedHold(n int, seconds uint32) tree.SetHold {
	return tree.SetHold{Consumer: id(n), Lease: seconds}
}

func timedHold(n int, d time.Duration) tree.SetHold {
	return tree.SetHold{Consumer: id(n), For: d.Microseconds()}
}

// renew renews a lease and reports whether the consumer still has its claim.
func (n *node) renew(consumer tree.UUID) bool {
	n.t.Helper()
	r, err := n.Renew(n.t.Context(), []Lease{{Consumer: consumer}})
	if err != nil {
		n.t.Fatal(err)
	}
	return len(r.Gone) == 0
}

func (w *testCluster) wantHeld(what string, consumer tree.UUID, want bool) {
	w.t.Helper()
	if w.holds(consumer) != want {
		w.t.Errorf("%s: held %t, want %t", what, !want, want)
	}
}

// A holder that renews at any node keeps its claim. One that does not loses it when its lease expires,
// and no earlier.
func TestLeaseExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		silent, living, forever := w.hold(leasedHold(1, 30)), w.hold(leasedHold(2, 30)), id(3)
		w.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: forever, Allocations: []tree.AllocationOf{{Provider: tree.ByName("farm"), Class: "PGPU", Amount: 1}}}}})
		for i := range 3 {
			time.Sleep(10*time.Second - time.Second)
			if !a.renew(living) || !b.renew(living) {
				t.Fatal("a living holder is told that it has nothing")
			}
			w.wantHeld("within its lease", silent, true)
			time.Sleep(time.Second)
			_ = i
		}
		time.Sleep(3 * time.Second)
		w.wantHeld("after its lease", silent, false)
		w.wantHeld("a living one", living, true)
		if b.renew(silent) || b.renew(forever) {
			t.Error("who has no lease was told that it goes on")
		}
		time.Sleep(time.Hour)
		w.wantHeld("a claim without an end", forever, true)
		w.wantHeld("one that fell silent later", living, false)
		if w.expiredLeases != 2 {
			t.Errorf("%d holders were counted as silent", w.expiredLeases)
		}
		w.elect(nil)
		a.depose()
	})
}

func TestChangingHoldRestartsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		c := w.hold(leasedHold(1, 30))
		time.Sleep(25 * time.Second)
		w.apply(leasedHold(1, 60))
		time.Sleep(55 * time.Second)
		w.wantHeld("with another lease", c, true)
		w.apply(timedHold(1, 10*time.Minute))
		time.Sleep(9 * time.Minute)
		w.wantHeld("with a time", c, true)
		time.Sleep(2 * time.Minute)
		w.wantHeld("after its time", c, false)
		a.depose()
	})
}

func TestNewLeaderRestartsLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		c := w.hold(leasedHold(1, 30))
		for i := range 6 {
			time.Sleep(25 * time.Second)
			a.depose()
			b.depose()
			w.elect([]*node{a, b}[i%2])
		}
		a.depose()
		b.depose()
		w.elect(nil)
		time.Sleep(time.Hour)
		w.elect(b)
		time.Sleep(29 * time.Second)
		w.wantHeld("after an hour without a leader", c, true)
		time.Sleep(3 * time.Second)
		w.wantHeld("after the lease that the next one granted", c, false)
		b.depose()
	})
}

// A deposed leader that is unaware of its successor neither acknowledges renewals nor releases claims.
func TestDeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		c := w.hold(leasedHold(1, 30))
		time.Sleep(20 * time.Second)
		w.elect(b) // a still believes that it leads
		for range 10 {
			time.Sleep(10 * time.Second)
			if _, err := a.renewAsLeader(t.Context(), keepalives{leases: []Lease{{Consumer: c}}}); errs.CodeIn(err) != errs.NoLeader {
				t.Fatalf("a deposed leader says %v", err)
			}
			if !a.renew(c) { // forwarded to b
				t.Fatal("the claim is gone")
			}
		}
		a.depose()
		b.depose()
	})
}

// The lease clock does not count time during which the node was frozen.
func TestFrozenClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		w.hold(leasedHold(1, 30))
		w.hold(leasedHold(2, 5))
		term := newTerm(t.Context())
		for range 10 {
			time.Sleep(time.Minute)
			if o := term.findExpired(w.view, w.now()); len(o.holds) > 0 {
				t.Fatalf("%v are over for a node that listened to nobody", o.holds)
			}
		}
		for range 5 {
			time.Sleep(time.Second)
			if o := term.findExpired(w.view, w.now()); len(o.holds) > 0 {
				t.Fatalf("%v are over within their lease", o.holds)
			}
		}
		time.Sleep(time.Second)
		if o := term.findExpired(w.view, w.now()); len(o.holds) != 1 || o.holds[0].Consumer != id(2) {
			t.Errorf("after 6 s that count %v are over", o.holds)
		}
	})
}

// A renewal is not acknowledged while the claim is being released, or while the outcome of that is
// unknown.
func TestRenewalsWaitForPendingExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		c := w.hold(leasedHold(1, 5))
		entered := make(chan struct{})
		tries := 0
		a.beforeWrite = func(tree.Op) error {
			if tries++; tries == 1 {
				close(entered)
			}
			if time.Sleep(300 * time.Millisecond); tries < 4 {
				return errs.New(errs.OutcomeUnknown, nil, "nobody knows")
			}
			return nil
		}
		w.elect(a)
		<-entered
		start := time.Now()
		if a.renew(c) {
			t.Error("a claim goes on that is about to end")
		}
		if took := time.Since(start); took < time.Second || tries != 4 {
			t.Errorf("answered after %v and %d tries", took, tries)
		}
		a.depose()
	})
}

// If an expiry was definitely not written, the next scan reevaluates it.
func TestExpiryIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		c, other := w.hold(leasedHold(1, 5)), w.hold(leasedHold(2, 5))
		var busy atomic.Bool
		busy.Store(true)
		a.beforeWrite = func(tree.Op) error {
			if busy.Load() {
				return errs.New(errs.Busy, nil, "the leader is busy")
			}
			return nil
		}
		w.elect(a)
		time.Sleep(20 * time.Second)
		if !a.renew(c) {
			t.Error("a claim that did not end is gone")
		}
		busy.Store(false)
		time.Sleep(2 * time.Second)
		w.wantHeld("renewed meanwhile", c, true)
		w.wantHeld("silent", other, false)
		a.depose()
	})
}

// Pending renewals go to the leader in one call, and each caller gets only its own result.
func TestRenewalsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		time.Sleep(time.Millisecond)
		const holders = 500
		for n := range holders {
			w.hold(leasedHold(n, 30))
		}
		calls := 0
		pass := b.queue.send
		b.queue.send = func(ctx context.Context, all keepalives) (batchResult, error) { calls++; return pass(ctx, all) }
		var all sync.WaitGroup
		for n := range holders {
			all.Go(func() {
				mine := []tree.UUID{id(n), id(n + holders)}
				r, err := b.Renew(t.Context(), anyHolder(mine))
				if err != nil || !slices.Equal(r.Gone, mine[1:]) || r.Index == 0 {
					t.Errorf("holder %d: %+v, %v", n, r, err)
				}
			})
		}
		all.Wait()
		if calls > 2 {
			t.Errorf("%d calls", calls)
		}
		a.depose()
	})
}

// Failed renewals return a specific error code instead of blocking forever.
func TestRenewalErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		if _, err := a.Renew(t.Context(), []Lease{{Consumer: id(1)}}); errs.CodeIn(err) != errs.NoLeader {
			t.Errorf("without a leader: %v", err)
		}
		if _, err := a.Renew(t.Context(), make([]Lease, maxBatchSize+1)); errs.CodeIn(err) != errs.Busy {
			t.Errorf("too many: %v", err)
		}
		if _, err := a.HandleRenew(t.Context(), make([]byte, 21)); err == nil {
			t.Error("half a UUID is read")
		}
	})
}

func benchmarkCluster(b *testing.B) (*testCluster, []tree.UUID) {
	b.Helper()
	w := newTestCluster(b)
	all := make([]tree.UUID, 10_000)
	for n := range all {
		all[n] = w.hold(leasedHold(n, 30))
	}
	return w, all
}

// BenchmarkFindExpired scans 10,000 leased claims.
func BenchmarkFindExpired(b *testing.B) {
	w, _ := benchmarkCluster(b)
	t := newTerm(b.Context())
	for b.Loop() {
		if o := t.findExpired(w.view, w.now()); len(o.holds) > 0 {
			b.Fatal("some are over")
		}
	}
}

// BenchmarkRenew applies a batch of 10,000 renewals.
func BenchmarkRenew(b *testing.B) {
	w, all := benchmarkCluster(b)
	t := newTerm(b.Context())
	var leases []Lease
	for _, consumer := range all {
		leases = append(leases, Lease{Consumer: consumer})
	}
	for b.Loop() {
		if gone := t.renew(w.view, leases); len(gone) > 0 {
			b.Fatal("some are gone")
		}
	}
}

// anyHolder returns the consumers' leases, whoever holds them.
func anyHolder(consumers []tree.UUID) (leases []Lease) {
	for _, consumer := range consumers {
		leases = append(leases, Lease{Consumer: consumer})
	}
	return leases
}
