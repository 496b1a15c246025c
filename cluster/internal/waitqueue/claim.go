package waitqueue

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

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
	// within are the claims of the jobs that the client runs in, which can't end before it has been served.
	within []tree.UUID
}

// NewClaim describes a choice, which must not change afterwards. within are the claims of the jobs that the
// client runs in; the caller must have checked that they are the client's.
func NewClaim(choice *candidates.Choice, within ...tree.UUID) *Claim {
	encoded, err := json.Marshal(struct {
		Request  candidates.Request
		Level    string
		Together bool
		Count    int
	}{choice.Request, choice.Level, choice.Together, len(choice.Consumers)})
	if err != nil {
		panic(err) // the value has only numbers and strings
	}
	c := &Claim{choice: choice, shape: sha256.Sum256(encoded), size: len(encoded) + consumerBytes*len(choice.Consumers), within: within}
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
	a, b := c.below(), o.below()
	if !a.IsZero() && !b.IsZero() && a != b {
		return false
	}
	return slices.ContainsFunc(o.amounts, func(theirs candidates.Resource) bool { return c.wants(theirs.Class) })
}

// sameAs reports whether a round decides alike on two claims.
func (c *Claim) sameAs(o *Claim) bool {
	return c.groupKey() == o.groupKey() && c.choice.For == o.choice.For && c.choice.Lease == o.choice.Lease && c.choice.Terms == o.choice.Terms
}

func (c *Claim) below() tree.UUID { return c.choice.Request.Below }

func (c *Claim) wants(class string) bool {
	return slices.ContainsFunc(c.amounts, func(res candidates.Resource) bool { return res.Class == class })
}

// isOnOneMachine reports whether the claim names its machine, or a part of it.
func (c *Claim) isOnOneMachine(s *tree.State) bool {
	for p, ok := s.Find(tree.ByUUID(c.below())); ok; p, ok = p.Parent() {
		if isMachine(p) {
			return true
		}
	}
	return false
}

// end returns the claim's declared end if it starts at the given time, or never. longest is its user's
// longest duration, or 0.
func (c *Claim) end(at tree.Time, longest int64) tree.Time {
	duration := c.choice.For
	if duration != 0 {
		duration += c.grace()
	}
	if c.choice.Lease != 0 && longest != 0 && (duration == 0 || duration > longest) {
		duration = longest
	}
	if duration == 0 {
		return never
	}
	return at + tree.Time(duration)
}

// Shorten cuts the declared end of a leased choice to its user's longest duration. So a limit that is set
// during a wait shortens the job, and does not end the wait.
func Shorten(c *candidates.Choice, s *tree.State) {
	if c.Lease == 0 || len(c.Consumers) == 0 {
		return
	}
	if longest := s.LongestDuration(c.Consumers[0].User); longest != 0 {
		c.For = min(c.For, longest)
	}
}

// grace returns the claim's grace period in microseconds.
func (c *Claim) grace() int64 { return int64(c.choice.Terms.Grace) * time.Second.Microseconds() }

// search returns a choice that only looks for room for the claim, in a limited number of steps. Any
// candidate will do, and no limit applies.
func (c *Claim) search(steps int) *candidates.Choice {
	choice := candidates.Choice{Request: c.choice.Request, Level: c.choice.Level, Together: c.choice.Together}
	choice.Request.MaxSteps, choice.Request.Prefer = steps, candidates.Any
	for i := range c.choice.Consumers {
		choice.Consumers = append(choice.Consumers, tree.ConsumerClaim{Consumer: c.choice.Consumers[i].Consumer})
	}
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
