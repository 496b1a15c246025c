package scheduler

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file is about a claim without a lease that is made from within a job. Like any other claim, it may use what is
// kept for an earlier entry only by backfill, which also limits its extensions. But it can't wait for a stuck entry, which
// waits for the claim's job. So it is rejected instead.
//
// A round does not tell apart the jobs that entries are stuck behind. So the claim is also rejected, although it could wait, if
// the entry is stuck only behind another job in which a claim waits at that moment.

// isBriefInOpenJob reports whether a claim is made within jobs without a declared end, and lasts no longer than
// backfill will come to expect of them; see assumedEnd. Waiting for that would only prolong those jobs.
func (r *Round) isBriefInOpenJob(c *Claim) bool {
	return c.isInJob() && r.endIfStarted(c) <= r.at+hour && !slices.ContainsFunc(c.within, func(id tree.UUID) bool {
		outer, exists := r.base.FindConsumer(id)
		return !exists || r.endOf(r.base, outer) != undeclared
	})
}

// refuseBehindStuckPlan rejects an entry, and returns true, if the entry outlasts its job, and could start only
// after a stuck entry whose reservation is in its way.
func (r *Round) refuseBehindStuckPlan(e *Entry) bool {
	c := e.claim
	if !c.isInJob() || c.isNested() || !r.gapOf(e).isStuck() {
		return false
	}
	if slices.ContainsFunc(r.inForce, func(res *reservation) bool { return !res.stuck && c.competes(res.owner.claim) }) {
		return false // that reservation will go away
	}
	if _, err := r.place(c, r.state); !isNoRoom(err) { // other resources will become free
		return false
	}
	r.handler.Reject(e, outlastsJob(), nil)
	return true
}

// refuseBehindStuckShare rejects an entry, and returns true, if the entry outlasts its job, and the shares of stuck entries and
// the outer jobs leave too little of a limit for it.
func (r *Round) refuseBehindStuckShare(e *Entry) bool {
	c := e.claim
	if !c.isInJob() || c.isNested() || r.isBriefInOpenJob(c) || r.exceedsLimit(c) {
		return false
	}
	isBlocked := slices.ContainsFunc(r.limitPartsOf(c), func(p limitPart) bool {
		stuck := r.shares.stuck[p.key]
		return stuck > 0 && p.amount+stuck+r.outerShares[p.key] > r.limitOf(p.key).Limit
	})
	if isBlocked {
		r.handler.Reject(e, outlastsJob(), nil)
	}
	return isBlocked
}

func outlastsJob() *tree.Error {
	return &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1, Field: "within", Message: "the free resources are reserved for a claim that waits for " +
		"the job in which this claim is made, and this claim would outlast that job. Let it end before the job (within an hour if the job has no end), " +
		"or make it outside the job"}
}
