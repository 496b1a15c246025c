package tree

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree/persistent"
)

// This file bulk-loads the indexes for a Builder.

// indexProviders validates the provider records and builds their indexes. New nodes belong to e.
func (s *State) indexProviders(e *persistent.Edit) error {
	var classes, traits providerLists
	numAggregates := 0
	s.providers.ascend(0, func(_ uint32, p *provider) bool {
		numAggregates += len(p.aggregates)
		return true
	})
	aggregates := make([]aggregateKey, 0, numAggregates) // growing it could need more memory than the node has
	children := make([]pair, 0, s.providers.len())
	var err error
	s.providers.ascend(0, func(n uint32, p *provider) bool {
		if err = s.checkRecord(n, p); err != nil {
			return false
		}
		for _, i := range p.inventories {
			classes.add(i.class, n)
		}
		for _, d := range p.devices {
			classes.add(d.class, n)
		}
		for _, t := range p.traits {
			traits.add(t, n)
		}
		for _, a := range p.aggregates {
			aggregates = append(aggregates, aggregateKey{a, n})
		}
		children = append(children, pairOf(p.parent, n))
		return true
	})
	if err != nil {
		return fmt.Errorf("state records: %w", err)
	}
	s.byClass.m, s.byTrait.m = classes.index(e), traits.index(e)
	slices.Sort(children)
	s.children.m = loadKeys(e, children, searchOrdered)
	slices.SortFunc(aggregates, aggregateKey.compare)
	s.byAggregate.m = loadKeys(e, aggregates, searchAggregate)
	if err := cmp.Or(s.indexUUIDs(e), s.indexNames(e)); err != nil {
		return fmt.Errorf("state records: %w", err)
	}
	if err := s.checkParents(); err != nil {
		return fmt.Errorf("state invariant: %w", err)
	}
	return nil
}

func loadKeys[K any](e *persistent.Edit, keys []K, search persistent.Search[K, struct{}]) persistent.Map[K, struct{}] {
	l := persistent.NewLoader[K, struct{}](e)
	for _, k := range keys {
		l.Add(k, struct{}{})
	}
	return l.Map(search)
}

// providerLists maps a class or trait number to ascending provider numbers.
type providerLists map[uint32]*[]uint32

// add appends a provider to the key's list, unless it is already the last element.
func (n *providerLists) add(key, provider uint32) {
	if *n == nil {
		*n = providerLists{}
	}
	list := (*n)[key]
	if list == nil {
		list = new([]uint32)
		(*n)[key] = list
	}
	if last := len(*list) - 1; last < 0 || (*list)[last] != provider {
		*list = append(*list, provider)
	}
}

func (n providerLists) index(e *persistent.Edit) persistent.Map[pair, struct{}] {
	l := persistent.NewLoader[pair, struct{}](e)
	for _, key := range slices.Sorted(maps.Keys(n)) {
		for _, provider := range *n[key] {
			l.Add(pairOf(key, provider), struct{}{})
		}
	}
	return l.Map(searchOrdered)
}

func (s *State) indexUUIDs(e *persistent.Edit) (err error) {
	s.byUUID.m, err = indexUnique(s, e, func(p *provider) UUID { return p.uuid }, compareUUID, SearchUUID, "UUID %s")
	return err
}

func (s *State) indexNames(e *persistent.Edit) (err error) {
	s.byName.m, err = indexUnique(s, e, func(p *provider) string { return p.name }, strings.Compare, searchOrdered, "name %q")
	return err
}

// indexUnique builds the index of a key that must be unique among providers. keyFormat formats a
// duplicate key in the error.
func indexUnique[K comparable](
	s *State, e *persistent.Edit, keyOf func(*provider) K, compare func(a, b K) int, search persistent.Search[K, uint32], keyFormat string,
) (persistent.Map[K, uint32], error) {
	type entry struct {
		key    K
		number uint32
	}
	all := make([]entry, 0, s.providers.len())
	s.providers.ascend(0, func(n uint32, p *provider) bool {
		all = append(all, entry{keyOf(p), n})
		return true
	})
	slices.SortFunc(all, func(a, b entry) int { return compare(a.key, b.key) })
	l := persistent.NewLoader[K, uint32](e)
	for i, k := range all {
		if i > 0 && all[i-1].key == k.key {
			return persistent.Map[K, uint32]{}, fmt.Errorf("two providers have the same "+keyFormat, k.key)
		}
		l.Add(k.key, k.number)
	}
	return l.Map(search), nil
}

// indexClaims builds the claims index and verifies the usage totals. allocations is the total number of
// allocations.
func (s *State) indexClaims(e *persistent.Edit, allocations int) error {
	all := make([]providerAllocation, 0, allocations)
	s.consumers.Ascend(UUID{}, func(uuid UUID, c *consumer) bool {
		for _, a := range c.allocations {
			all = append(all, providerAllocation{claimKey{a.provider, uuid}, a.class, a.amount})
		}
		return true
	})
	all = sortByProvider(all)
	l := persistent.NewLedgerLoader[claimKey, struct{}](e)
	for i, h := range all {
		if i == 0 || all[i-1].claimKey != h.claimKey {
			l.Add(h.claimKey, struct{}{})
		}
	}
	s.claims = l.Ledger(searchClaim, searchClaim)
	if err := s.checkUsage(all); err != nil {
		return err
	}
	s.loadClassClaims(e, all)
	return nil
}
