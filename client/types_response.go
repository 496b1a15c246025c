package client

import "github.com/treenode/treenode/transport/wire"

// InventoriesAnswer is the result of Client.ProviderInventories.
//
//	State
//	Generation  uint64
//	Inventories map[string]InventoryUsage
type InventoriesAnswer = wire.InventoriesAnswer

// TraitsAnswer is the result of Client.ProviderTraits.
//
//	State
//	Generation uint64
//	Traits     []string
type TraitsAnswer = wire.TraitsAnswer

// AggregatesAnswer is the result of Client.ProviderAggregates. It lists UUIDs.
//
//	State
//	Generation uint64
//	Aggregates []string
type AggregatesAnswer = wire.AggregatesAnswer

// ResourcesAnswer is the result of Client.ProviderResources.
//
//	State
//	Generation uint64
//	Resources  map[string][]Device
type ResourcesAnswer = wire.ResourcesAnswer

// ChangedAnswer is the result of Client.Changed. A part that the query omits is nil.
//
//	State
//	Inventories *bool
//	Traits      *bool
//	Aggregates  *bool
//	Resources   *bool
type ChangedAnswer = wire.ChangedAnswer

// PatchProvider is the change that Client.UpdateProvider makes. An absent field stays as it
// is, and a Parent of Null makes the provider a root.
//
//	Name       *string
//	Parent     Nullable[string]
//	Generation *uint64
type PatchProvider = wire.PatchProvider
