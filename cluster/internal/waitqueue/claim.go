package waitqueue

import (
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// consumerBytes is the approximate memory of one consumer in a claim.
const consumerBytes = 256

// Claim is what a client waits for. It is immutable.
type Claim struct {
	choice        *candidates.Choice
	project, user string
	// shape is a hash of what the claim requests. Claims with the same shape fit on the same states.
	shape   [sha256.Size]byte
	amounts []candidates.Resource // totals over all consumers, one per class
	size    int                   // approximate memory in bytes
}

// NewClaim describes a choice, which must not change afterwards.
func NewClaim(choice *candidates.Choice) *Claim {
	encoded, err := json.Marshal(struct {
		Request  candidates.Request
		Level    string
		Together bool
		Count    int
	}{choice.Request, choice.Level, choice.Together, len(choice.Consumers)})
	if err != nil {
		panic(err) // the value has only numbers and strings
	}
	c := &Claim{choice: choice, shape: sha256.Sum256(encoded), size: len(encoded) + consumerBytes*len(choice.Consumers)}
	if len(choice.Consumers) > 0 {
		c.project, c.user = choice.Consumers[0].Project, choice.Consumers[0].User
	}
	index := map[string]int{}
	for _, group := range choice.Request.Groups {
		for _, res := range group.Resources {
			i, ok := index[res.Class]
			if !ok {
				i, index[res.Class] = len(c.amounts), len(c.amounts)
				c.amounts = append(c.amounts, candidates.Resource{Class: res.Class})
			}
			c.amounts[i].Amount += res.Amount * int64(len(choice.Consumers))
		}
	}
	return c
}

// competes reports whether two claims may want the same resources.
func (c *Claim) competes(o *Claim) bool {
	a, b := c.choice.Request.Below, o.choice.Request.Below
	if !a.IsZero() && !b.IsZero() && a != b {
		return false
	}
	return slices.ContainsFunc(c.amounts, func(mine candidates.Resource) bool {
		return slices.ContainsFunc(o.amounts, func(theirs candidates.Resource) bool { return mine.Class == theirs.Class })
	})
}

// search returns a copy of the claim's choice whose search is limited to planSteps.
func (c *Claim) search() *candidates.Choice {
	choice := *c.choice
	choice.Request.MaxSteps = planSteps
	return &choice
}

// apply returns s after ops, or s itself if there are none or they are rejected. It is for
// hypothetical states only.
func apply(s *tree.State, at tree.Time, ops ...tree.Op) *tree.State {
	if next, _, err := s.Apply(at, tree.Txn{Ops: ops}, nil); err == nil {
		return next
	}
	return s
}

// isUnder reports whether a limit applies to the claim.
func (c *Claim) isUnder(l *tree.BeyondLimit) bool {
	if l.User != "" {
		return l.User == c.user
	}
	return l.Project == c.project
}
