package api

import (
	"cmp"
	"slices"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// Placeholders shown for a consumer without an owner or type. Empty values are passed to the state
// unchanged, because only the state knows whether a claim is the consumer's first.
const (
	unknownOwner = "unknown"
	defaultType  = "INSTANCE"
)

// ownerOrDefault replaces empty values with their placeholders.
func ownerOrDefault(project, user, kind string) (shownProject, shownUser, shownType string) {
	return cmp.Or(project, unknownOwner), cmp.Or(user, unknownOwner), cmp.Or(kind, defaultType)
}

func timeOf(t tree.Time) time.Time { return time.UnixMicro(int64(t)).UTC() }

func showProvider(p tree.Provider) wire.Provider {
	provider := wire.Provider{
		UUID: p.UUID().String(), Name: p.Name(), Root: p.Root().UUID().String(), Generation: p.Generation(),
		Inventories: showInventories(p), Traits: p.Traits(), Aggregates: showAggregates(p), Resources: showDevices(p),
		AggregateNames: showAggregateNames(p), Cordon: showCordon(p),
		CreatedAt: timeOf(p.CreatedAt()), UpdatedAt: timeOf(p.UpdatedAt()),
	}
	if parent, ok := p.Parent(); ok {
		provider.Parent = parent.UUID().String()
	}
	return provider
}

// showProviderWithOutage returns a function like showProvider that also sets OutOfService.
func showProviderWithOutage(service tree.Service) func(tree.Provider) wire.Provider {
	return func(p tree.Provider) wire.Provider {
		provider := showProvider(p)
		provider.OutOfService = showOutage(service, p)
		return provider
	}
}

func showInventories(p tree.Provider) map[string]wire.InventoryUsage {
	inventories := map[string]wire.InventoryUsage{}
	for _, i := range p.Inventories() {
		inventories[i.Class] = wire.InventoryUsage{
			Inventory: wire.Inventory{
				Total: i.Total, Reserved: i.Reserved, MinUnit: i.MinUnit, MaxUnit: i.MaxUnit,
				StepSize: i.StepSize, AllocationRatio: i.Ratio.Float64(), NoRatio: i.Ratio.Float64() == 0,
			},
			Used: i.Used, Capacity: i.Capacity(),
		}
	}
	return inventories
}

func showAggregates(p tree.Provider) []string {
	ids := []string{}
	for _, a := range p.Aggregates() {
		ids = append(ids, a.String())
	}
	return ids
}

func showDevices(p tree.Provider) map[string][]wire.Device {
	devices := map[string][]wire.Device{}
	for _, d := range p.Devices() {
		devices[d.Class] = append(devices[d.Class], wire.Device{Identifier: d.Identifier, Metadata: d.Metadata})
	}
	return devices
}

// showConsumer converts a consumer, with its allocations on the providers for which include returns
// true.
func showConsumer(c tree.Consumer, include func(tree.Provider) bool) wire.Consumer {
	consumer := wire.Consumer{
		UUID: c.UUID().String(), Name: c.Name(), Project: c.Project(), User: c.User(), Type: c.Type(), Generation: c.Generation(),
		Allocations: []wire.Allocation{}, CreatedAt: timeOf(c.CreatedAt()), UpdatedAt: timeOf(c.UpdatedAt()), Details: showDetails(c),
	}
	if h, ends := c.Hold(); ends {
		consumer.Until = untilOf(h)
		consumer.LeaseSeconds = int64(h.Lease)
		consumer.Fence = h.Fence
	}
	for _, attr := range []struct {
		name, fallback string
		value          *string
	}{
		{wire.UnsetProject, unknownOwner, &consumer.Project}, {wire.UnsetUser, unknownOwner, &consumer.User},
		{wire.UnsetType, defaultType, &consumer.Type},
	} {
		if *attr.value == "" {
			*attr.value = attr.fallback
			consumer.Unset = append(consumer.Unset, attr.name)
		}
	}
	for _, a := range c.Allocations() {
		if !include(a.Provider) {
			continue
		}
		id := a.Provider.UUID().String()
		i := slices.IndexFunc(consumer.Allocations, func(a wire.Allocation) bool { return a.Provider == id })
		if i < 0 {
			i = len(consumer.Allocations)
			consumer.Allocations = append(consumer.Allocations, wire.Allocation{Provider: id, Resources: map[string]int64{}})
		}
		consumer.Allocations[i].Resources[a.Class] = a.Amount
	}
	return consumer
}

func anyProvider(tree.Provider) bool { return true }
