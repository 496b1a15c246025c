package scheduler

import (
	"cmp"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// ImmediateRejection returns a round's rejection of a choice that exceeds a limit by itself, or would not fit even on idle
// machines. It returns nil if a round would let the choice wait. It is for stores that have no queue.
func ImmediateRejection(s *tree.State, at tree.Time, choice *candidates.Choice) *tree.Error {
	r, c := &Round{base: s}, NewClaim(choice)
	switch limit := cmp.Or(r.aboveDuration(c), r.aboveLimit(c)); {
	case limit != nil && !r.isAcceptedJob(c):
		return limit
	case limit == nil && !feasible(s, at, c):
		return neverFitsError()
	}
	return nil
}

func neverFitsError() *tree.Error {
	return &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1, Message: "the claim would not fit even on idle machines"}
}
