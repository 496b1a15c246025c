package holds

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// renewFor renews a lease every second.
func (n *node) renewFor(consumer tree.UUID, d time.Duration) {
	n.t.Helper()
	for range d / time.Second {
		time.Sleep(time.Second)
		if _, err := n.Renew(n.t.Context(), []Lease{{Consumer: consumer}}); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestOutageIsChargedOnlyToJobsThatReturn(t *testing.T) {
	const (
		before, outage, lease = 5 * time.Minute, 20 * time.Minute, 10 * time.Second
		// tolerance covers the time between heartbeats, and the decay.
		tolerance = 25 * time.Second
	)
	job := tree.UUID{7}
	release := tree.Release{Consumers: []tree.UUID{job}}
	for _, c := range []struct {
		name    string
		history func(w *testCluster, a, b *node)
		want    time.Duration
	}{
		{"dies in an outage", func(w *testCluster, _, b *node) { w.outage(outage, b) }, before},
		{"dies while the leader is frozen", func(_ *testCluster, a, _ *node) {
			a.freeze(outage)
			time.Sleep(outage)
		}, before},
		{"dies in the first of two outages", func(w *testCluster, a, b *node) {
			w.outage(outage, b)
			time.Sleep(lease / 2)
			w.outage(outage, a)
		}, before},
		{"returns", func(w *testCluster, _, b *node) {
			w.outage(outage, b)
			b.renewFor(job, time.Second)
		}, before + outage + lease},
		{"returns, and dies in an election", func(w *testCluster, a, b *node) {
			w.outage(outage, b)
			b.renewFor(job, 3*lease)
			w.outage(time.Second, a)
		}, before + outage + 4*lease},
		{"dies, and its lease spans several elections", func(w *testCluster, a, b *node) {
			w.outage(outage, b)
			for _, next := range []*node{a, b, a} {
				time.Sleep(lease * 3 / 4)
				w.outage(time.Second, next)
			}
		}, before},
		{"dies, and is released", func(w *testCluster, _, b *node) {
			w.outage(outage, b)
			w.apply(release)
		}, before},
		{"returns, and is released under the next leader", func(w *testCluster, a, b *node) {
			w.outage(outage, b)
			b.renewFor(job, time.Second)
			w.outage(time.Second, a)
			w.apply(release)
		}, before + outage},
		{"returns only to release its claim", func(w *testCluster, _, b *node) {
			w.outage(outage, b)
			holder := tree.Precondition{Kind: tree.ConsumerHolder, Consumer: job, Value: b.View().Tree.HolderOf(job)}
			w.applyTxn(tree.Txn{Preconditions: []tree.Precondition{holder}, Ops: []tree.Op{release}})
		}, before + outage},
		{"dies, and another holder renews", func(w *testCluster, _, b *node) {
			w.outage(outage, b)
			time.Sleep(time.Second)
			if _, err := b.Renew(w.t.Context(), []Lease{{Consumer: job, Holder: 1 << 40}}); err != nil {
				w.t.Fatal(err)
			}
		}, before},
		{"resumes later", func(w *testCluster, _, b *node) {
			w.outage(outage, b)
			time.Sleep(3 * lease)
			w.apply(tree.Resume{Consumer: job})
		}, before + outage + 4*lease},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t)
				a, b := w.join("a"), w.join("b")
				w.elect(a)
				w.hold(tree.SetHold{Consumer: job, Lease: uint32(lease / time.Second)})
				a.renewFor(job, before)
				c.history(w, a, b)
				time.Sleep(2 * lease)
				got := time.Duration(a.View().Tree.GPUTime("", w.now())) * time.Microsecond
				if w.holds(job) || (got-c.want).Abs() > tolerance {
					t.Errorf("the GPU time is %v, want %v; the claim exists: %t", got, c.want, w.holds(job))
				}
			})
		})
	}
}

func TestReturnIsWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		var attempts atomic.Int64
		b.beforeWrite = func(tree.Op) error {
			if attempts.Add(1) == 1 {
				return errs.New(errs.Busy, nil, "the first write fails")
			}
			return nil
		}
		w.elect(a)
		job := w.hold(tree.SetHold{Consumer: tree.UUID{7}, Lease: 10})
		w.outage(time.Hour, b)
		b.renewFor(job, time.Minute)
		if got := attempts.Load(); got != 2 {
			t.Errorf("the renewals have made %d writes, want one that fails and one that succeeds", got)
		}
	})
}

func TestTimedClaimIsNotChargedForAnOutageAfterItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		w.hold(tree.SetHold{Consumer: tree.UUID{7}, For: time.Minute.Microseconds()})
		w.outage(time.Hour, b)
		time.Sleep(6 * time.Minute)
		if got := time.Duration(b.View().Tree.GPUTime("", w.now())) * time.Microsecond; (got - time.Minute).Abs() > time.Second {
			t.Errorf("the GPU time is %v, want %v", got, time.Minute)
		}
	})
}

// An idle cluster has gaps in its log too.
func TestLateLeaseTakesBackNoGPUTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t)
		a := w.join("a")
		w.elect(a)
		claim := w.hold(tree.SetHold{Consumer: tree.UUID{7}, For: (2 * time.Hour).Microseconds()})
		time.Sleep(time.Hour)
		w.apply(tree.SetHold{Consumer: claim, Lease: 10})
		time.Sleep(time.Minute)
		got := time.Duration(a.View().Tree.GPUTime("", w.now())) * time.Microsecond
		if w.holds(claim) || (got-time.Hour).Abs() > time.Minute {
			t.Errorf("the GPU time is %v, want %v; the claim exists: %t", got, time.Hour, w.holds(claim))
		}
	})
}
