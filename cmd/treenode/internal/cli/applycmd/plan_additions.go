package applycmd

import (
	"maps"
	"slices"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

// addition is a new provider whose operations are built only when they are needed. Kept for a whole
// file, they would take several times the memory of the providers themselves.
type addition struct {
	id, name, parent   string
	inventories        map[string]wire.Inventory
	traits, aggregates []string
	resources          map[string][]wire.Device
}

// ops returns the operations that create the provider.
func (a *addition) ops() []wire.Op {
	ops := []wire.Op{{CreateProvider: &wire.CreateProvider{UUID: a.id, Name: a.name, Parent: a.parent}}}
	if len(a.inventories) > 0 {
		ops = append(ops, wire.Op{PutInventories: &wire.ChangeInventories{Provider: a.id, Inventories: a.inventories}})
	}
	if len(a.traits) > 0 {
		ops = append(ops, wire.Op{AddTraits: &wire.ChangeTraits{Provider: a.id, Traits: a.traits}})
	}
	if len(a.aggregates) > 0 {
		ops = append(ops, wire.Op{AddAggregates: &wire.ChangeAggregates{Provider: a.id, Aggregates: a.aggregates}})
	}
	if len(a.resources) > 0 {
		ops = append(ops, wire.Op{AddResources: &wire.ChangeResources{Provider: a.id, Resources: a.resources}})
	}
	return ops
}

// takeAdditions removes most new providers from the local trees and returns them, parents first. It
// returns none unless they need several steps.
//
// Additions are created after all other operations. Providers that need more care stay in the
// trees, with their ancestors, for Tree.Diff to handle: the first user of each term, which may have
// to be created, and any provider whose name is a UUID or belonged to another provider.
func (f *Farm) takeAdditions(limit size) ([]*addition, error) {
	if len(f.Providers)-len(f.oldNames) <= limit.ops {
		return nil, nil
	}
	formerNames := map[string]bool{}
	for _, name := range f.oldNames {
		formerNames[name] = true
	}
	for _, r := range f.removed {
		formerNames[r.name] = true
	}
	isNew := map[string]bool{}
	for _, p := range f.Providers {
		if p.isNew {
			isNew[p.id] = true
		}
	}
	ids, err := f.tree.UUIDs("")
	if err != nil {
		return nil, err
	}
	var additions []*addition
	var shared inventoryCache
	stays, used := map[string]bool{}, map[string]bool{}
	for _, id := range ids {
		d, err := f.tree.Data(id)
		if err != nil {
			return nil, err
		}
		a := &addition{id, d.Name, d.Parent, shared.get(d.Inventories), d.Traits, d.Aggregates, d.Resources}
		if !isNew[id] || a.recordTerms(used) || formerNames[a.name] || uuid.Validate(a.name) == nil {
			stays[a.parent] = true
		} else {
			additions = append(additions, a)
		}
	}
	for _, a := range slices.Backward(additions) {
		if stays[a.id] {
			stays[a.parent] = true
		} else if err := f.tree.Remove(a.id); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(additions, func(a *addition) bool { return stays[a.id] }), nil
}

// recordTerms adds the provider's classes, traits and aggregates to used, and reports whether any was new.
func (a *addition) recordTerms(used map[string]bool) bool {
	before := len(used)
	for _, o := range a.ops() {
		for _, key := range usedBy(&o) {
			used[key] = true
		}
	}
	return len(used) > before
}

// inventoryCache holds the last few distinct inventories. Most providers of a large file are alike.
type inventoryCache []map[string]wire.Inventory

// get returns a cached map that equals inventories, or else caches and returns inventories.
func (c *inventoryCache) get(inventories map[string]wire.Inventory) map[string]wire.Inventory {
	const maxCached = 16
	for _, cached := range *c {
		if maps.Equal(cached, inventories) {
			return cached
		}
	}
	*c = append((*c)[max(0, len(*c)+1-maxCached):], inventories)
	return inventories
}
