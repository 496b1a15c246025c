package tree

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// This file finds the claims for one class of a provider. A provider with several classes and many claims, such as a
// subnet with addresses and VLANs, has an index for that. Other providers have none, so that their claims cost no more:
// either all their claims are for one class, or they are few enough to scan. The index changes no result, and is not stored.

// maxUnindexedPerClass is the number of allocations for each of its classes up to which a provider has no index.
// A write that crosses this number adds or removes all of the provider's entries, so it is slower than others.
const maxUnindexedPerClass = 256

type classClaimKey struct {
	inventory pair // provider, class
	consumer  UUID
}

func (k classClaimKey) compare(o classClaimKey) int {
	return cmp.Or(cmp.Compare(k.inventory, o.inventory), compareUUID(k.consumer, o.consumer))
}

func searchClassClaim[V any](items []persistent.Item[classClaimKey, V], key classClaimKey) (int, bool) {
	i := sort.Search(len(items), func(i int) bool { return items[i].Key.compare(key) >= 0 })
	return i, i < len(items) && items[i].Key == key
}

// noClassClaims is the empty index.
var noClassClaims = persistent.NewLedger(searchClassClaim[struct{}], searchClassClaim)

// isIndexedByClass reports whether tables.classClaims has the provider's allocations.
func (p *provider) isIndexedByClass() bool {
	classes := len(p.inventories)
	return classes > 1 && int(p.numAllocations) > classes*maxUnindexedPerClass
}

// writeClassClaims updates the entries of the providers that were indexed before a plan.
func (d *draft) writeClassClaims(plan *claimPlan) {
	if d.classClaims.Len() == 0 || !slices.ContainsFunc(plan.usages, func(u usage) bool { return u.providerRecord(d).isIndexedByClass() }) {
		return
	}
	for _, c := range plan.consumers {
		d.setClassClaims(c.uuid, c.old, false)
		d.setClassClaims(c.uuid, c.next, true)
	}
}

// setClassClaims adds or removes the entries of a consumer, which may be nil.
func (d *draft) setClassClaims(uuid UUID, c *consumer, present bool) {
	if c == nil {
		return
	}
	for _, a := range c.allocations {
		if d.record(a.provider).isIndexedByClass() {
			d.setClassClaim(uuid, a, present)
		}
	}
}

func (d *draft) setClassClaim(uuid UUID, a allocation, present bool) {
	if key := (classClaimKey{pairOf(a.provider, a.class), uuid}); present {
		d.classClaims.Set(d.writer(), key, struct{}{})
	} else {
		d.classClaims.Delete(d.writer(), key)
	}
}

// reindexClassClaims adds or removes all entries of a provider, if a change of its record decides whether it has any.
func (d *draft) reindexClassClaims(old, next *provider) {
	present := next.isIndexedByClass()
	if present == old.isIndexedByClass() {
		return
	}
	d.claims.Ascend(claimKey{provider: old.number}, func(k claimKey, _ struct{}) bool {
		if k.provider != old.number {
			return false
		}
		c, _ := d.consumer(k.consumer)
		for _, a := range c.allocations {
			if a.provider == old.number {
				d.setClassClaim(k.consumer, a, present)
			}
		}
		return true
	})
}

// classClaimsAmong returns the sorted keys that the index must have for all allocations, whose providers must exist.
func (s *State) classClaimsAmong(all []providerAllocation) (keys []classClaimKey) {
	indexed := false
	for i, a := range all {
		if i == 0 || all[i-1].provider != a.provider {
			indexed = s.record(a.provider).isIndexedByClass()
		}
		if indexed {
			keys = append(keys, classClaimKey{pairOf(a.provider, a.class), a.consumer})
		}
	}
	slices.SortFunc(keys, classClaimKey.compare)
	return keys
}

// countAllocations iterates over the providers of all allocations, which are sorted, each with its number of them.
func (s *State) countAllocations(all []providerAllocation) iter.Seq2[*provider, int32] {
	return func(yield func(*provider, int32) bool) {
		var n int32
		for i, a := range all {
			n++
			if i+1 < len(all) && all[i+1].provider == a.provider {
				continue
			}
			if !yield(s.record(a.provider), n) {
				return
			}
			n = 0
		}
	}
}

// loadClassClaims builds the index for a Builder, whose records are not shared yet.
func (s *State) loadClassClaims(e *persistent.Edit, all []providerAllocation) {
	for p, n := range s.countAllocations(all) {
		p.numAllocations = n
	}
	l := persistent.NewLedgerLoader[classClaimKey, struct{}](e)
	for _, key := range s.classClaimsAmong(all) {
		l.Add(key, struct{}{})
	}
	s.classClaims = l.Ledger(searchClassClaim, searchClassClaim)
}

func (s *State) checkClassClaims(all []providerAllocation) error {
	for p, n := range s.countAllocations(all) {
		if p.numAllocations != n {
			return fmt.Errorf("provider %d records %d allocations, but its consumers have %d", p.number, p.numAllocations, n)
		}
	}
	var keys []classClaimKey
	s.classClaims.All(func(k classClaimKey, _ struct{}) bool {
		keys = append(keys, k)
		return true
	})
	if !slices.Equal(keys, s.classClaimsAmong(all)) {
		return errors.New("the index of claims by class differs from the consumers")
	}
	return nil
}

// anyClass is the number of no class. It stands for all of them in ascendClaims.
const anyClass = ^uint32(0)

// ascendClaims calls f with the consumers on a provider from a UUID on, in order, until f returns false. If the provider
// is indexed by class, it skips the consumers without the class.
func (t *tables) ascendClaims(number, class uint32, from UUID, f func(UUID) bool) {
	if class == anyClass || !t.record(number).isIndexedByClass() {
		t.claims.Ascend(claimKey{number, from}, func(k claimKey, _ struct{}) bool { return k.provider == number && f(k.consumer) })
		return
	}
	inventory := pairOf(number, class)
	t.classClaims.Ascend(classClaimKey{inventory, from}, func(k classClaimKey, _ struct{}) bool { return k.inventory == inventory && f(k.consumer) })
}

// ClaimsOf iterates over the consumers that have a class on the provider, in UUID order, each with its amount. Its cost
// does not grow with the claims for other classes beyond maxUnindexedPerClass.
func (p Provider) ClaimsOf(class string) iter.Seq2[Consumer, int64] {
	return func(yield func(Consumer, int64) bool) {
		number, known := p.s.classes.number(class)
		if free, capacity, _ := p.FreeOf(number); !known || free == capacity {
			return
		}
		p.s.ascendClaims(p.r.number, number, UUID{}, func(uuid UUID) bool {
			c, _ := p.s.consumer(uuid)
			i := slices.IndexFunc(c.allocations, func(a allocation) bool { return a.provider == p.r.number && a.class == number })
			return i < 0 || yield(Consumer{p.s, c, uuid}, c.allocations[i].amount)
		})
	}
}

// HoldsAmong iterates, in UUID order, over a superset of the holds of the consumers that have one of some classes. Its cost
// depends on the providers and claims of those classes or on the number of all holds, whichever is less.
func (s *State) HoldsAmong(classes []string) iter.Seq2[UUID, Hold] {
	consumers, few := s.consumersOfClasses(classes, s.holds.len()/denseRatio)
	if !few {
		return s.Holds(UUID{})
	}
	return func(yield func(UUID, Hold) bool) {
		for _, uuid := range consumers {
			if hold, ok := s.holds.get(uuid); ok && !yield(uuid, hold) {
				return
			}
		}
	}
}

// consumersOfClasses returns a sorted superset of the consumers that have one of some classes. It reports false if that
// means reading more providers and claims than budget.
func (s *State) consumersOfClasses(classes []string, budget int) (all []UUID, ok bool) {
	for _, name := range classes {
		class, known := s.classes.number(name)
		if !known {
			continue
		}
		if budget -= s.IndexOfClass(class).Len(); budget < 0 {
			return nil, false
		}
		s.IndexOfClass(class).Each(0, func(number uint32) bool {
			s.ascendClaims(number, class, UUID{}, func(uuid UUID) bool {
				all = append(all, uuid)
				return len(all) <= budget
			})
			return len(all) <= budget
		})
		if len(all) > budget {
			return nil, false
		}
	}
	return sortedSet(all, compareUUID), true
}
