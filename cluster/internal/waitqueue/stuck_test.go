package waitqueue

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Ann needs a whole machine, but a job on the first one never stops.
func TestNoClaimWaitsForAStuckJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lasts, grace = time.Minute, 5 * time.Minute
		r := newRig(t)
		stuck := &visitor{rig: r, user: "stuck", gpus: 3, lasts: lasts}
		stuck.want(true, "on an idle machine")
		r.apply(tree.SetHoldTerms{Consumer: stuck.consumer, Grace: uint32(grace.Seconds())})
		end := clusterNow() + tree.Time((lasts + grace).Microseconds())
		ann := &visitor{rig: r, user: "ann", gpus: 4}
		stay(lasts+grace-10*time.Second, ann)
		if ann.last.Start != end {
			t.Errorf("during the grace period: got the start %v, want %v", ann.last.Start, end)
		}
		bob := &visitor{rig: r, user: "bob", gpus: 1}
		stay(time.Minute, ann, bob)
		stay(10*time.Second+stuckCheckInterval+2*time.Second, ann)
		if ann.last.Start != 0 || !ann.last.Planned.IsZero() {
			t.Errorf("beside the stuck job: got %+v, want no start and no reservation", ann.last)
		}
		bob.want(true, "beside the stuck job")

		second := tree.ByName("second")
		r.apply(tree.CreateProvider{UUID: tree.UUID{3}, Name: "second"}, tree.ChangeTraits{Provider: second, Traits: []string{"COMPUTE_NODE"}})
		busy := tree.ConsumerClaim{Consumer: tree.UUID{4}}
		var ops []tree.Op
		for i := 4; i < 8; i++ {
			gpu := tree.ByUUID(gpuUUID(i))
			ops = append(ops, tree.CreateProvider{UUID: gpuUUID(i), Name: fmt.Sprint("gpu", i), Parent: second},
				tree.SetInventories{Provider: gpu, Inventories: []tree.InventoryOf{{Class: "PGPU", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}})
			busy.Allocations = append(busy.Allocations, tree.AllocationOf{Provider: gpu, Class: "PGPU", Amount: 1})
		}
		r.apply(append(ops, tree.Claim{Consumers: []tree.ConsumerClaim{busy}}, tree.SetHold{Consumer: busy.Consumer, For: time.Hour.Microseconds()})...)
		end = clusterNow() + tree.Time(time.Hour.Microseconds())
		bob.release()
		stay(4*time.Second, ann)
		if ann.last.Start != end || ann.last.Planned != (tree.UUID{3}) {
			t.Errorf("with a second machine: got %+v, want that machine and the start %v", ann.last, end)
		}
		r.apply(tree.Release{Consumers: []tree.UUID{busy.Consumer}})
		ann.want(true, "once the second machine is free")
	})
}

// A process that hangs in the driver does no work, so the idle limit often stops its job before its time is over.
func TestNoClaimWaitsForAStuckJobThatWasIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		stuck := &visitor{rig: r, user: "stuck", gpus: 3, lasts: time.Minute}
		stuck.want(true, "on an idle machine")
		r.apply(tree.SetUserLimit{User: "stuck", Class: tree.IdleClass, Amount: 3600})
		hold, _ := r.queue.config.View().Tree.HoldOf(stuck.consumer)
		r.apply(tree.GiveIdleNotice{Consumer: stuck.consumer, Revision: hold.Revision})
		r.apply(tree.StopIdle{Consumer: stuck.consumer, Revision: hold.Revision})
		if r.queue.config.View().Tree.IdleReason(stuck.consumer) == "" {
			t.Fatal("the idle limit has not stopped the job")
		}
		ann := &visitor{rig: r, user: "ann", gpus: 4}
		stay(2*time.Minute+stuckCheckInterval+2*time.Second, ann)
		if ann.last.Start != 0 || !ann.last.Planned.IsZero() {
			t.Errorf("got %+v, want no start and no reservation", ann.last)
		}
		(&visitor{rig: r, user: "bob", gpus: 1}).want(true, "beside the stuck job")
	})
}

func TestJobWithANewEndIsNoLongerStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		stuck, ann := &visitor{rig: r, user: "stuck", gpus: 4, lasts: time.Second}, &visitor{rig: r, user: "ann", gpus: 4}
		stuck.want(true, "on an idle machine")
		time.Sleep(2 * time.Minute)
		ann.want(false, "beside the stuck job")
		r.apply(tree.SetHold{Consumer: stuck.consumer, For: time.Hour.Microseconds(), Lease: 30})
		end := clusterNow() + tree.Time(time.Hour.Microseconds())
		stay(4*time.Second, ann)
		if ann.last.Start != end {
			t.Errorf("got the start %v, want %v", ann.last.Start, end)
		}
	})
}
