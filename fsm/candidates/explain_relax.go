package candidates

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

type reducedAmount struct {
	top    uint32
	amount int64
}

// recordRelaxations records the criteria without which, or with a lower amount of
// which, the tree may match.
func (e *explainer) recordRelaxations(top tree.Provider, rootFails uint64) {
	for i := range e.criteria {
		crit := &e.criteria[i]
		if rootFails&^crit.dropMask != 0 {
			continue
		}
		if !crit.essential && e.possibleWithout(crit.dropMask, crit.dropsKind) {
			if e.independent && e.requirementsTrivial() {
				crit.Without++
			} else {
				e.unverified[i] = append(e.unverified[i], top.Number())
			}
		}
		// A lower amount keeps its provider, which may meet a requirement of the group.
		if crit.Amount > 1 && e.possibleWithout(1<<i, nil) {
			if amount := e.largestLowerAmount(i); amount > 0 {
				e.lowerable[i] = append(e.lowerable[i], reducedAmount{top.Number(), amount})
			}
		}
	}
}

// possibleWithout reports whether each kind has a provider if some criteria are
// ignored, and some kinds dropped. droppedKinds may be nil.
func (e *explainer) possibleWithout(ignored uint64, droppedKinds []bool) bool {
	for k := range e.kinds {
		if droppedKinds != nil && droppedKinds[k] {
			continue
		}
		if !slices.ContainsFunc(e.examined, func(s providerCheck) bool { return s.fails[k]&^ignored == 0 }) {
			return false
		}
	}
	for left := e.requirementMask &^ ignored; left != 0; left &= left - 1 {
		if !e.meetsRequirement(bits.TrailingZeros64(left), ignored, droppedKinds) {
			return false
		}
	}
	return true
}

// largestLowerAmount returns the largest amount below that of criterion i that a
// provider failing nothing else could supply, or 0 if there is none.
func (e *explainer) largestLowerAmount(i int) int64 {
	wanted := e.criteria[i].Amount
	var largest int64
	for k := range e.kinds {
		at := slices.Index(e.kinds[k].needs, uint8(i)) //nolint:gosec // bounded by maxCriteria
		if at < 0 {
			continue
		}
		class := e.plan.classes[e.plan.kinds[k].needs[at].class].number
		for j := range e.examined {
			if e.examined[j].fails[k]&^(1<<i) == 0 {
				largest = max(largest, lowerAmountOn(e.examined[j].provider, class, wanted))
			}
		}
	}
	return largest
}

// countMatching counts the trees that match a request with fewer location
// constraints.
func (e *explainer) countMatching(r *Request) int {
	p, err := compileWithSharing(e.state, r)
	if err != nil {
		return 0 // unreachable: relaxing a valid request leaves it valid
	}
	trees, sp, found := p.roots(), p.newSearchSpace(), 0
	for top, ok := trees.next(); ok && e.work.step(); top, ok = trees.next() {
		if e.hasCandidate(top, false, sp) {
			found++
		}
	}
	return found
}

// countMatchingAmong counts the given trees that match the request after change is
// applied.
func (e *explainer) countMatchingAmong(change func(*Request) *Request, trees []uint32) int {
	if len(trees) == 0 {
		return 0
	}
	p, err := compileWithSharing(e.state, change(e.request))
	if err != nil {
		return 0 // the relaxed request is empty
	}
	sp, found := p.newSearchSpace(), 0
	for _, number := range trees {
		top, _ := e.state.ByNumber(number)
		if e.work.step() && e.hasCandidate(top, false, sp) {
			found++
		}
	}
	return found
}

// bestLowerAmount returns the largest reduced amount for which some trees in list
// match, and the number of those trees.
func bestLowerAmount(list []reducedAmount, countMatching func(amount int64, trees []uint32) int) (amount int64, found int) {
	slices.SortFunc(list, func(a, b reducedAmount) int {
		return cmp.Or(cmp.Compare(b.amount, a.amount), cmp.Compare(a.top, b.top))
	})
	var trees []uint32
	tried := 0
	for at := 0; at < len(list) && tried < maxLowerAmounts; tried++ {
		amount := list[at].amount
		for ; at < len(list) && list[at].amount == amount; at++ {
			trees = append(trees, list[at].top)
		}
		if n := countMatching(amount, trees); n > 0 {
			return amount, n
		}
	}
	return 0, 0
}
