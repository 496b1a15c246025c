package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

func newRigWithLock(t *testing.T) *rig {
	r := newRig(t)
	unit := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	r.apply(tree.CreateResourceClass{Class: holdrule.LockClass}, tree.CreateProvider{UUID: tree.UUID{3}, Name: "lock"},
		tree.SetInventories{Provider: tree.ByName("lock"), Inventories: []tree.InventoryOf{{Class: holdrule.LockClass, Inventory: unit}}})
	return r
}

func TestNewLeaderServesOnlyLocksAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithLock(t)
		r.elect()
		for _, a := range []tree.AllocationOf{{Provider: tree.ByName("lock"), Class: holdrule.LockClass, Amount: 1}, {Provider: tree.ByName("gpu0"), Class: "PGPU", Amount: 1}} {
			claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{9}, Allocations: []tree.AllocationOf{a}}}}
			_, err := r.queue.Admit(t.Context(), tree.Txn{Ops: []tree.Op{claim}}, false)
			if (err == nil) != (a.Class == holdrule.LockClass) {
				t.Errorf("a transaction that claims %s: got the error %v, want one unless it claims a lock", a.Class, err)
			}
		}
		// The first request only gets a ticket.
		service, job := &visitor{rig: r, user: "service", lock: tree.UUID{3}, leaves: true}, &visitor{rig: r, user: "job", gpus: 1, leaves: true}
		service.want(false, "at the first request")
		job.want(false, "at the first request")
		service.want(true, "right after the election")
		job.want(false, "right after the election")
	})
}

func TestVanishedWaitersKeepAFreeLockOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithLock(t)
		newVisitor := func() *visitor { return &visitor{rig: r, user: "service", lock: tree.UUID{3}} }
		holder, next := newVisitor(), newVisitor()
		holder.want(true, "while the lock is free")
		for range 20 {
			newVisitor().want(false, "while the lock is held")
		}
		holder.release()
		next.leaves = true
		next.want(false, "while the others may be between two polls")
		time.Sleep(reconnectGrace + sweepInterval)
		next.want(true, "once the others have not returned")
	})
}
