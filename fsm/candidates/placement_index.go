package candidates

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// A constraint has about one case for each target. This file makes the cost of a case
// depend on the targets that remain in it, rather than on all of them.

// minIndexed is the number of targets from which that pays.
const minIndexed = 48

// span is the numbers from from up to, but not including, to.
type span struct{ from, to int32 }

func (s span) contains(n int32) bool { return s.from <= n && n < s.to }

// targetIndex finds the targets of a domain that are in a subtree.
type targetIndex struct {
	// subtrees numbers the targets and their ancestors in preorder, and has the numbers
	// in each one's subtree. The first is its own.
	subtrees map[tree.Provider]span
	byKind   [][]indexEntry // sorted by preorder
}

// indexEntry is a target's number in preorder, and its position in a domain.
type indexEntry struct{ preorder, position int32 }

func newTargetIndex(sp *searchSpace) *targetIndex {
	x := &targetIndex{subtrees: make(map[tree.Provider]span, len(sp.targets)), byKind: make([][]indexEntry, len(sp.domains))}
	children := map[tree.Provider][]tree.Provider{} // roots are the children of the zero Provider
	for i := range sp.targets {
		for p := sp.targets[i].provider; p.Exists(); {
			if _, seen := x.subtrees[p]; seen {
				break
			}
			var parent tree.Provider
			if !p.IsRoot() {
				parent, _ = p.Parent()
			}
			x.subtrees[p] = span{}
			children[parent] = append(children[parent], p)
			p = parent
		}
	}
	var number func(p tree.Provider, from int32) int32
	number = func(p tree.Provider, from int32) int32 {
		to := from + 1
		for _, child := range children[p] {
			to = number(child, to)
		}
		x.subtrees[p] = span{from, to}
		return to
	}
	number(tree.Provider{}, 0)
	for k, domain := range sp.domains {
		for i, targetIdx := range domain {
			x.byKind[k] = append(x.byKind[k], indexEntry{x.subtrees[sp.targets[targetIdx].provider].from, int32(i)})
		}
		slices.SortFunc(x.byKind[k], compareEntries)
	}
	return x
}

func compareEntries(a, b indexEntry) int { return cmp.Compare(a.preorder, b.preorder) }

// targetsIn returns the targets of a kind's domain that are in any of the spans, in the domain's order.
func (x *targetIndex) targetsIn(kind int32, domain []int32, spans []span) (found []int32) {
	for _, s := range spans {
		from, _ := slices.BinarySearchFunc(x.byKind[kind], indexEntry{preorder: s.from}, compareEntries)
		to, _ := slices.BinarySearchFunc(x.byKind[kind], indexEntry{preorder: s.to}, compareEntries)
		for _, e := range x.byKind[kind][from:to] {
			found = append(found, e.position)
		}
	}
	slices.Sort(found)
	for i, position := range found {
		found[i] = domain[position]
	}
	return found
}

// preselect removes from large domains most of the targets that narrow would, without
// visiting them. It returns false if a domain becomes empty.
func (sp *searchSpace) preselect(c *constraint, number int, domains [][]int32) ([][]int32, bool) {
	if number >= len(c.cases) || len(sp.targets) < minIndexed {
		return domains, true
	}
	domains = slices.Clone(domains)
	for i, s := range c.slots {
		kind := sp.plan.slots[s].kind
		if len(domains[s]) < minIndexed || len(domains[s]) < len(sp.domains[kind]) {
			continue // the index has only whole domains
		}
		if sp.index == nil {
			sp.index = newTargetIndex(sp)
		}
		top := sp.targets[c.cases[number].top].provider
		subtree := sp.index.subtrees[top]
		spans := []span{{subtree.from, subtree.from + 1}} // only the top
		switch {
		case i == int(c.cases[number].first):
		case c.kind == sameSubtree:
			spans[0] = subtree
		default: // other trees too
			own, all := sp.index.subtrees[top.Root()], sp.index.subtrees[tree.Provider{}]
			spans = append(spans, span{all.from, own.from}, span{own.to, all.to})
		}
		domains[s] = sp.index.targetsIn(kind, domains[s], spans)
		if len(domains[s]) == 0 {
			return nil, false
		}
	}
	return domains, true
}

// withoutUnusedTargets returns the same problem in a space that has only the targets of its
// domains, and their indexes in b. It returns nil unless that space is much smaller.
func (b *problem) withoutUnusedTargets() (*problem, []int32) {
	size := 0
	for _, domain := range b.domains {
		size += len(domain)
	}
	if len(b.space.targets) < max(minIndexed, 4*size) {
		return nil, nil
	}
	used := slices.Concat(b.domains...)
	slices.Sort(used)
	used = slices.Compact(used)
	part := &problem{space: &searchSpace{plan: b.space.plan, targets: make([]target, len(used))}, work: b.work}
	for i, targetIdx := range used {
		part.space.targets[i] = b.space.targets[targetIdx]
	}
	for _, domain := range b.domains {
		renumbered := make([]int32, len(domain))
		for i, targetIdx := range domain {
			renumbered[i] = indexOf(used, targetIdx)
		}
		part.domains = append(part.domains, renumbered)
	}
	return part, used
}

// partSolver adapts the solver of a result of withoutUnusedTargets to the original problem.
type partSolver struct {
	solver
	targets []int32
}

func (p partSolver) decide(position int, targetIdx int32) bool {
	return p.solver.decide(position, indexOf(p.targets, targetIdx))
}

// indexOf returns the index of the first element of a sorted list that is at least n.
func indexOf(sorted []int32, n int32) int32 {
	i, _ := slices.BinarySearch(sorted, n)
	return int32(i) //nolint:gosec // provider numbers have 32 bits
}
