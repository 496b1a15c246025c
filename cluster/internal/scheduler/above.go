package scheduler

import (
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// This file handles the entries that exceed a limit all by themselves, so that only a higher limit can help them.

// aboveLimit returns the rejection of a claim that requests more of a class than a limit allows, or nil.
func (r *Round) aboveLimit(c *Claim) *tree.Error {
	for _, p := range r.limitPartsOf(c) {
		if rejected := beyond(r.base, p.key, p.amount); rejected != nil && p.amount > rejected.Limit.Limit {
			return rejected
		}
	}
	return nil
}

// aboveDuration returns the rejection of a claim that needs more time than its user's longest duration, or nil.
func (r *Round) aboveDuration(c *Claim) *tree.Error {
	if MayShorten(c.choice) {
		return nil
	}
	return r.base.CheckDurationLimit(c.user, c.choice.For)
}

// passOver rejects entries of one group that exceed a limit by themselves, except the accepted jobs. Accepted jobs wait
// for a higher limit, because nobody is there to submit them again. They reserve nothing.
func (r *Round) passOver(entries []*Entry, rejected *tree.Error) {
	for _, e := range entries {
		switch {
		case e.Skip:
		case r.isAcceptedJob(e.claim):
			e.group.why = explainAbove(rejected)
		default:
			r.handler.Reject(e, rejected, nil)
		}
	}
}

// rejectTooLong rejects the entries that exceed their user's longest duration. It is called for the entries behind the
// first one of a blocked group, so that their owners learn of the rejection before their turn.
func (r *Round) rejectTooLong(entries []*Entry) {
	if len(entries) == 0 || entries[0].claim.submitted || r.base.LongestDuration(entries[0].claim.user) == 0 {
		return
	}
	for _, e := range entries {
		if rejected := r.aboveDuration(e.claim); rejected != nil && !e.Skip {
			r.handler.Reject(e, rejected, nil)
		}
	}
}

// isAcceptedJob reports whether a claim is that of a submitted job with a waiting record. A job gets its record only
// after the queue has accepted its request, so a new job that exceeds a limit is still rejected.
func (r *Round) isAcceptedJob(c *Claim) bool {
	if !c.submitted {
		return false
	}
	record, exists := r.base.Job(tree.JobOf(c.choice.Consumers[0].Consumer))
	return exists && record.State == tree.JobWaiting && record.User == c.user
}

func explainAbove(rejected *tree.Error) Explanation {
	return Explanation{Cause: ForLimit, Limit: rejected.Limit, AboveLimit: true}
}

// MayShorten reports whether a choice that asks for more than its user's longest duration may start with less time. A
// program's leased claim may. A job of "treenode run" or "treenode submit" would be stopped before its work is done, so
// it gets all its time or does not start.
func MayShorten(c *candidates.Choice) bool {
	if c.Lease == 0 || len(c.Consumers) == 0 {
		return false
	}
	return !jobid.KindOf(c.Consumers[0].Consumer).IsMarked()
}

// Shorten cuts the declared end of a choice to its user's longest duration, if MayShorten allows that.
func Shorten(c *candidates.Choice, s *tree.State) {
	if !MayShorten(c) {
		return
	}
	if longest := s.LongestDuration(c.Consumers[0].User); longest != 0 {
		c.For = min(c.For, longest)
	}
}
