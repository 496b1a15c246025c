package tree

import (
	"iter"
	"slices"
)

// Area is a set of providers of one state.
type Area struct {
	s       *State
	numbers []uint32 // sorted
}

// Area returns the set of the provider and all its descendants.
func (p Provider) Area() *Area {
	numbers := p.s.subtree(p.r.number)
	slices.Sort(numbers)
	return &Area{p.s, numbers}
}

// AsArea returns an Area that contains only this provider.
func (p Provider) AsArea() *Area { return &Area{p.s, []uint32{p.r.number}} }

// Has reports whether the provider is in the area.
func (a *Area) Has(p Provider) bool { return a.has(p.r.number) }

func (a *Area) has(number uint32) bool {
	_, found := slices.BinarySearch(a.numbers, number)
	return found
}

// withClass returns the subset of the area that has inventory of the class.
func (a *Area) withClass(class uint32) *Area {
	matching := &Area{s: a.s}
	for _, number := range a.numbers {
		if _, ok := a.s.record(number).inventoryOf(class); ok {
			matching.numbers = append(matching.numbers, number)
		}
	}
	return matching
}

// Providers iterates over the area in order of creation.
func (a *Area) Providers() iter.Seq[Provider] {
	return func(yield func(Provider) bool) {
		for _, number := range a.numbers {
			if !yield(Provider{a.s, a.s.record(number)}) {
				return
			}
		}
	}
}

// scanCostReaches reports whether scanning the area for a class would visit at least budget providers and claims.
func (a *Area) scanCostReaches(class uint32, budget int) bool {
	for _, number := range a.numbers {
		budget--
		a.s.ascendClaims(number, class, UUID{}, func(UUID) bool {
			budget--
			return budget > 0
		})
		if budget <= 0 {
			return true
		}
	}
	return false
}

// consumers calls f once with each consumer that has claims in the area, until f returns
// false.
func (a *Area) consumers(f func(*consumer) bool) {
	more := true
	for _, number := range a.numbers {
		a.s.claims.Ascend(claimKey{provider: number}, func(k claimKey, _ struct{}) bool {
			if k.provider != number {
				return false
			}
			c, _ := a.s.consumer(k.consumer)
			first := slices.IndexFunc(c.allocations, func(o allocation) bool { return a.has(o.provider) })
			more = c.allocations[first].provider != number || f(c)
			return more
		})
		if !more {
			return
		}
	}
}
