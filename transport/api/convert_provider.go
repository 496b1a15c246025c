package api

import (
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// The defaults of an inventory, documented on wire.Inventory.
const (
	defaultMinUnit  = 1
	defaultMaxUnit  = 1<<31 - 1
	defaultStepSize = 1
)

func convertCreate(ids uuidSource, c wire.CreateProvider) (tree.Op, *wire.Error) {
	u, err := optionalUUID("uuid", c.UUID)
	if err != nil {
		return nil, err
	}
	if u.IsZero() {
		u = ids.provider()
	}
	return tree.CreateProvider{UUID: u, Name: c.Name, Parent: tree.ParseRef(c.Parent)}, nil
}

func convertPopulate(ids uuidSource, p wire.Populate) (tree.Op, *wire.Error) {
	converted := tree.Populate{Providers: make([]tree.PopulateProvider, len(p.Providers))}
	for i, in := range p.Providers {
		u, err := optionalUUID("uuid", in.UUID)
		if err != nil {
			return nil, prefixField(fmt.Sprintf("providers[%d]", i), err)
		}
		provider := tree.PopulateProvider{UUID: u, Name: in.Name, Parent: tree.ParseRef(in.Parent)}
		if u.IsZero() {
			provider.NewUUID = ids.element(i)
		}
		if in.Inventories != nil {
			inventories := inventoriesOf(in.Inventories)
			provider.Inventories = &inventories
		}
		if in.Traits != nil {
			provider.Traits = &in.Traits
		}
		if in.Aggregates != nil {
			aggregates, err := aggregatesOf(in.Aggregates)
			if err != nil {
				return nil, prefixField(fmt.Sprintf("providers[%d]", i), err)
			}
			provider.Aggregates = &aggregates
		}
		if in.Resources != nil {
			devices := devicesOf(in.Resources)
			provider.Resources = &devices
		}
		converted.Providers[i] = provider
	}
	return converted, nil
}

// inventoriesOf converts inventories, sorted by class, and fills in the defaults. Package tree
// validates the amounts.
func inventoriesOf(byClass map[string]wire.Inventory) []tree.InventoryOf {
	all := make([]tree.InventoryOf, 0, len(byClass))
	for _, class := range slices.Sorted(maps.Keys(byClass)) {
		g := byClass[class]
		inventory := tree.InventoryOf{Class: class, Inventory: tree.Inventory{
			Total: g.Total, Reserved: g.Reserved, MinUnit: g.MinUnit, MaxUnit: g.MaxUnit, StepSize: g.StepSize,
			Ratio: tree.RatioOf(g.AllocationRatio),
		}}
		if g.MinUnit == 0 {
			inventory.MinUnit = defaultMinUnit
		}
		if g.MaxUnit == 0 {
			inventory.MaxUnit = defaultMaxUnit
		}
		if g.StepSize == 0 {
			inventory.StepSize = defaultStepSize
		}
		switch {
		case g.NoRatio:
			inventory.Ratio = 0
		case g.AllocationRatio == 0:
			inventory.Ratio = tree.One
		}
		all = append(all, inventory)
	}
	return all
}

func convertTraits(mode tree.ChangeMode, c wire.ChangeTraits) tree.Op {
	return tree.ChangeTraits{Mode: mode, Provider: tree.ParseRef(c.Provider), Traits: c.Traits}
}

func convertAggregates(mode tree.ChangeMode, c wire.ChangeAggregates) (tree.Op, *wire.Error) {
	aggregates, err := aggregatesOf(c.Aggregates)
	if err != nil {
		return nil, err
	}
	return tree.ChangeAggregates{Mode: mode, Provider: tree.ParseRef(c.Provider), Aggregates: aggregates}, nil
}

func aggregatesOf(ids []string) ([]tree.UUID, *wire.Error) {
	all := make([]tree.UUID, len(ids))
	for i, s := range ids {
		u, err := parseUUID(fmt.Sprintf("aggregates[%d]", i), s)
		if err != nil {
			return nil, err
		}
		all[i] = u
	}
	return all, nil
}

func convertResources(mode tree.ChangeMode, c wire.ChangeResources) tree.Op {
	return tree.ChangeResources{Mode: mode, Provider: tree.ParseRef(c.Provider), Devices: devicesOf(c.Resources)}
}

func devicesOf(byClass map[string][]wire.Device) []tree.Device {
	all := []tree.Device{}
	for _, class := range slices.Sorted(maps.Keys(byClass)) {
		for _, g := range byClass[class] {
			all = append(all, tree.Device{Class: class, Identifier: g.Identifier, Metadata: g.Metadata})
		}
	}
	return all
}
