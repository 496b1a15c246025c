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
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
)

func id(n int) tree.UUID { return tree.UUID{0: 9, 14: byte(n >> 8), 15: byte(n)} }

func leased(n int, seconds uint32) tree.SetHold { return tree.SetHold{Consumer: id(n), Lease: seconds} }

func lasts(n int, d time.Duration) tree.SetHold {
	return tree.SetHold{Consumer: id(n), For: d.Microseconds()}
}

// renew has a holder renew its claim, and reports whether it still has it.
func (n *node) renew(consumer tree.UUID) bool {
	n.t.Helper()
	r, err := n.Renew(n.t.Context(), []tree.UUID{consumer})
	if err != nil {
		n.t.Fatal(err)
	}
	return len(r.Gone) == 0
}

func (w *world) wantHeld(what string, consumer tree.UUID, want bool) {
	w.t.Helper()
	if w.holds(consumer) != want {
		w.t.Errorf("%s: held %t, want %t", what, !want, want)
	}
}

// A holder that says so keeps its claim, at whichever node; one that does not loses it after
// its lease, and not before.
func TestSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		silent, living, forever := w.hold(leased(1, 30)), w.hold(leased(2, 30)), id(3)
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
		if w.silent != 2 {
			t.Errorf("%d holders were counted as silent", w.silent)
		}
		w.elect(nil)
		a.depose()
	})
}

// What has another end since, or was claimed again, has its full lease again.
func TestNewEndsAreSigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a := w.join("a")
		w.elect(a)
		c := w.hold(leased(1, 30))
		time.Sleep(25 * time.Second)
		w.apply(leased(1, 60))
		time.Sleep(55 * time.Second)
		w.wantHeld("with another lease", c, true)
		w.apply(lasts(1, 10*time.Minute))
		time.Sleep(9 * time.Minute)
		w.wantHeld("with a time", c, true)
		time.Sleep(2 * time.Minute)
		w.wantHeld("after its time", c, false)
		a.depose()
	})
}

// Every leader grants the full lease.
func TestNewLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		c := w.hold(leased(1, 30))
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

// A leader that does not know that another one leads tells nobody that it goes on, and ends
// nothing.
func TestDeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		c := w.hold(leased(1, 30))
		time.Sleep(20 * time.Second)
		w.elect(b) // a goes on
		for range 10 {
			time.Sleep(10 * time.Second)
			if _, err := a.renewHere(t.Context(), signs{consumers: []tree.UUID{c}}); errs.CodeIn(err) != errs.NoLeader {
				t.Fatalf("a deposed leader says %v", err)
			}
			if !a.renew(c) { // passed on
				t.Fatal("the claim is gone")
			}
		}
		a.depose()
		b.depose()
	})
}

// The clock of a node that was frozen counts what it may have heard.
func TestFrozenClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.hold(leased(1, 30))
		w.hold(leased(2, 5))
		term := newTerm(t.Context())
		for range 10 {
			time.Sleep(time.Minute)
			if o := term.walk(w.view, w.now()); len(o.ended) > 0 {
				t.Fatalf("%v are over for a node that listened to nobody", o.ended)
			}
		}
		for range 5 {
			time.Sleep(time.Second)
			if o := term.walk(w.view, w.now()); len(o.ended) > 0 {
				t.Fatalf("%v are over within their lease", o.ended)
			}
		}
		time.Sleep(time.Second)
		if o := term.walk(w.view, w.now()); len(o.ended) != 1 || o.ended[0].Consumer != id(2) {
			t.Errorf("after 6 s that count %v are over", o.ended)
		}
	})
}

// Nobody is told that a claim goes on while it is being ended, nor while that is not known.
func TestRenewalsWaitForTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a := w.join("a")
		c := w.hold(leased(1, 5))
		entered := make(chan struct{})
		tries := 0
		a.before = func(tree.Op) error {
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
		asked := time.Now()
		if a.renew(c) {
			t.Error("a claim goes on that is about to end")
		}
		if took := time.Since(asked); took < time.Second || tries != 4 {
			t.Errorf("answered after %v and %d tries", took, tries)
		}
		a.depose()
	})
}

// What was certainly not written is looked at again.
func TestEndIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a := w.join("a")
		c, other := w.hold(leased(1, 5)), w.hold(leased(2, 5))
		var busy atomic.Bool
		busy.Store(true)
		a.before = func(tree.Op) error {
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

// All renewals that wait go to the leader in one call, and each learns of its own.
func TestRenewalsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.join("a"), w.join("b")
		w.elect(a)
		time.Sleep(time.Millisecond)
		const holders = 500
		for n := range holders {
			w.hold(leased(n, 30))
		}
		calls := 0
		pass := b.queue.send
		b.queue.send = func(ctx context.Context, all signs) (Renewed, error) { calls++; return pass(ctx, all) }
		var all sync.WaitGroup
		for n := range holders {
			all.Go(func() {
				mine := []tree.UUID{id(n), id(n + holders)}
				r, err := b.Renew(t.Context(), mine)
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

// Whoever asks is told what is wrong, and no renewal waits for ever.
func TestRenewalsWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a := w.join("a")
		if _, err := a.Renew(t.Context(), []tree.UUID{id(1)}); errs.CodeIn(err) != errs.NoLeader {
			t.Errorf("without a leader: %v", err)
		}
		if _, err := a.Renew(t.Context(), make([]tree.UUID, passedTogether+1)); errs.CodeIn(err) != errs.Busy {
			t.Errorf("too many: %v", err)
		}
		a.queue.send = func(context.Context, signs) (Renewed, error) {
			return Renewed{}, errs.New(errs.NotReady, &peer.Error{Code: peer.CodeBadRequest}, "an older program")
		}
		if _, err := a.Renew(t.Context(), []tree.UUID{id(1)}); errs.CodeIn(err) != errs.NotReady {
			t.Errorf("an older leader: %v", err)
		}
		if _, err := a.Answer(t.Context(), make([]byte, 21)); err == nil {
			t.Error("half a UUID is read")
		}
	})
}

func benchmarked(b *testing.B) (*world, []tree.UUID) {
	b.Helper()
	w := newWorld(b)
	all := make([]tree.UUID, 10_000)
	for n := range all {
		all[n] = w.hold(leased(n, 30))
	}
	return w, all
}

// BenchmarkWalk looks at 10,000 claims with a lease.
func BenchmarkWalk(b *testing.B) {
	w, _ := benchmarked(b)
	t := newTerm(b.Context())
	for b.Loop() {
		if o := t.walk(w.view, w.now()); len(o.ended) > 0 {
			b.Fatal("some are over")
		}
	}
}

// BenchmarkRenew takes 10,000 renewals that came together.
func BenchmarkRenew(b *testing.B) {
	w, all := benchmarked(b)
	t := newTerm(b.Context())
	for b.Loop() {
		if gone := t.renew(w.view.Tree, all); len(gone) > 0 {
			b.Fatal("some are gone")
		}
	}
}
