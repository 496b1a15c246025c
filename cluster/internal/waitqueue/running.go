package waitqueue

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// A job that has lost its claim, and whose record is missing too, makes a new claim for what it uses. No waiting claim
// could use those resources before the job has ended, so nothing is gained by reserving them. But anybody can name
// providers. So the queue needs evidence: the host's agent has reported the job, or a starting job has found its devices
// in use.

// withoutOccupied returns a transaction that makes one leased claim, without the allocations that its job is known to
// occupy: the witnessed GPUs, and the other resources of their machines. It returns any other transaction as it is.
// left is false if no allocation is left.
func (q *Queue) withoutOccupied(s *tree.State, txn tree.Txn) (_ tree.Txn, left bool) {
	claim, ok := newLeasedClaim(s, txn)
	if !ok {
		return txn, true
	}
	devices, machines := q.occupiedBy(s, claim, detailsOf(txn))
	claim.Allocations = slices.DeleteFunc(slices.Clone(claim.Allocations), func(a tree.AllocationOf) bool {
		p, exists := s.Find(a.Provider)
		if !exists {
			return false
		}
		if a.Class == gpu.Class {
			return devices[p.UUID()]
		}
		return machines[p.Machine().UUID()]
	})
	txn.Ops = slices.Clone(txn.Ops)
	txn.Ops[0] = tree.Claim{Consumers: []tree.ConsumerClaim{claim}}
	return txn, len(claim.Allocations) > 0
}

// newLeasedClaim returns the claim of a transaction that does nothing but make a leased claim for a new consumer.
func newLeasedClaim(s *tree.State, txn tree.Txn) (_ tree.ConsumerClaim, leased bool) {
	if len(txn.Ops) == 0 {
		return tree.ConsumerClaim{}, false
	}
	claim, _ := txn.Ops[0].(tree.Claim)
	if len(claim.Consumers) != 1 {
		return tree.ConsumerClaim{}, false
	}
	id := claim.Consumers[0].Consumer
	for _, op := range txn.Ops[1:] {
		switch op := op.(type) {
		case tree.SetHold:
			if op.Consumer != id {
				return tree.ConsumerClaim{}, false
			}
			leased = op.Lease != 0
		case tree.SetName, tree.SetDetails:
		default:
			return tree.ConsumerClaim{}, false
		}
	}
	_, exists := s.FindConsumer(id)
	return claim.Consumers[0], leased && !exists
}

// detailsOf returns what a transaction says about the process that makes its claim.
func detailsOf(txn tree.Txn) tree.Details {
	for _, op := range txn.Ops {
		if set, ok := op.(tree.SetDetails); ok {
			return set.Details
		}
	}
	return tree.Details{}
}

// occupiedBy returns the devices and the machines on which a claim's job has been seen.
func (q *Queue) occupiedBy(s *tree.State, claim tree.ConsumerClaim, details tree.Details) (devices, machines map[tree.UUID]bool) {
	devices, machines = map[tree.UUID]bool{}, map[tree.UUID]bool{}
	for host, uses := range s.Unclaimed() {
		for _, use := range uses {
			// After a restore, the report may name no consumer, because the state may have no record of the job.
			sameProcess := use.PID != 0 && use.PID == details.PID
			sameLogin := use.Consumer.IsZero() && use.User != "" && use.User == details.Login // a container has other PIDs
			isClaimant := use.Consumer == claim.Consumer || sameProcess || sameLogin
			if !use.Job || !isClaimant {
				continue
			}
			machines[host.Machine().UUID()] = true
			for _, id := range use.Providers {
				devices[id] = true
			}
		}
	}
	for _, a := range claim.Allocations {
		if p, ok := s.Find(a.Provider); ok && q.refusals.withheld[p.UUID()] != nil {
			devices[p.UUID()] = true
			machines[p.Machine().UUID()] = true
		}
	}
	return devices, machines
}
