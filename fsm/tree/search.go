package tree

import (
	"slices"
	"strings"
)

// This file has accessors for searches over many providers. They take class and trait numbers instead
// of names, and do not copy.

// ClassNumber is the number that records hold for the class.
func (s *State) ClassNumber(name string) (uint32, bool) { return s.classes.number(name) }

// TraitNumber is the number that records hold for the trait.
func (s *State) TraitNumber(name string) (uint32, bool) { return s.traits.number(name) }

// ByNumber returns the provider with the given sequence number.
func (s *State) ByNumber(number uint32) (Provider, bool) {
	p, ok := s.providers.get(number)
	return Provider{s, p}, ok
}

// RootNumber is the number of the top of the provider's tree.
func (p Provider) RootNumber() uint32 { return p.r.root }

// ParentNumber is the number of the provider above, 0 for a root.
func (p Provider) ParentNumber() uint32 { return p.r.parent }

// ClassName returns the name of a class. The number must exist.
func (s *State) ClassName(number uint32) string { return s.classes.name(number) }

// EachTrait calls f with the names of the provider's traits, in trait order.
func (p Provider) EachTrait(f func(name string)) {
	for _, number := range p.r.traits {
		f(p.s.traits.name(number))
	}
}

// EachInventory calls f with the number of each class that the provider has,
// in class order, its capacity and what is used of it.
func (p Provider) EachInventory(f func(class uint32, capacity, used int64)) {
	for i := range p.r.inventories {
		inv := &p.r.inventories[i]
		f(inv.class, inv.capacity(), inv.used)
	}
}

// FreeCapacity is what can still be claimed of one inventory, with its unit constraints.
type FreeCapacity struct {
	MinUnit, MaxUnit, StepSize int64
	// Free is Capacity less what is used; negative after an over-commit.
	Free, Capacity int64
}

// Fits reports whether the amount can be claimed by one request.
func (r FreeCapacity) Fits(amount int64) bool {
	return amount >= r.MinUnit && amount <= r.MaxUnit && amount%r.StepSize == 0 && amount <= r.Free
}

// FreeCapacityOf returns the provider's free capacity of the class with the given number. For a numbered inventory,
// MaxUnit is at most the number of ids that a claim can have.
func (p Provider) FreeCapacityOf(class uint32) (FreeCapacity, bool) {
	for i := range p.r.inventories { // few: faster than a binary search
		if inv := &p.r.inventories[i]; inv.class == class {
			capacity := inv.capacity()
			maxUnit := int64(inv.maxUnit)
			if p.r.rangesOf(class) != "" {
				maxUnit = min(maxUnit, maxConsumerIDs)
			}
			return FreeCapacity{int64(inv.minUnit), maxUnit, int64(inv.stepSize), capacity - inv.used, capacity}, true
		}
	}
	return FreeCapacity{}, false
}

// FreeOf returns the provider's free and total capacity of the class with the given number. free is
// negative if the inventory is overcommitted.
func (p Provider) FreeOf(class uint32) (free, capacity int64, ok bool) {
	for i := range p.r.inventories {
		if inv := &p.r.inventories[i]; inv.class == class {
			capacity = inv.capacity()
			return capacity - inv.used, capacity, true
		}
	}
	return 0, 0, false
}

// HasTraitNumber reports whether the provider has the trait of that number.
func (p Provider) HasTraitNumber(trait uint32) bool {
	_, ok := slices.BinarySearch(p.r.traits, trait)
	return ok
}

// HasClass reports whether the provider has an inventory or a device of the class.
func (p Provider) HasClass(name string) bool {
	class, ok := p.s.classes.number(name)
	return ok && (containsClass(p.r.inventories, class) || slices.ContainsFunc(p.r.devices, func(d device) bool { return d.class == class }))
}

// HasDevice reports whether the provider has a device of that identifier.
func (p Provider) HasDevice(identifier string) bool {
	return slices.ContainsFunc(p.r.devices, func(d device) bool { return d.identifier == identifier })
}

// EachAggregate calls f for the provider's aggregates, sorted, until f returns
// false.
func (p Provider) EachAggregate(f func(UUID) bool) {
	for _, a := range p.r.aggregates {
		if !f(a) {
			return
		}
	}
}

// AppendSubtree appends the provider and all its descendants, parents before
// children, and returns the extended slice.
func (p Provider) AppendSubtree(to []Provider) []Provider {
	return new(ChildWalker).AppendSubtree(p, to)
}

// Index is the set of providers under one key of an index. The zero Index is empty.
type Index struct {
	s    *State
	kind indexKind
	key  uint32
	agg  UUID
}

type indexKind uint8

const (
	indexNone indexKind = iota
	indexClass
	indexTrait
	indexAggregate
	indexRoots
	indexCordoned
	indexSilent
	indexOne
	indexAll
)

// IndexOfClass has the providers with an inventory or device of the class.
func (s *State) IndexOfClass(class uint32) Index { return Index{s: s, kind: indexClass, key: class} }

// IndexOfTrait has the providers with the trait.
func (s *State) IndexOfTrait(trait uint32) Index { return Index{s: s, kind: indexTrait, key: trait} }

// IndexOfAggregate has the members of the aggregate.
func (s *State) IndexOfAggregate(a UUID) Index { return Index{s: s, kind: indexAggregate, agg: a} }

// IndexOfRoots has the providers without a parent.
func (s *State) IndexOfRoots() Index { return Index{s: s, kind: indexRoots} }

// IndexOfCordoned has the providers with a cordon of their own.
func (s *State) IndexOfCordoned() Index { return Index{s: s, kind: indexCordoned} }

// IndexOfSilent has the providers whose agent is silent.
func (s *State) IndexOfSilent() Index { return Index{s: s, kind: indexSilent} }

// IndexOfOne has one provider.
func (s *State) IndexOfOne(p Provider) Index { return Index{s: s, kind: indexOne, key: p.r.number} }

func (x Index) pairs() *table[pair, struct{}] {
	switch x.kind {
	case indexClass:
		return &x.s.byClass
	case indexTrait:
		return &x.s.byTrait
	case indexRoots:
		return &x.s.children // those of parent 0
	case indexNone, indexAggregate, indexCordoned, indexSilent, indexOne, indexAll:
	}
	return nil
}

// Each calls f with the provider numbers in ascending order, starting after the given number (0 for
// all), until f returns false.
func (x Index) Each(after uint32, f func(number uint32) bool) {
	if x.kind == indexAggregate {
		x.s.byAggregate.ascend(aggregateKey{x.agg, after}, func(k aggregateKey, _ struct{}) bool {
			return k.aggregate == x.agg && (k.provider == after || f(k.provider))
		})
		return
	}
	if x.kind == indexSilent {
		x.s.silent.ascend(after, func(n uint32, _ struct{}) bool { return n == after || f(n) })
		return
	}
	if x.kind == indexCordoned {
		x.s.cordoned.ascend(after, func(n uint32, _ struct{}) bool { return n == after || f(n) })
		return
	}
	if x.kind == indexAll {
		x.s.providers.ascend(after, func(n uint32, _ *provider) bool { return n == after || f(n) })
		return
	}
	if x.kind == indexOne && after < x.key {
		f(x.key)
		return
	}
	if t := x.pairs(); t != nil {
		t.ascend(pairOf(x.key, after), func(p pair, _ struct{}) bool {
			return p.first() == x.key && (p.second() == after || f(p.second()))
		})
	}
}

// Has reports whether the provider with that number is in the set.
func (x Index) Has(number uint32) bool {
	has := false
	x.Each(number-1, func(n uint32) bool {
		has = n == number
		return false
	})
	return has
}

// Len returns the number of providers, in logarithmic time.
func (x Index) Len() int {
	if x.kind == indexAggregate {
		m := &x.s.byAggregate.m
		n := m.Rank(aggregateKey{x.agg, 1<<32 - 1}) - m.Rank(aggregateKey{x.agg, 0})
		if _, last := m.Get(aggregateKey{x.agg, 1<<32 - 1}); last {
			n++
		}
		return n
	}
	t := x.pairs()
	switch {
	case x.kind == indexOne:
		return 1
	case x.kind == indexSilent:
		return x.s.silent.len()
	case x.kind == indexCordoned:
		return x.s.cordoned.len()
	case x.kind == indexAll:
		return x.s.providers.len()
	case t == nil:
		return 0
	case x.key == 1<<32-1:
		return t.len() - t.m.Rank(pairOf(x.key, 0))
	}
	return t.m.Rank(pairOf(x.key+1, 0)) - t.m.Rank(pairOf(x.key, 0))
}

// EachTraitWithPrefix calls f, in order of name, for each trait whose name starts
// with prefix.
func (s *State) EachTraitWithPrefix(prefix string, f func(name string, number uint32)) {
	s.traits.byName.ascend(prefix, func(name string, number uint32) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		f(name, number)
		return true
	})
}

// EachTraitNumber calls f with the number of each of the provider's traits, in
// ascending order.
func (p Provider) EachTraitNumber(f func(number uint32)) {
	for _, number := range p.r.traits {
		f(number)
	}
}
