package candidates

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Miss is a tree without a candidate.
type Miss struct {
	// Top is the tree's root, or the top of the subtree that was examined.
	Top        tree.Provider
	Verdict    Verdict
	Shortfalls []Shortfall
}

// Shortfall describes how one provider fails a condition.
type Shortfall struct {
	Provider  tree.Provider
	Condition int // index in Explanation.Conditions
	// For an amount, Free is how much can be claimed at once, and Missing is how
	// much more is needed. Max is the largest amount available if nothing were
	// claimed, and is set only if even that is too little. If the condition is a
	// required trait, Max counts only providers with that trait.
	Free, Missing, Max int64
	// Among lists the providers whose existing claims cause the shortfall.
	Among []tree.Provider
	// Sibling, if it exists, has the required trait or aggregate, but none of the requested classes.
	Sibling tree.Provider
}

type nearMiss struct {
	verdict  Verdict
	fails    int
	shortage int64 // in thousandths of the requested amounts
	top      tree.Provider
}

// recordMiss retains the tree if it is among the nearest misses.
func (e *explainer) recordMiss(top tree.Provider, rootFails uint64) {
	n := nearMiss{fails: bits.OnesCount64(rootFails | e.unmetByAll()), top: top}
	for k := range e.kinds {
		_, fails, shortage := e.nearestFor(k)
		n.fails += fails
		n.shortage += shortage
	}
	byDistance := func(a, b nearMiss) int {
		return cmp.Or(cmp.Compare(a.fails, b.fails), cmp.Compare(a.shortage, b.shortage), compareUUID(a.top.UUID(), b.top.UUID()))
	}
	if len(e.nearest) == maxMisses && byDistance(n, e.nearest[maxMisses-1]) >= 0 {
		return
	}
	at, _ := slices.BinarySearchFunc(e.nearest, n, byDistance)
	e.nearest = slices.Insert(e.nearest, at, n)
	e.nearest = e.nearest[:min(len(e.nearest), maxMisses)]
}

// unmetByAll returns the mask of requirements that no provider of the tree meets.
func (e *explainer) unmetByAll() uint64 {
	unmet := e.requirementMask
	for i := range e.examined {
		unmet &= e.examined[i].unmetRequirements
	}
	return unmet
}

// nearestFor returns the provider that comes closest to fitting kind k, the number
// of criteria that it fails, and its shortage.
func (e *explainer) nearestFor(k int) (at, fails int, shortage int64) {
	at = -1
	for i := range e.examined {
		n := bits.OnesCount64(e.examined[i].fails[k])
		if at >= 0 && n > fails {
			continue
		}
		missing := int64(0)
		if n > 0 {
			missing = e.shortage(k, &e.examined[i])
		}
		if at < 0 || n < fails || missing < shortage {
			at = i
			fails = n
			shortage = missing
		}
		if fails == 0 {
			break
		}
	}
	return at, fails, shortage
}

// shortage sums the missing fraction of each amount, in thousandths.
func (e *explainer) shortage(k int, s *providerCheck) int64 {
	var sum int64
	for i, n := range e.plan.kinds[k].needs {
		if s.fails[k]&(1<<e.kinds[k].needs[i]) == 0 {
			continue
		}
		room, ok := s.provider.FreeCapacityOf(e.plan.classes[n.class].number)
		if !ok {
			sum += 2000 // lacking the class is worse than having none free
			continue
		}
		sum += max(0, n.amount-max(0, room.Free)) * 1000 / n.amount
	}
	return sum
}

// describeMiss reports what a tree lacks.
func (e *explainer) describeMiss(top tree.Provider) Miss {
	e.members = top.AppendSubtree(e.members[:0])
	e.examineReachable()
	m := Miss{Top: top}
	for i, f := range e.plan.rootFilters {
		if root := top.Root(); !f.Check(root) {
			m.Shortfalls = append(m.Shortfalls, Shortfall{Provider: root, Condition: i})
		}
	}
	for k := range e.kinds {
		at, fails, _ := e.nearestFor(k)
		if fails == 0 {
			continue
		}
		s := &e.examined[at]
		for left := s.fails[k]; left != 0; left &= left - 1 {
			l := Shortfall{Provider: s.provider, Condition: bits.TrailingZeros64(left)}
			if crit := &e.criteria[l.Condition]; crit.Amount > 0 {
				number, _ := e.state.ClassNumber(crit.Detail)
				room, _ := s.provider.FreeCapacityOf(number)
				l.Free = max(0, room.Free)
				l.Missing = max(0, crit.Amount-l.Free)
				l.Among = []tree.Provider{l.Provider}
			}
			same := func(o Shortfall) bool { return o.Provider == l.Provider && o.Condition == l.Condition }
			if !slices.ContainsFunc(m.Shortfalls, same) {
				m.Shortfalls = append(m.Shortfalls, l)
			}
		}
	}
	for left := e.unmetByAll(); left != 0; left &= left - 1 {
		m.Shortfalls = append(m.Shortfalls, Shortfall{Provider: top, Condition: bits.TrailingZeros64(left)})
	}
	for left := e.requirementMask; left != 0 && m.Shortfalls == nil; left &= left - 1 { // only providers that cannot contribute meet it
		if i := bits.TrailingZeros64(left); !e.meetsRequirement(i, 0, nil) {
			m.Shortfalls = append(m.Shortfalls, Shortfall{Provider: top, Condition: i})
		}
	}
	if m.Shortfalls == nil {
		m.Shortfalls = []Shortfall{{Provider: top, Condition: len(e.criteria)}}
	}
	return m
}
