package waitqueue

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// admits reports whether the queue lets a user make a leased claim for a consumer on some GPUs.
func (r *rig) admits(consumer tree.UUID, gpus ...tree.UUID) bool {
	r.t.Helper()
	return r.admitsProcess(consumer, tree.Details{}, gpus...)
}

// admitsProcess is like admits for a claim with details.
func (r *rig) admitsProcess(consumer tree.UUID, details tree.Details, gpus ...tree.UUID) bool {
	r.t.Helper()
	claim := tree.ConsumerClaim{Consumer: consumer, Project: "lab", User: "cyd"}
	for _, id := range gpus {
		claim.Allocations = append(claim.Allocations, tree.AllocationOf{Provider: tree.ByUUID(id), Class: "PGPU", Amount: 1})
	}
	txn := tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{claim}}, tree.SetHold{Consumer: consumer, Lease: 30}, tree.SetDetails{Consumer: consumer, Details: details}}}
	rejected, err := r.queue.Admit(r.t.Context(), txn, false)
	if err != nil {
		r.t.Fatal(err)
	}
	return rejected == nil
}

func TestReportedJobGetsItsClaimBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		holder.release()
		job := tree.UUID{7}
		if ann.admits(job, gpuUUID(0)) {
			t.Error("a job that nobody has seen may take a reserved GPU")
		}
		ann.apply(tree.SetUnclaimed{Host: tree.ByName("host"), Uses: []tree.UnclaimedUse{{Job: true, Consumer: job, PID: 1, Providers: []tree.UUID{gpuUUID(0)}}}})
		if !ann.admits(job, gpuUUID(0)) {
			t.Error("a reported job may not claim its GPU")
		}
		if ann.admits(job, gpuUUID(0), gpuUUID(1)) || ann.admits(tree.UUID{8}, gpuUUID(0)) {
			t.Error("the report lets a claim take another GPU, or another claim take that one")
		}
	})
}

func TestJobGetsItsClaimBackAfterAnotherJobFindsItsGPUInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, bob := line(t, 4, 4)
		holder.release()
		ann.want(true, "after the release")
		device := ann.refuse()
		stay(time.Second, ann, bob)
		if !ann.admits(tree.UUID{7}, device) {
			t.Error("a job may not claim the GPU that a starting job has found in use")
		}
		if ann.admits(tree.UUID{7}, device, gpuUUID(3)) {
			t.Error("it may take another reserved GPU too")
		}
	})
}

// A backup that is older than the job has no record by which the agent's report could name its consumer.
func TestJobMissingFromBackupGetsItsClaimBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		holder.release()
		ann.apply(tree.SetUnclaimed{Host: tree.ByName("host"), Uses: []tree.UnclaimedUse{{Job: true, PID: 1, User: "cyd", Providers: []tree.UUID{gpuUUID(0)}}}})
		for _, test := range []struct {
			details tree.Details
			gpu     tree.UUID
			want    bool
		}{
			{tree.Details{PID: 1}, gpuUUID(0), true},
			{tree.Details{PID: 2, Login: "cyd"}, gpuUUID(0), true},
			{tree.Details{PID: 2, Login: "dan"}, gpuUUID(0), false},
			{tree.Details{PID: 1, Login: "cyd"}, gpuUUID(1), false},
		} {
			if got := ann.admitsProcess(tree.UUID{7}, test.details, test.gpu); got != test.want {
				t.Errorf("%+v on %v: got admitted: %t, want %t", test.details, test.gpu, got, test.want)
			}
		}
	})
}

// What a reported job occupies skips the queue, so nothing else may be in its transaction.
func TestOnlyOccupiedAllocationsSkipTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		holder, ann, _ := line(t, 4, 4)
		job, host := tree.UUID{7}, tree.ByName("host")
		ann.apply(tree.CreateProvider{UUID: tree.UUID{3}, Name: "other"}, tree.SetUnclaimed{Host: host, Uses: []tree.UnclaimedUse{
			{PID: 1, Providers: []tree.UUID{gpuUUID(2)}},
			{Job: true, Consumer: tree.UUID{8}, PID: 2, User: "cyd", Providers: []tree.UUID{gpuUUID(2)}},
			{Job: true, Providers: []tree.UUID{gpuUUID(2)}},
			{Job: true, Consumer: job, PID: 1, Providers: []tree.UUID{gpuUUID(0), gpuUUID(1)}},
		}})
		own := tree.ConsumerClaim{Consumer: job, Allocations: []tree.AllocationOf{
			{Provider: host, Class: "VCPU"}, {Provider: tree.ByName("other"), Class: "VCPU"},
			{Provider: tree.ByName("gpu0"), Class: "PGPU"}, {Provider: tree.ByName("gpu1"), Class: "PGPU"}, {Provider: tree.ByName("gpu2"), Class: "PGPU"},
		}}
		claim, lease := tree.Claim{Consumers: []tree.ConsumerClaim{own}}, tree.SetHold{Consumer: job, Lease: 30}
		process := tree.SetDetails{Consumer: job, PID: 1, Login: "cyd"}
		existing := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: holder.consumer, Allocations: own.Allocations}}}
		for name, c := range map[string]struct {
			ops  []tree.Op
			left int
		}{
			"a new lease":        {[]tree.Op{claim, lease}, 2},
			"a name and details": {[]tree.Op{claim, lease, tree.SetName{}, process}, 2},
			"no hold":            {[]tree.Op{claim}, 5},
			"a timed claim":      {[]tree.Op{claim, tree.SetHold{Consumer: job, For: 1e6}}, 5},
			"a removed lease":    {[]tree.Op{claim, lease, tree.SetHold{Consumer: job}}, 5},
			"another's lease":    {[]tree.Op{claim, tree.SetHold{Consumer: tree.UUID{8}, Lease: 30}}, 5},
			"a second claim":     {[]tree.Op{claim, lease, claim}, 5},
			"a second consumer":  {[]tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{own, {}}}, lease}, 5},
			"an existing claim":  {[]tree.Op{existing, tree.SetHold{Consumer: holder.consumer, Lease: 30}, process}, 5},
		} {
			numAllocations := func(ops []tree.Op) int {
				first, _ := ops[0].(tree.Claim)
				return len(first.Consumers[0].Allocations)
			}
			var txn tree.Txn
			if err := ann.queue.do(t.Context(), func() { txn, _ = ann.queue.withoutOccupied(ann.view.Load().Tree, tree.Txn{Ops: c.ops}) }); err != nil {
				t.Fatal(err)
			}
			if got, original := numAllocations(txn.Ops), numAllocations(c.ops); got != c.left || original != 5 {
				t.Errorf("%s: got %d allocations to check and %d in the original, want %d and 5", name, got, original, c.left)
			}
		}
	})
}
