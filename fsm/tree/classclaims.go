package tree

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"sort"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// This file finds the claims for one class of a provider. A pool with several classes, such as a subnet with addresses
// and VLANs, has an index for that. Other providers have none, so that their claims cost no more: either all their
// claims are for one class, or they have few. The index changes no result, and is not stored.

// maxUnindexedTotal is the total up to which an inventory has too few claims to need the index. The ratio and the
// reserved amount do not count, because the scheduler changes them in each round.
const maxUnindexedTotal = 64

// The numbers of the classes that every computer has; see firstCustom.
const vcpuClass, memoryClass, diskClass, pcpuClass = 0, 1, 2, 14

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

// isIndexedByClass reports whether tables.classClaims has the provider's allocations. That is so for a provider with
// several classes, of which one is large. A computer's CPUs, memory and disk do not count, because few claims share them.
func (p *provider) isIndexedByClass() bool {
	all := p.inventories
	if len(all) < 2 {
		return false
	}
	isComputer := containsClass(all, memoryClass) && (containsClass(all, vcpuClass) || containsClass(all, pcpuClass))
	for i := range all {
		ofComputer := isComputer && (all[i].class <= diskClass || all[i].class == pcpuClass)
		if all[i].total > maxUnindexedTotal && !ofComputer {
			return true
		}
	}
	return false
}

// writeClassClaims updates the index for a plan.
func (d *draft) writeClassClaims(plan *claimPlan) {
	indexed := false
	for i := range plan.usages {
		if i == 0 || plan.usages[i].provider != plan.usages[i-1].provider {
			indexed = indexed || plan.usages[i].providerRecord(d).isIndexedByClass()
		}
	}
	if !indexed {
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

// reindexClassClaims adds or removes all entries of a provider, if its new inventories change whether it has any.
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

// loadClassClaims builds the index for a Builder.
func (s *State) loadClassClaims(e *persistent.Edit, all []providerAllocation) {
	l := persistent.NewLedgerLoader[classClaimKey, struct{}](e)
	for _, key := range s.classClaimsAmong(all) {
		l.Add(key, struct{}{})
	}
	s.classClaims = l.Ledger(searchClassClaim, searchClassClaim)
}

func (s *State) checkClassClaims(all []providerAllocation) error {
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

// ClaimsOf iterates over the consumers that have a class on the provider, in UUID order, each with its amount. In a pool,
// its cost does not depend on the claims for other classes.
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

// HasOwnEnd reports whether a consumer's hold alone says how soon its claim can end: not before Hold.Until or, if that is
// zero, at no known time. It is false if an outer job or the idle limit may end the claim sooner.
func (s *State) HasOwnEnd(consumer UUID, h Hold) bool {
	_, nested := s.outers.get(consumer)
	return !nested && h.IdleStop == 0 && s.IdleReason(consumer) == ""
}
