package scheduler

import (
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// RejectsAtOnce reports whether a round would reject a choice that does not fit now, instead of letting it wait: the
// choice exceeds a limit by itself, or would not fit even on idle machines. It is for stores that have no queue.
func RejectsAtOnce(s *tree.State, at tree.Time, choice *candidates.Choice) bool {
	r, c := &Round{base: s}, NewClaim(choice)
	if r.aboveDuration(c) != nil || r.aboveLimit(c) != nil {
		return !r.isAcceptedJob(c)
	}
	return !feasible(s, at, c)
}
