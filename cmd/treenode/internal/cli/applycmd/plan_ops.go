package applycmd

import (
	"cmp"
	"maps"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/transport/wire"
)

// sizeOf returns an upper estimate of the packed size of o with its preconditions.
func sizeOf(o *wire.Op) size {
	const opBytes, inventoryBytes, stringBytes = 96, 40, 8
	bytes := opBytes + 2*len(newNameIn(o))
	count := func(all []string) {
		for _, s := range all {
			bytes += stringBytes + len(s)
		}
	}
	count(usedBy(o))
	resources := o.AddResources
	switch {
	case o.PutInventories != nil:
		bytes += inventoryBytes * len(o.PutInventories.Inventories)
	case o.RemoveInventories != nil:
		count(o.RemoveInventories.Classes)
	case o.RemoveTraits != nil:
		count(o.RemoveTraits.Traits)
	case o.RemoveAggregates != nil:
		count(o.RemoveAggregates.Aggregates)
	case o.NameAggregate != nil:
		bytes += len(o.NameAggregate.Name)
	case o.RemoveResources != nil:
		resources = o.RemoveResources
	}
	if resources != nil {
		for class, devices := range resources.Resources {
			for _, d := range devices {
				bytes += stringBytes + len(class) + len(d.Identifier) + len(d.Metadata)
			}
		}
	}
	return size{1, bytes + len(definedBy(o))}
}

// traitKey distinguishes a trait from a class of the same name.
func traitKey(name string) string { return "trait " + name }

// definedBy returns a key for the class, trait or aggregate that o defines, or "".
func definedBy(o *wire.Op) string {
	switch {
	case o.CreateResourceClass != nil:
		return o.CreateResourceClass.Name
	case o.CreateTrait != nil:
		return traitKey(o.CreateTrait.Name)
	case o.NameAggregate != nil:
		return o.NameAggregate.Aggregate
	}
	return ""
}

// usedBy returns the keys, as in definedBy, of what o adds to a provider.
func usedBy(o *wire.Op) []string {
	switch {
	case o.PutInventories != nil:
		return slices.Collect(maps.Keys(o.PutInventories.Inventories))
	case o.AddResources != nil:
		return slices.Collect(maps.Keys(o.AddResources.Resources))
	case o.AddAggregates != nil:
		return o.AddAggregates.Aggregates
	case o.AddTraits != nil:
		keys := make([]string, len(o.AddTraits.Traits))
		for i, name := range o.AddTraits.Traits {
			keys[i] = traitKey(name)
		}
		return keys
	}
	return nil
}

// newNameIn returns the name that o gives to a provider, or "".
func newNameIn(o *wire.Op) string {
	switch {
	case o.CreateProvider != nil:
		return o.CreateProvider.Name
	case o.RenameProvider != nil:
		return o.RenameProvider.Name
	}
	return ""
}

// newNames yields the UUID and the new name of each provider that p creates or renames.
func (p *plan) newNames(yield func(id, name string) bool) {
	for i := range p.all.Ops {
		if name := newNameIn(&p.all.Ops[i]); name != "" && !yield(providerOf(&p.all.Ops[i]), name) {
			return
		}
	}
	for _, a := range p.additions {
		if !yield(a.id, a.name) {
			return
		}
	}
}

// checkLookalikes rejects two new names that look the same. The cluster does so too, but in a dry
// run it sees only the names of one step.
func (p *plan) checkLookalikes() error {
	check := func(seen map[string]string, id, name string) error {
		key := confusable.NormalizeName(name)
		if other := seen[key]; other != "" && other != name {
			return cmdutil.Usagef("%s: the names %q and %q look the same: make them identical or clearly different. Nothing was changed",
				cmp.Or(p.farm.locate(id), "aggregates"), other, name)
		}
		seen[key] = name
		return nil
	}
	providers, aggregates := map[string]string{}, map[string]string{}
	for _, name := range p.farm.newAggregates {
		if err := check(aggregates, "", name); err != nil {
			return err
		}
	}
	for id, name := range p.newNames {
		if err := check(providers, id, name); err != nil {
			return err
		}
	}
	return nil
}

// shareInventories makes operations with equal inventories use one map, to save memory.
func shareInventories(ops []wire.Op) {
	var shared inventoryCache
	for i := range ops {
		if put := ops[i].PutInventories; put != nil {
			put.Inventories = shared.get(put.Inventories)
		}
	}
}
