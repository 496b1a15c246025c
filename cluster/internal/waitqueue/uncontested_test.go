package waitqueue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

const roundPause = 3 * time.Second

// throttledLine returns a rig with a lock and eight CPUs, in which a claim waits for all GPUs, and the next round is
// roundPause away.
func throttledLine(t *testing.T) (_ *rig, holder, ann *visitor) {
	r := newRigWithLock(t)
	cpus := tree.Inventory{Total: 8, MinUnit: 1, MaxUnit: 8, StepSize: 1, Ratio: tree.One}
	r.apply(tree.SetInventories{Provider: tree.ByName("host"), Inventories: []tree.InventoryOf{{Class: "VCPU", Inventory: cpus}}})
	holder, ann = &visitor{rig: r, user: "holder", gpus: 3}, &visitor{rig: r, user: "ann", gpus: 4}
	holder.want(true, "on an idle machine")
	ann.want(false, "behind the holder")
	r.postponeRound()
	return r, holder, ann
}

func (r *rig) postponeRound() {
	r.onQueue(func(q *Queue) { q.rounds.throttle.next = time.Now().Add(roundPause) })
}

func timed(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func TestClaimOfAnotherClassNeedsNoRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		for _, v := range []*visitor{{rig: r, user: "service", lock: tree.UUID{3}}, {rig: r, user: "build", cpus: 6}} {
			if took := timed(func() { v.want(true, "while a claim waits for GPUs") }); took != 0 {
				t.Errorf("%s: got its claim after %v, want it at once", v.user, took)
			}
		}
		// The round must still come, because only it explains a wait.
		bob := &visitor{rig: r, user: "bob", gpus: 1}
		if took := timed(func() { bob.want(false, "behind a reservation") }); took != roundPause {
			t.Errorf("got the response for a reserved GPU after %v, want it after the next round, in %v", took, roundPause)
		}
	})
}

func TestClaimWithoutARoundPassesNoEarlierOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		holder, large, small := &visitor{rig: r, user: "holder", cpus: 6}, &visitor{rig: r, user: "large", cpus: 8}, &visitor{rig: r, user: "small", cpus: 1}
		holder.want(true, "while all CPUs are free")
		large.want(false, "behind the holder")
		r.postponeRound()
		small.want(false, "while the free CPUs are reserved")
		holder.release()
		r.postponeRound()
		small.want(false, "while the earlier client is between two polls")
		r.postponeRound()
		if took := timed(func() { large.want(true, "after the release") }); took != 0 {
			t.Errorf("got the released CPUs after %v, want them at once", took)
		}
	})
}

func TestReleaseBetweenTwoPollsNeedsNoRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		holder, next := &visitor{rig: r, user: "holder", cpus: 8}, &visitor{rig: r, user: "next", cpus: 8, timeout: time.Second}
		holder.want(true, "while all CPUs are free")
		next.want(false, "behind the holder")
		r.postponeRound()
		holder.release()
		const pause = 10 * time.Millisecond
		r.onQueue(func(q *Queue) { q.rounds.dirty = true }) // as watch does
		synctest.Wait()
		r.onQueue(func(q *Queue) { q.rounds.interimThrottle.next = time.Now().Add(pause) })
		if took := timed(func() { next.want(true, "after the release") }); took != pause {
			t.Errorf("got the released CPUs after %v, want them once the throttle allows it, after %v", took, pause)
		}
	})
}

func TestNewLeaderHoldsBackClaimsWithoutARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		r.elect()
		v := &visitor{rig: r, user: "build", cpus: 1, leaves: true}
		v.want(false, "at the first request")
		r.postponeRound()
		v.want(false, "while earlier claims may be missing")
	})
}

func TestListingOfReservationsAfterAFailedChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		holder, next := &visitor{rig: r, user: "holder", cpus: 8}, &visitor{rig: r, user: "next", cpus: 8}
		holder.want(true, "while all CPUs are free")
		next.want(false, "behind the holder")
		holder.release()
		time.Sleep(sweepInterval) // a round holds the CPUs back
		synctest.Wait()
		r.postponeRound()
		r.apply(tree.CordonProvider{Provider: tree.ByName("host")})
		r.onQueue(func(q *Queue) { q.rounds.dirty = true }) // as watch does
		synctest.Wait()
		reserved, err := r.queue.Reserved(t.Context())
		if err != nil || slices.ContainsFunc(reserved, func(got Reserved) bool { return got.Class == "VCPU" }) {
			t.Errorf("got %+v and the error %v, want no CPUs reserved on a cordoned machine", reserved, err)
		}
	})
}

func TestHeldBackClaimIsListedWithoutItsReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		holder, next := &visitor{rig: r, user: "holder", cpus: 6}, &visitor{rig: r, user: "next", cpus: 4}
		holder.want(true, "while all CPUs are free")
		next.want(false, "behind the holder")
		r.postponeRound()
		holder.release()
		r.onQueue(func(q *Queue) { q.rounds.dirty = true }) // as watch does
		synctest.Wait()
		reserved, err := r.queue.Reserved(t.Context())
		reserved = slices.DeleteFunc(reserved, func(got Reserved) bool { return got.Class != "VCPU" })
		if err != nil || len(reserved) != 1 || reserved[0].Amount != next.cpus {
			t.Errorf("got %+v and the error %v, want %d reserved CPUs", reserved, err, next.cpus)
		}
	})
}

func TestTransactionOfAnotherClassNeedsNoRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := throttledLine(t)
		for _, c := range []struct {
			allocation tree.AllocationOf
			admitted   bool
			after      time.Duration
		}{
			{tree.AllocationOf{Provider: tree.ByName("lock"), Class: holdrule.LockClass, Amount: 1}, true, 0},
			{tree.AllocationOf{Provider: tree.ByName("gpu3"), Class: "PGPU", Amount: 1}, false, roundPause},
		} {
			claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{9}, Allocations: []tree.AllocationOf{c.allocation}}}}
			start := time.Now()
			rejected, err := r.queue.Admit(t.Context(), tree.Txn{Ops: []tree.Op{claim}}, false)
			if took := time.Since(start); err != nil || (rejected == nil) != c.admitted || took != c.after {
				t.Errorf("%s: got %v, %v after %v; want it admitted: %t, after %v", c.allocation.Class, rejected, err, took, c.admitted, c.after)
			}
		}
	})
}

func TestRefusedClaimIsKeptWhileOnlyLocksAreAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithLock(t)
		holder, next := &visitor{rig: r, user: "service", lock: tree.UUID{3}}, &visitor{rig: r, user: "service", lock: tree.UUID{3}}
		holder.want(true, "while the lock is free")
		next.want(false, "while the lock is held")
		ann := &visitor{rig: r, user: "ann", gpus: 4}
		ann.want(true, "on an idle machine")
		ann.refuse()
		if r.admits(tree.UUID{9}, gpuUUID(3)) {
			t.Error("got a GPU of a claim whose holder returns to the queue, want a rejection")
		}
	})
}
