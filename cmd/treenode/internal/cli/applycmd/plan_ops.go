package applycmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/transport/wire"
)

// Upper estimates of packed sizes, without the text of strings.
const opBytes, inventoryBytes, stringBytes = 96, 40, 8

// sizeOf returns an upper estimate of the packed size of o with its preconditions, except for
// what guardBytes counts.
func sizeOf(o *wire.Op) size {
	bytes := opBytes + 2*len(newNameIn(o))
	count := func(all []string) { bytes += stringsBytes(all) }
	count(usedBy(o))
	resources := o.AddResources
	switch {
	case o.PutInventories != nil:
		for _, i := range o.PutInventories.Inventories {
			bytes += inventoryBytes + idsBytes(i)
		}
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
		bytes += devicesBytes(resources.Resources)
	}
	return size{1, bytes + len(definedBy(o))}
}

// guardBytes returns an upper estimate of the packed size of a precondition.
func guardBytes(has *wire.ProviderHas) int {
	const fixedBytes = 32
	bytes := fixedBytes + len(has.Name) + stringsBytes(has.Traits) + stringsBytes(has.Aggregates) + devicesBytes(has.Resources)
	for class, i := range has.Inventories {
		bytes += inventoryBytes + idsBytes(i) + stringBytes + len(class)
	}
	return bytes + 2*stringsBytes(has.Classes) // each may be in MaxUsed too
}

// idsBytes returns the packed size of an inventory's space and ids, which has 32 bytes for each range.
func idsBytes(i wire.Inventory) int {
	if i.IDs == "" {
		return 0
	}
	return 2*stringBytes + len(i.Space) + 32*(1+strings.Count(i.IDs, ","))
}

func stringsBytes(all []string) (bytes int) {
	for _, s := range all {
		bytes += stringBytes + len(s)
	}
	return bytes
}

func devicesBytes(all map[string][]wire.Device) (bytes int) {
	for class, devices := range all {
		for _, d := range devices {
			bytes += stringBytes + len(class) + len(d.Identifier) + len(d.Metadata)
		}
	}
	return bytes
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
// run it sees only the names of one step, and it is not asked to if the file restores such a pair.
// New names of aggregates are then also compared with the stored ones.
func (p *plan) checkLookalikes() error {
	check := func(seen map[string]string, id, name, key string) error {
		if other := seen[key]; other != "" && other != name {
			return cmdutil.Usagef("%s: the names %q and %q look the same: make them identical or clearly different. Nothing was changed",
				cmp.Or(p.farm.locate(id), "aggregates"), other, name)
		}
		seen[key] = name
		return nil
	}
	providers, aggregates := map[string]string{}, map[string]string{}
	if p.farm.restoresLookalikes() {
		aggregates = p.farm.storedAggregateKeys()
	}
	for _, name := range p.farm.newAggregates {
		key := confusable.AggregateKey(name)
		if p.farm.pinned[name] != "" && p.farm.pinned[aggregates[key]] != "" {
			continue // the file restores both
		}
		if err := check(aggregates, "", name, key); err != nil {
			return err
		}
	}
	for id, name := range p.newNames {
		if err := check(providers, id, name, confusable.NormalizeName(name)); err != nil {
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
