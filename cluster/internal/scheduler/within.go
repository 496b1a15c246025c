package scheduler

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// IsWithin reports whether the claim is made from within the job of one of the consumers.
func (c *Claim) IsWithin(consumers []tree.UUID) bool {
	return slices.ContainsFunc(c.within, func(id tree.UUID) bool { return slices.Contains(consumers, id) })
}
