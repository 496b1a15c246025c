package propose

import (
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/removal"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// checkRemoval returns an error if cmd removes more than the nodes have the memory for.
func (pr *Proposer) checkRemoval(cmd fsm.Command) error {
	cost := removal.Cost(pr.View().Tree, cmd.Txn)
	switch {
	case pr.Memory == nil || removal.IsSmall(cost):
		return nil
	case pr.Leads() == nil: // the result may be in the part of the log that it has not applied
		return errs.New(errs.NoLeader, nil, "this node is not the confirmed leader")
	}
	return pr.Memory.AdmitRemoval(cmd.RequestID, cost, func(id tree.UUID) bool { return pr.View().IsUnusedID(id) })
}

// checkMemory returns errs.MemoryFull if the leader must not propose cmd. A repeated request still gets its result.
func (pr *Proposer) checkMemory(cmd fsm.Command, from *source) error {
	refusal := pr.memoryRefusal(cmd.RequestID)
	if refusal == nil {
		return nil
	}
	if from != nil {
		cmd.Txn.Caller = from.logged.Caller()
	}
	if pr.Memory.Exempt(pr.View().Tree, pr.Now(), cmd.Txn) {
		return nil
	}
	return refusal
}

// checkMemoryBeforeSearch refuses a new question at once if checkMemory would refuse any choice for it. Otherwise its
// caller might wait for hours to be refused.
func (pr *Proposer) checkMemoryBeforeSearch(q *SchedulingRequest) error {
	isSingleLease := q.Choice.Lease != 0 && len(q.Choice.Consumers) == 1
	hasWaited := q.wait != nil && q.wait.Ticket.ID != q.RequestID
	if isSingleLease || hasWaited || q.Choice.Amend != nil { // an amendment may only drop
		return nil
	}
	return pr.memoryRefusal(q.RequestID)
}

// memoryRefusal returns an error if memory is short and the request ID has no result.
func (pr *Proposer) memoryRefusal(id tree.UUID) error {
	if pr.Memory == nil {
		return nil
	}
	refusal := pr.Memory.Refusal()
	switch {
	case refusal == nil:
		return nil
	case pr.Leads() == nil: // the result may be in the part of the log that it has not applied
		return errs.New(errs.NoLeader, nil, "this node is not the confirmed leader")
	case !pr.View().IsUnusedID(id):
		return nil
	}
	return refusal
}
