package propose

import (
	"cmp"
	"context"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/waitqueue"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// A job in the foreground has no record until it ends, so the state machine does not know whose its ID is. Until then
// the leader keeps the ID for the job: no other restricted caller may use it for a record, or for the claim of a job.

// checkJobIDs returns errs.Forbidden if an operation uses the ID of another user's job that has no record. wait is nil
// unless the request goes through the queue.
func (pr *Proposer) checkJobIDs(ctx context.Context, from *source, wait *waitParams, ops ...tree.Op) error {
	term, queue := pr.Leads(), pr.queue.Load()
	if !from.restricted() || queue == nil {
		return nil
	}
	// While waiting jobs return to a new leader, another user could come first, and the owner's claim would be refused.
	ids := jobIDsOf(ops, queue.Rebuilt() == nil)
	s := pr.View().Tree
	for id := range ids {
		_, recorded := s.Job(id)
		if user, claimed := firstClaimant(s, id); recorded || (claimed && user == from.user()) {
			delete(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var ticket waitqueue.Ticket
	if wait != nil {
		ticket = wait.Ticket
	}
	waiting, err := queue.JobUsers(ctx, ids, from.user(), ticket)
	if err != nil {
		return err
	}
	s = pr.View().Tree // after the queue, so that a job that starts meanwhile is found
	for id := range ids {
		owners := waiting[id]
		if user, claimed := firstClaimant(s, id); claimed {
			owners = []string{user}
		}
		if len(owners) == 0 || slices.Contains(owners, from.user()) {
			continue
		}
		if err := pr.confirmTerm(ctx, term); err != nil {
			return err
		}
		return errs.New(errs.Forbidden, nil, "the ID %s belongs to a job of another user; use a new ID", id)
	}
	return nil
}

// jobIDsOf returns the IDs of the jobs for which ops may add a record, and with withClaims also a claim. It returns nil
// if there are none.
func jobIDsOf(ops []tree.Op, withClaims bool) (ids map[tree.JobID]bool) {
	add := func(id tree.JobID) {
		if ids == nil {
			ids = map[tree.JobID]bool{}
		}
		ids[id] = true
	}
	for _, op := range ops {
		switch op := op.(type) {
		case tree.SubmitJob:
			add(op.Job.ID)
		case tree.StartJob:
			add(op.Job.ID)
		case tree.EndJob:
			add(op.Job.ID)
		case tree.Claim:
			for _, c := range op.Consumers {
				if withClaims && jobid.KindOf(c.Consumer) != jobid.NotJob {
					add(tree.JobOf(c.Consumer))
				}
			}
		}
	}
	return ids
}

// firstClaimant returns the user of the oldest claim of a job with the ID. An expired claim counts, because its job may still run.
func firstClaimant(s *tree.State, id tree.JobID) (user string, claimed bool) {
	claims := slices.DeleteFunc(s.Claimants(id), func(c tree.Claimant) bool { return c.User == "" || jobid.KindOf(c.Consumer) == jobid.NotJob })
	if len(claims) == 0 {
		return "", false
	}
	return slices.MinFunc(claims, func(a, b tree.Claimant) int { return cmp.Compare(a.Started, b.Started) }).User, true
}
