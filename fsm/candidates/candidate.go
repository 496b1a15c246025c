package candidates

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Candidate is one way to satisfy a request. It shares no memory with the search
// that found it.
type Candidate struct {
	// Allocations lists each provider and class once, with the amounts of all
	// groups summed. It is ordered by the providers' creation, then as in the
	// request.
	Allocations []Allocation
	// Mappings lists the groups in request order, each with its providers in order
	// of creation.
	Mappings []Mapping
	// Remarks are set only under machine rules, and are nil if there are none.
	Remarks *Remarks

	mappingBuf []tree.Provider // backing array of the Mappings' providers
}

// Allocation is the amount of one class that a candidate takes from one provider.
type Allocation struct {
	Provider tree.Provider
	Class    string
	Amount   int64
}

// Mapping lists the providers that satisfy a group.
type Mapping struct {
	Suffix    string
	Providers []tree.Provider
}

// buildCandidate converts an assignment of slots to targets into a candidate,
// reusing c's memory.
func (sp *searchSpace) buildCandidate(c *Candidate, assigned []int32) {
	p := sp.plan
	c.Allocations = slices.Grow(c.Allocations[:0], p.numNeeds)
	for _, targetIdx := range sp.groupByTarget(assigned) {
		from := len(c.Allocations)
		for s := sp.head[targetIdx]; s >= 0; s = sp.next[s] {
			for _, n := range p.slots[s].needs {
				c.add(from, Allocation{sp.targets[targetIdx].provider, p.classes[n.class].name, n.amount})
			}
		}
	}
	c.Mappings = slices.Grow(c.Mappings[:0], len(p.groups))[:len(p.groups)]
	c.mappingBuf = slices.Grow(c.mappingBuf[:0], len(p.slots))[:len(p.slots)]
	for i := 0; i < len(p.slots); { // the slots of a group are adjacent
		group, from := p.slots[i].group, i
		for ; i < len(p.slots) && p.slots[i].group == group; i++ {
			c.mappingBuf[i] = sp.targets[assigned[i]].provider
		}
		providers := c.mappingBuf[from:i:i]
		if len(providers) > 1 {
			slices.SortFunc(providers, func(a, b tree.Provider) int { return cmp.Compare(a.Number(), b.Number()) })
			providers = slices.Compact(providers)
		}
		c.Mappings[group] = Mapping{p.groups[group].suffix, providers}
	}
}

// groupByTarget builds a linked list of the slots at each target, in slot order, in
// head and next. It returns all targets in order of creation.
func (sp *searchSpace) groupByTarget(assigned []int32) []int32 {
	n := len(sp.targets)
	if len(sp.sorted) != n {
		sp.sorted = sp.sorted[:0]
		for targetIdx := range sp.targets {
			sp.sorted = append(sp.sorted, int32(targetIdx))
		}
		slices.SortFunc(sp.sorted, func(a, b int32) int {
			return cmp.Compare(sp.targets[a].provider.Number(), sp.targets[b].provider.Number())
		})
		sp.head = slices.Grow(sp.head[:0], n)[:n]
	}
	for targetIdx := range sp.head {
		sp.head[targetIdx] = -1
	}
	sp.next = slices.Grow(sp.next[:0], len(assigned))[:len(assigned)]
	for s := len(assigned) - 1; s >= 0; s-- {
		targetIdx := assigned[s]
		sp.next[s], sp.head[targetIdx] = sp.head[targetIdx], int32(s) //nolint:gosec // few slots
	}
	return sp.sorted
}

// add merges a into an allocation of the same class at index from or later, or
// appends it.
func (c *Candidate) add(from int, a Allocation) {
	for i := from; i < len(c.Allocations); i++ {
		if c.Allocations[i].Class == a.Class {
			c.Allocations[i].Amount += a.Amount
			return
		}
	}
	c.Allocations = append(c.Allocations, a)
}

// Summary collects the providers to include in a summary of candidates. If Nested
// is set, these are all providers of every tree that is allocated from; otherwise
// only the providers allocated from. The zero value is empty and not nested.
type Summary struct {
	Nested bool

	seen map[uint32]struct{}
	last uint32
	all  []tree.Provider
}

// Add adds the providers of a candidate.
func (s *Summary) Add(c *Candidate) {
	if s.seen == nil {
		s.seen = make(map[uint32]struct{})
	}
	for i := range c.Allocations {
		p := c.Allocations[i].Provider
		number := p.Number()
		if s.Nested {
			number = p.RootNumber()
		}
		if number == s.last {
			continue
		}
		s.last = number
		if _, ok := s.seen[number]; ok {
			continue
		}
		s.seen[number] = struct{}{}
		if s.Nested {
			s.all = p.Root().AppendSubtree(s.all)
		} else {
			s.all = append(s.all, p)
		}
	}
}

// Providers returns each provider added so far once, in candidate order, with trees
// listed from the root down. The Summary owns the slice.
func (s *Summary) Providers() []tree.Provider { return s.all }
