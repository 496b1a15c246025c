package scheduler

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	gpuinfo "github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
)

// consumerBytes is the approximate memory of one consumer in a claim.
const consumerBytes = 256

// Shape is a hash of what a claim requests. Claims with the same shape fit on the same states.
type Shape [sha256.Size]byte

// Claim is what a client waits for. It is immutable.
type Claim struct {
	choice        *candidates.Choice
	project, user string
	shape         Shape
	amounts       []candidates.Resource // totals over all consumers, one per class
	classes       []string              // those of amounts, in the same order
	limitParts    []limitPart           // what the amounts count towards limits, with the user's limits first
	gpus          int64                 // the total of GPUs
	size          int                   // approximate memory in bytes
	// within are the claims of the jobs that the client runs in, which can't end before it has been served.
	within []tree.UUID
	// nesting identifies within.
	nesting digest
	// person is the user, or else the login name. submitted is set for a background job, for which nobody waits at a terminal.
	person    string
	submitted bool

	// unsampled makes surveys for the claim read whole pools.
	unsampled bool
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
		c.person = cmp.Or(c.user, choice.Details.Login)
		c.submitted = jobid.KindOf(choice.Consumers[0].Consumer) == jobid.Submitted
	}
	for _, id := range within {
		c.nesting.addUUID(id)
	}
	index := map[string]int{}
	for _, group := range choice.Request.Groups {
		for _, res := range group.Resources {
			i, ok := index[res.Class]
			if !ok {
				i, index[res.Class] = len(c.amounts), len(c.amounts)
				c.amounts = append(c.amounts, candidates.Resource{Class: res.Class})
				c.classes = append(c.classes, res.Class)
			}
			c.amounts[i].Amount += res.Amount * int64(len(choice.Consumers))
		}
	}
	totals := make([]tree.AllocationOf, len(c.amounts))
	for i, res := range c.amounts {
		totals[i] = tree.AllocationOf{Class: res.Class, Amount: res.Amount}
	}
	c.limitParts = partsOf(c.project, c.user, totals)
	if i, ok := index[gpuinfo.Class]; ok {
		c.gpus = c.amounts[i].Amount
	}
	return c
}

// Choice returns the choice that the claim describes. The caller must not modify it.
func (c *Claim) Choice() *candidates.Choice { return c.choice }

// Project returns the project of the claim's consumers.
func (c *Claim) Project() string { return c.project }

// User returns the user of the claim's consumers.
func (c *Claim) User() string { return c.user }

// Amounts returns the totals of all consumers, one per class. The caller must not modify them.
func (c *Claim) Amounts() []candidates.Resource { return c.amounts }

// GPUs returns the total of GPUs.
func (c *Claim) GPUs() int64 { return c.gpus }

type groupKey struct {
	shape                 Shape
	project, user, person string
	nesting               digest
	submitted, nested     bool
}

func (c *Claim) groupKey() groupKey {
	return groupKey{c.shape, c.project, c.user, c.person, c.nesting, c.submitted, c.isNested()}
}

// competes reports whether two claims may want the same resources.
func (c *Claim) competes(o *Claim) bool {
	a, b := c.Below(), o.Below()
	if !a.IsZero() && !b.IsZero() && a != b {
		return false
	}
	return c.sharesClassWith(o)
}

func (c *Claim) sharesClassWith(o *Claim) bool {
	return slices.ContainsFunc(o.classes, c.wants)
}

// bySubtree holds groups by their claims' Below.
type bySubtree[G any] map[tree.UUID][]G

// rivals returns the groups that may compete with a claim, without those that are limited to other subtrees.
func (m bySubtree[G]) rivals(c *Claim) []G {
	if c.Below().IsZero() {
		return slices.Concat(slices.Collect(maps.Values(m))...)
	}
	return slices.Concat(m[tree.UUID{}], m[c.Below()])
}

// SameAs reports whether a round decides alike on two claims.
func (c *Claim) SameAs(o *Claim) bool {
	return c.groupKey() == o.groupKey() && c.choice.For == o.choice.For && c.choice.Lease == o.choice.Lease && c.choice.Terms == o.choice.Terms
}

// Below returns the provider to whose subtree the claim is limited, or zero.
func (c *Claim) Below() tree.UUID { return c.choice.Request.Below }

// MayUse reports whether the claim may use a provider. The provider must have a requested class, must be in the subtree
// to which the claim is limited, and must not be avoided.
func (c *Claim) MayUse(p tree.Provider) bool {
	return c.wantsClassOf(p) && !c.avoids(p) && (c.Below().IsZero() || slices.Contains(pathOf(p), c.Below()))
}

// avoids reports whether the claim stays away from a provider, or from one of the provider's ancestors.
func (c *Claim) avoids(p tree.Provider) bool {
	return slices.ContainsFunc(pathOf(p), func(id tree.UUID) bool { return slices.Contains(c.choice.Request.Avoid, id) })
}

func (c *Claim) wantsClassOf(p tree.Provider) bool {
	return slices.ContainsFunc(c.classes, p.HasClass)
}

// isInJob reports whether the claim is made from within a job.
func (c *Claim) isInJob() bool { return len(c.within) > 0 }

// isNested reports whether the claim is made from within a job, and ends with that job. A claim without a lease outlives
// the process that has made it.
func (c *Claim) isNested() bool { return c.isInJob() && c.choice.Lease != 0 }

func (c *Claim) wants(class string) bool {
	return slices.Contains(c.classes, class)
}

// isOnOneMachine reports whether the claim names its machine, or a part of it.
func (c *Claim) isOnOneMachine(s *tree.State) bool {
	for p, ok := s.Find(tree.ByUUID(c.Below())); ok; p, ok = p.Parent() {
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

// grace returns the claim's grace period in microseconds.
func (c *Claim) grace() int64 { return int64(c.choice.Terms.Grace) * int64(second) }

// search returns a choice that only looks for room for the claim, in a limited number of steps. Any
// candidate will do, and no limit applies. It is the same for all claims of a shape.
func (c *Claim) search(steps int) *candidates.Choice {
	choice := candidates.Choice{Request: c.choice.Request, Level: c.choice.Level, Together: c.choice.Together}
	choice.Request.MaxSteps, choice.Request.Prefer = steps, candidates.Any
	for i := range c.choice.Consumers {
		id := tree.UUID(c.shape[:len(tree.UUID{})])
		binary.BigEndian.PutUint16(id[:], uint16(i))
		choice.Consumers = append(choice.Consumers, tree.ConsumerClaim{Consumer: id})
	}
	return &choice
}

// apply returns s after ops, or s itself if there are none or they are rejected. It is for
// hypothetical states only.
func apply(s *tree.State, at tree.Time, ops ...tree.Op) *tree.State {
	if next, rejected := outcomeOf(s, at, tree.Txn{Ops: ops}); rejected == nil {
		return next
	}
	return s
}

// claimOps returns the operations that repeat a claim which was made in s.
func claimOps(c *Claim, s *tree.State) []tree.Op {
	claim := tree.Claim{Consumers: slices.Clone(c.choice.Consumers)}
	for i := range claim.Consumers {
		consumer, ok := s.FindConsumer(claim.Consumers[i].Consumer)
		if !ok {
			return nil
		}
		claim.Consumers[i].Allocations = AllocationsOf(consumer)
	}
	return c.choiceOn(s).Ops(claim, 0)
}

// choiceOn returns the choice, without names, with which the claim is made in a hypothetical state.
func (c *Claim) choiceOn(s *tree.State) *candidates.Choice {
	choice := *c.choice
	choice.Names = nil
	Shorten(&choice, s)
	return &choice
}

// AllocationsOf returns the allocations of a consumer, with their providers by UUID.
func AllocationsOf(c tree.Consumer) (all []tree.AllocationOf) {
	for _, a := range c.Allocations() {
		all = append(all, tree.AllocationOf{Provider: tree.ByUUID(a.Provider.UUID()), Class: a.Class, Amount: a.Amount})
	}
	return all
}
