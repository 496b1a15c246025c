package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps the pools of one space apart, as the cluster demands after each transaction.

// UpgradeIDs respells the ranges of an older export. Like the raise to format level 14, it gives each pool of addresses
// that overlaps an earlier one its provider's UUID as its space.
func (c *Contents) UpgradeIDs() {
	inDefaultSpace := map[string]disjointRanges{} // by class
	for _, p := range c.Providers {
		for class, i := range p.Inventories {
			ranges, err := idset.ParseStored(i.IDs)
			if err != nil || ranges == "" {
				continue // idObstacles reports the error
			}
			if i.Space == "" && ranges.AreAddresses() {
				if listed := inDefaultSpace[class]; listed.overlaps(ranges) {
					i.Space = p.UUID
				} else {
					inDefaultSpace[class] = listed.insert(ranges)
				}
			}
			i.IDs = ranges.String()
			p.Inventories[class] = i
		}
	}
}

// disjointRanges is a sorted list of ranges that do not overlap.
type disjointRanges []idRange

type idRange struct{ first, last idset.ID }

// search returns the index of the first range that does not end before id.
func (d disjointRanges) search(id idset.ID) int {
	at, _ := slices.BinarySearchFunc(d, id, func(r idRange, id idset.ID) int { return r.last.Compare(id) })
	return at
}

func (d disjointRanges) overlaps(r idset.Ranges) bool {
	for n := range r.Len() {
		first, last := r.At(n)
		if at := d.search(first); at < len(d) && d[at].first.Compare(last) <= 0 {
			return true
		}
	}
	return false
}

// insert returns d with the ranges of r, which must not overlap it.
func (d disjointRanges) insert(r idset.Ranges) disjointRanges {
	for n := range r.Len() {
		first, last := r.At(n)
		d = slices.Insert(d, d.search(first), idRange{first, last})
	}
	return d
}

// Separated returns the names of the providers that have their own UUID as a space.
func (c *Contents) Separated() (names []string) {
	for _, p := range c.Providers {
		if slices.ContainsFunc(slices.Collect(maps.Values(p.Inventories)), func(i Inventory) bool { return i.Space == p.UUID }) {
			names = append(names, p.Name)
		}
	}
	return names
}

// poolsOf returns the numbered inventories of a provider. One without a space has that of the target, which a write keeps.
func (p *planner) poolsOf(item Provider) (pools []idset.Pool) {
	for _, class := range slices.Sorted(maps.Keys(item.Inventories)) {
		i := item.Inventories[class]
		if ranges, _ := idset.ParseStored(i.IDs); ranges != "" { // idObstacles reports an error
			space := cmp.Or(i.Space, p.targetProviders[item.UUID].Inventories[class].Space)
			pools = append(pools, idset.Pool{Provider: item.UUID, Class: class, Space: space, Ranges: ranges})
		}
	}
	return pools
}

// overlapObstacles returns the overlaps that the target would have after the import.
func (p *planner) overlapObstacles() (found Obstacles) {
	var pools []idset.Pool
	for _, item := range p.source.Providers {
		pools = append(pools, p.poolsOf(item)...)
	}
	for _, item := range p.target.Providers {
		if _, inSource := p.sourceProviders[item.UUID]; !inSource && !p.options.Prune {
			pools = append(pools, p.poolsOf(item)...)
		}
	}
	label := func(pool *idset.Pool) string {
		if item, inSource := p.sourceProviders[pool.Provider]; inSource {
			return fmt.Sprintf("the source's provider %q", item.Name)
		}
		return fmt.Sprintf("the target's provider %q", p.targetProviders[pool.Provider].Name)
	}
	for _, o := range idset.Overlaps(pools) {
		found = append(found, fmt.Sprintf("%s and %s would both list %s of %s in the space %s: change the ranges of one, or give it another space",
			label(o.A), label(o.B), o.ID, o.A.Class, o.A.Ranges.Space(o.A.Space)))
	}
	return found
}

// findExchanges returns the providers between which ranges move. Their inventories must change in one transaction.
func (p *planner) findExchanges() map[string]bool {
	var pools []idset.Pool
	for _, item := range slices.Concat(p.target.Providers, p.source.Providers) {
		pools = append(pools, p.poolsOf(item)...)
	}
	exchanging := map[string]bool{}
	for _, o := range idset.Overlaps(pools) {
		if o.A.Provider != o.B.Provider {
			exchanging[o.A.Provider], exchanging[o.B.Provider] = true, true
		}
	}
	return exchanging
}

// planPoolRemovals removes the pools that the source lacks if their ranges may be needed elsewhere. Their claims have been released.
func (p *planner) planPoolRemovals() {
	add := p.newStage("pool removals", false)
	for _, have := range p.target.Providers {
		if want, inSource := p.sourceProviders[have.UUID]; p.exchanging[have.UUID] && (inSource || p.options.Prune) {
			if classes, _ := p.removedInventories(want, have); len(classes) > 0 {
				add(wire.Op{RemoveInventories: &wire.RemoveInventories{Provider: have.UUID, Classes: classes}})
			}
		}
	}
}

// removedInventories returns the classes that only have has. planPoolRemovals removes the early ones, and
// planInventoryRemovals the late ones.
func (p *planner) removedInventories(want, have Provider) (early, late []string) {
	for _, class := range extraInventories(want, have) {
		if p.exchanging[have.UUID] && have.Inventories[class].IDs != "" {
			early = append(early, class)
		} else {
			late = append(late, class)
		}
	}
	return early, late
}
