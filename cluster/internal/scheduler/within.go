package scheduler

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// IsWithin reports whether the claim is made from within the job of one of the consumers.
func (c *Claim) IsWithin(consumers []tree.UUID) bool {
	return slices.ContainsFunc(c.within, func(id tree.UUID) bool { return slices.Contains(consumers, id) })
}

// Submitter returns the person who has submitted the claim's job to the background. It reports false for any other
// claim, such as one whose person waits at a terminal.
func (c *Claim) Submitter() (person string, submitted bool) { return c.person, c.submitted }
