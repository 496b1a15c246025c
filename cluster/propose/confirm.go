package propose

import (
	"context"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/replica"
)

// confirmTerm returns nil once a majority has confirmed that this node still leads in term, which the caller
// must have read before its decision. It must precede each rejection and each Waiting response of the queue.
// These have no log entry, and the client does not repeat the request. So a deposed leader must not send them:
// the new leader may have executed the request, or may accept it.
//
// An error means that the request was not applied, so the client repeats it.
func (pr *Proposer) confirmTerm(ctx context.Context, term *replica.Term) error {
	if pr.ReadIndex == nil {
		return nil
	}
	_, err := pr.ReadIndex(ctx)
	// Leads lags behind Leader, so without the check of self, the index could be from the new leader.
	_, self, _ := pr.Leader()
	leads := self && term != nil && pr.Leads() == term
	switch {
	case leads && err == nil:
		return nil
	case leads && ctx.Err() != nil:
		return errs.New(errs.Deadline, err, "the request ended before the queue of waiting claims could respond")
	}
	return errs.New(errs.NoLeader, err, "this node could not confirm its leadership")
}
