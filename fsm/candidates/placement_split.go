package candidates

import (
	"slices"
)

// Three constraints span several slots and do not concern amounts: same_subtree
// sets, traits required of a group as a whole, and, for requests that are not
// nested, at most one provider per tree. Each is split into mutually exclusive
// cases that restrict single slots. A case names the first slot that has some
// property, which determines what must hold for all other slots. After that, only
// domains, amounts and isolation remain.

// constraint is one such constraint in one tree.
type constraint struct {
	slots []int32
	// Each of cases names the top target and the first slot assigned to it. It is
	// unused for groupTraits, which has one case per slot.
	cases []topCase
	kind  constraintKind
	// requirement is the trait filter, for groupTraits.
	requirement filter
	// root identifies the tree, for onePerTree.
	root uint32
}

type topCase struct{ first, top int32 }

type constraintKind uint8

const (
	sameSubtree constraintKind = iota
	groupTraits
	onePerTree
)

// constraints lists the constraints of the search space.
func (sp *searchSpace) constraints() []constraint {
	p := sp.plan
	var all []constraint
	for _, choice := range sp.requirements {
		all = append(all, constraint{kind: groupTraits, slots: p.unsuffixed, requirement: choice})
	}
	for _, slots := range p.subtrees {
		all = append(all, constraint{kind: sameSubtree, slots: slots, cases: sp.cases(slots, nil)})
	}
	if !p.request.Nested {
		all = append(all, sp.onePerTreeConstraints()...)
	}
	return all
}

// onePerTreeConstraints returns a constraint for each tree that has several
// targets.
func (sp *searchSpace) onePerTreeConstraints() []constraint {
	p := sp.plan
	if len(sp.targets) < 2 {
		return nil
	}
	counts := make(map[uint32]int)
	for i := range sp.targets {
		counts[sp.targets[i].provider.RootNumber()]++
	}
	var all []constraint
	for i := range sp.targets {
		root := sp.targets[i].provider.RootNumber()
		if counts[root] > 1 {
			counts[root] = 0 // add each tree only once
			inTree := func(targetIdx int32) bool { return sp.targets[targetIdx].provider.RootNumber() == root }
			all = append(all, constraint{kind: onePerTree, slots: p.allSlotIndexes, root: root, cases: sp.cases(p.allSlotIndexes, inTree)})
		}
	}
	return all
}

// cases returns a case for each slot and each of its targets that pass accepts. A
// nil pass accepts all.
func (sp *searchSpace) cases(slots []int32, pass func(targetIdx int32) bool) []topCase {
	var all []topCase
	for i, s := range slots {
		for _, targetIdx := range sp.domains[sp.plan.slots[s].kind] {
			if pass == nil || pass(targetIdx) {
				all = append(all, topCase{int32(i), targetIdx})
			}
		}
	}
	return all
}

// numCases returns the number of cases. onePerTree has an extra case, in which no
// slot uses the tree.
func (c *constraint) numCases() int {
	switch c.kind {
	case groupTraits:
		return len(c.slots)
	case onePerTree:
		return len(c.cases) + 1
	case sameSubtree:
	}
	return len(c.cases)
}

// narrow returns the domains for one case, or false if a domain becomes empty.
// Unchanged domains are shared with the argument.
func (sp *searchSpace) narrow(c *constraint, number int, domains [][]int32) ([][]int32, bool) {
	if c.kind == groupTraits {
		return sp.narrowTraits(c, number, domains)
	}
	if c.kind == onePerTree && number == len(c.cases) { // no slot uses the tree
		return filterDomains(domains, c.slots, func(_ int, targetIdx int32) bool {
			return sp.targets[targetIdx].provider.RootNumber() != c.root
		})
	}
	top, first := c.cases[number].top, int(c.cases[number].first)
	if !slices.Contains(domains[c.slots[first]], top) {
		return nil, false
	}
	return filterDomains(domains, c.slots, func(i int, targetIdx int32) bool {
		switch {
		case i == first:
			return targetIdx == top
		case c.kind == sameSubtree:
			return sp.isInSubtree(top, targetIdx) && (i > first || targetIdx != top)
		case sp.targets[targetIdx].provider.RootNumber() != c.root:
			return true
		}
		return i > first && targetIdx == top
	})
}

func (sp *searchSpace) narrowTraits(c *constraint, first int, domains [][]int32) ([][]int32, bool) {
	return filterDomains(domains, c.slots, func(i int, targetIdx int32) bool {
		switch {
		case i == first:
			return c.requirement.Check(sp.targets[targetIdx].provider)
		case i < first:
			return !c.requirement.Check(sp.targets[targetIdx].provider)
		}
		return true
	})
}

// isInSubtree reports whether a target is top or one of its descendants.
func (sp *searchSpace) isInSubtree(top, targetIdx int32) bool {
	return sp.subtree.contains(sp.targets[top].provider, sp.targets[targetIdx].provider)
}

// filterDomains restricts the domains of the slots to the targets that pass
// accepts; i is the slot's position in slots. It returns false if a domain becomes
// empty.
func filterDomains(domains [][]int32, slots []int32, pass func(i int, nodeIdx int32) bool) ([][]int32, bool) {
	var narrowed [][]int32
	for i, s := range slots {
		domain := domains[s]
		n := 0
		for _, nodeIdx := range domain {
			if pass(i, nodeIdx) {
				n++
			}
		}
		switch n {
		case len(domain):
			continue
		case 0:
			return nil, false
		}
		if narrowed == nil {
			narrowed = slices.Clone(domains)
		}
		kept := make([]int32, 0, n)
		for _, nodeIdx := range domain {
			if pass(i, nodeIdx) {
				kept = append(kept, nodeIdx)
			}
		}
		narrowed[s] = kept
	}
	if narrowed == nil {
		return domains, true
	}
	return narrowed, true
}
