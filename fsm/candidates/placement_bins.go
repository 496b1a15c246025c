package candidates

import (
	"cmp"
	"slices"
)

// problem is what remains of a search space after its constraints are split into
// cases: assign each slot a target from its domain, so that the amounts fit and
// isolated slots get different targets.
type problem struct {
	space   *searchSpace
	domains [][]int32 // by slot
	work    *stepBudget
}

// isUnconstrained reports whether every assignment of slots to their domains is
// valid.
func (b *problem) isUnconstrained() bool {
	sp, p := b.space, b.space.plan
	width := len(p.classes) + 1 // the last column counts isolated slots
	sp.sums = slices.Grow(sp.sums[:0], len(sp.targets)*width)[:len(sp.targets)*width]
	clear(sp.sums)
	for s, domain := range b.domains {
		slot := &p.slots[s]
		for _, targetIdx := range domain {
			sums := sp.sums[int(targetIdx)*width : int(targetIdx+1)*width]
			for _, n := range slot.needs {
				sums[n.class] += n.amount
				if sums[n.class] > sp.targets[targetIdx].free[n.class] {
					return false
				}
			}
			if slot.isolated {
				sums[width-1]++
				if sums[width-1] > 1 {
					return false
				}
			}
		}
	}
	return true
}

// bin is a set of slots, of which at most capacity can share one target.
type bin struct {
	slots    []int32 // sorted
	capacity int32
	// set has one bit per slot. It is nil if the bin contains every slot that could
	// use the target.
	set []uint64
}

func (b *bin) has(s int32) bool {
	return b.set == nil || b.set[s>>6]&(1<<(s&63)) != 0
}

// buildSet fills b.set, which is needed if slots outside the bin can use the same
// target.
func (b *bin) buildSet(slots int) {
	b.set = make([]uint64, (slots+63)/64)
	for _, s := range b.slots {
		b.set[s>>6] |= 1 << (s & 63)
	}
}

// bins expresses the amounts and the isolation at every target as disjoint bins,
// and reports whether the bins capture them exactly. They may not if the amounts of
// a class differ, or if classes overlap.
func (b *problem) bins() ([][]bin, bool) {
	var all [][]bin
	slotsByTarget := b.slotsByTarget()
	for targetIdx := range slotsByTarget {
		found, exact := b.binsOf(int32(targetIdx), slotsByTarget[targetIdx])
		if !exact {
			return nil, false
		}
		if len(found) > 0 && all == nil {
			all = make([][]bin, len(slotsByTarget))
		}
		if len(found) > 0 {
			all[targetIdx] = found
		}
	}
	return all, true
}

// slotsByTarget returns, for each target, the slots that have it in their domain.
func (b *problem) slotsByTarget() [][]int32 {
	targets := len(b.space.targets)
	counts := make([]int32, targets)
	total := 0
	for _, domain := range b.domains {
		total += len(domain)
		for _, targetIdx := range domain {
			counts[targetIdx]++
		}
	}
	backing := make([]int32, total)
	all := make([][]int32, targets)
	for targetIdx, n := range counts {
		all[targetIdx], backing = backing[:0:n], backing[n:]
	}
	for s, domain := range b.domains {
		for _, targetIdx := range domain {
			all[targetIdx] = append(all[targetIdx], int32(s))
		}
	}
	return all
}

func (b *problem) binsOf(targetIdx int32, eligibleSlots []int32) ([]bin, bool) {
	if len(eligibleSlots) < 2 {
		return nil, true
	}
	p := b.space.plan
	var found []bin
	for c := range p.classes {
		free := b.space.targets[targetIdx].free[c]
		var amounts []int64
		var slots []int32
		var sum, unsuffixedSum, largest int64
		for _, s := range eligibleSlots {
			amount := p.slots[s].amount(int32(c))
			if amount == 0 {
				continue
			}
			sum += amount
			if p.slots[s].suffixed {
				largest = max(largest, amount)
			} else {
				unsuffixedSum += amount
			}
			slots = append(slots, s)
			amounts = append(amounts, amount)
		}
		fitsIsolated := p.isolate && unsuffixedSum+largest <= free
		if sum <= free || fitsIsolated {
			continue
		}
		n, exact := countFitting(amounts, free)
		if !exact {
			return nil, false
		}
		found = append(found, bin{slots: slots, capacity: n})
	}
	if p.isolate {
		var slots []int32
		for _, s := range eligibleSlots {
			if p.slots[s].isolated {
				slots = append(slots, s)
			}
		}
		if len(slots) > 1 {
			found = append(found, bin{slots: slots, capacity: 1})
		}
	}
	kept, exact := dropImpliedBins(found)
	for i := range kept {
		if len(kept[i].slots) < len(eligibleSlots) {
			kept[i].buildSet(len(b.domains))
		}
	}
	return kept, exact
}

func (s *slot) amount(class int32) int64 {
	for _, n := range s.needs {
		if n.class == class {
			return n.amount
		}
	}
	return 0
}

// countFitting returns how many of the amounts fit into free. exact means that the
// number does not depend on which amounts are chosen.
func countFitting(amounts []int64, free int64) (n int32, exact bool) {
	slices.Sort(amounts)
	fit := func(next func(i int) int64) int32 {
		var sum int64
		for i := range amounts {
			sum += next(i)
			if sum > free {
				return int32(i)
			}
		}
		return int32(len(amounts)) //nolint:gosec // few slots
	}
	n = fit(func(i int) int64 { return amounts[i] })
	return n, n == fit(func(i int) int64 { return amounts[len(amounts)-1-i] })
}

// dropImpliedBins removes the bins that others imply, and reports whether the
// remaining ones are disjoint.
func dropImpliedBins(bins []bin) ([]bin, bool) {
	if len(bins) < 2 {
		return bins, true
	}
	// Tightest first, so that a later bin is implied if it is a subset of an
	// earlier one.
	slices.SortStableFunc(bins, func(a, b bin) int { return cmp.Compare(a.capacity, b.capacity) })
	var kept []bin
	for _, x := range bins {
		implied := false
		for _, k := range kept {
			switch countCommon(x.slots, k.slots) {
			case 0:
			case len(x.slots):
				implied = true
			default:
				return nil, false
			}
		}
		if !implied {
			kept = append(kept, x)
		}
	}
	return kept, true
}

// countCommon counts the common elements of two sorted lists.
func countCommon(a, b []int32) int {
	n := 0
	for len(a) > 0 && len(b) > 0 {
		switch c := cmp.Compare(a[0], b[0]); {
		case c < 0:
			a = a[1:]
		case c > 0:
			b = b[1:]
		default:
			n++
			a, b = a[1:], b[1:]
		}
	}
	return n
}
