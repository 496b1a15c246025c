package holds

import (
	"time"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// This file decides whether a claim's time is over.

// A job asks about the timed claim that it runs on every second.
const (
	// minJobSilence is how long after its last request a job counts as running. It is short, because the
	// claim outlasts a job that stops at its true end by that much.
	minJobSilence = 5 * time.Second
	// maxJobSilence applies instead once the job has shown that it disagrees with the cluster time, by
	// asking more than twice minJobSilence after the claim seemed over. It covers an election.
	maxJobSilence = time.Minute
)

// timedClaimIsOver reports whether a claim without a lease must end at the cluster time at.
func (t *term) timedClaimIsOver(v *fsm.View, consumer tree.UUID, h tree.Hold, at tree.Time) bool {
	end := max(h.Until, v.GraceUntil(h))
	if end >= at {
		return false
	}
	if h.Until < earliestTime(v, consumer, at) {
		return true
	}
	overdue := time.Duration(at-end) * time.Microsecond
	silence := t.clock.now() - t.asked[consumer] // since the start of the term, if nobody has asked
	return silence >= max(minJobSilence, min(overdue-2*minJobSilence, maxJobSilence))
}

// leasedClaimIsOver reports whether a claim must end at the cluster time at, although its holder renews it.
func leasedClaimIsOver(v *fsm.View, consumer tree.UUID, h tree.Hold, at tree.Time) bool {
	if !v.Tree.Overdue(consumer, h, at) || v.JustResumed(at) {
		return false
	}
	return v.Tree.Overdue(consumer, h, earliestTime(v, consumer, at))
}

// earliestTime returns the earliest time that may be true for a claim when the cluster time is at.
func earliestTime(v *fsm.View, consumer tree.UUID, at tree.Time) tree.Time {
	c, _ := v.Tree.FindConsumer(consumer)
	return at - v.Uncertainty(c)
}
