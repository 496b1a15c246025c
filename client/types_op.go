package client

import "github.com/treenode/treenode/transport/wire"

// Aliases for the types of package wire that make up a transaction.

// Txn is the body of POST /v1/txn: an ordered list of operations that are applied
// atomically, in one log entry.
//
//	Preconditions []Precondition
//	Ops           []Op
type Txn = wire.Txn

// Op is one operation. Exactly one of its fields is set. An operation can refer to a
// provider by UUID or by name.
//
//	CreateProvider      *CreateProvider
//	RemoveProvider      *RemoveProvider
//	RenameProvider      *RenameProvider
//	MoveProvider        *MoveProvider
//	Populate            *Populate
//	SetInventories      *ChangeInventories
//	PutInventories      *ChangeInventories
//	RemoveInventories   *RemoveInventories
//	SetTraits           *ChangeTraits
//	AddTraits           *ChangeTraits
//	RemoveTraits        *ChangeTraits
//	SetAggregates       *ChangeAggregates
//	AddAggregates       *ChangeAggregates
//	RemoveAggregates    *ChangeAggregates
//	SetResources        *ChangeResources
//	AddResources        *ChangeResources
//	RemoveResources     *ChangeResources
//	Claim               *Claim
//	Release             *Release
//	Reshape             *Reshape
//	CreateResourceClass *ResourceClassName
//	RenameResourceClass *ResourceClassNames
//	RemoveResourceClass *ResourceClassName
//	CreateTrait         *TraitName
//	RemoveTrait         *TraitName
//	RaiseGenerations    *RaiseGenerations
//	NameAggregate       *NameAggregate
//	NameConsumer        *NameConsumer
//	AddStandardNames    *StandardNames
//	Cordon              *CordonProvider
//	Uncordon            *UncordonProvider
//	Hold                *HoldConsumer
//	SetLimit            *SetLimit
//	SetUserLimit        *SetUserLimit
//	SetDetails          *SetDetails
//	HandOver            *HandOver
//	SubmitJob           *JobSpec
//	MarkUnused          *MarkUnused
//	StartJob            *StartJob
//	EndJob              *EndJob
type Op = wire.Op

// Precondition is a condition on the state before the transaction. Exactly one of its
// fields is set. If a precondition fails, nothing is applied and the error is
// CodeConflict.
//
//	ProviderGeneration *ProviderGeneration
//	ProviderAbsent     *string
//	ProviderParent     *ProviderParent
//	ProviderHas        *ProviderHas
//	ConsumerGeneration *ConsumerGeneration
//	ConsumerAbsent     *string
//	StateRevision      *uint64
//	ConsumerHolder     *ConsumerHolder
type Precondition = wire.Precondition

// ConsumerHolder holds unless the consumer has a claim, or an expired lease, of another holder. A Held
// adds it to its requests by itself. Consumer is a UUID.
//
// It is not a fence: it still holds after the claim has ended, even if another consumer has the resources.
// To write only while a claim lasts, use ConsumerGeneration.
//
//	Consumer string
//	Holder   uint64
type ConsumerHolder = wire.ConsumerHolder

// HandOver gives a leased claim from one holder to another. A Held of the first is then lost.
// Consumer is a UUID.
//
//	Consumer string
//	From     uint64
//	To       uint64
type HandOver = wire.HandOver

// MarkUnused declares that a new claim was not used. If the same transaction releases the claim, the claim adds nothing
// to its user's score. Held.Refuse sends this operation. Consumer is a UUID.
//
//	Consumer string
type MarkUnused = wire.MarkUnused

// ProviderGeneration holds while the provider exists with that generation.
//
//	Provider   string
//	Generation uint64
type ProviderGeneration = wire.ProviderGeneration

// ProviderParent holds if the provider is a child of Parent, or is a root and Parent
// is empty.
//
//	Provider string
//	Parent   string
type ProviderParent = wire.ProviderParent

// ProviderHas holds while the provider exists and each part that is not nil is exactly
// as given. Classes restricts the comparison of Inventories. Claims affect only
// MaxUsed. A cluster with members of an older version checks Fallback instead, and
// rejects the transaction if there is none. Aggregates are UUIDs.
//
//	Provider    string
//	Name        string
//	Inventories map[string]Inventory
//	Classes     []string
//	Traits      []string
//	Aggregates  []string
//	Resources   map[string][]Device
//	MaxUsed     map[string]int64
//	Fallback    *ProviderGeneration
type ProviderHas = wire.ProviderHas

// ConsumerGeneration holds while the consumer exists with that generation. Consumer is a
// UUID.
//
//	Consumer   string
//	Generation uint64
type ConsumerGeneration = wire.ConsumerGeneration

// CreateProvider adds a root, or a child of Parent. Without a UUID the server
// derives one from the request id, so that a retry names the same provider.
//
//	UUID   string
//	Name   string
//	Parent string
type CreateProvider = wire.CreateProvider

// RemoveProvider removes a provider, with Subtree its descendants too.
//
//	Provider string
//	Subtree  bool
type RemoveProvider = wire.RemoveProvider

// RenameProvider gives a provider a new name.
//
//	Provider string
//	Name     string
type RenameProvider = wire.RenameProvider

// MoveProvider moves a provider and its subtree under Parent, or makes it a root if
// Parent is empty.
//
//	Provider string
//	Parent   string
type MoveProvider = wire.MoveProvider

// Populate adds or replaces providers; descendants of a given provider that
// are not given themselves are removed. The order does not matter.
//
//	Providers []PopulateProvider
type Populate = wire.Populate

// PopulateProvider is one provider of a Populate. A nil field is left unchanged; a
// non-nil field replaces the old value, even if it is empty. Aggregates are UUIDs.
//
//	UUID        string
//	Name        string
//	Parent      string
//	Inventories map[string]Inventory
//	Traits      []string
//	Aggregates  []string
//	Resources   map[string][]Device
type PopulateProvider = wire.PopulateProvider

// ChangeInventories sets all inventories of a provider (set_inventories) or
// adds and updates the ones given (put_inventories), by class.
//
//	Provider    string
//	Inventories map[string]Inventory
type ChangeInventories = wire.ChangeInventories

// RemoveInventories removes the inventories of the classes named.
//
//	Provider string
//	Classes  []string
type RemoveInventories = wire.RemoveInventories

// ChangeTraits sets, adds or removes traits.
//
//	Provider string
//	Traits   []string
type ChangeTraits = wire.ChangeTraits

// ChangeAggregates sets, adds or removes aggregates. Aggregates are UUIDs.
//
//	Provider   string
//	Aggregates []string
type ChangeAggregates = wire.ChangeAggregates

// ChangeResources sets, adds or removes named devices, by class.
//
//	Provider  string
//	Resources map[string][]Device
type ChangeResources = wire.ChangeResources

// Claim replaces the allocations of each consumer given.
//
//	Consumers []ConsumerClaim
type Claim = wire.Claim

// ConsumerClaim is what one consumer claims; without allocations the consumer
// is released. Project, user and type are needed for a new consumer only (they
// default to "unknown", the type to "INSTANCE"). A stored user is the default
// user. Users and members claim as themselves, for their project.
//
//	UUID        string
//	Project     string
//	User        string
//	Type        string
//	Allocations []Allocation
//	Details     *ConsumerDetails
type ConsumerClaim = wire.ConsumerClaim

// Allocation is an amount of some classes of one provider.
//
//	Provider  string
//	Resources map[string]int64
type Allocation = wire.Allocation

// Release removes all allocations of the consumers. Consumers are UUIDs.
//
//	Consumers []string
type Release = wire.Release

// Reshape replaces inventories and allocations together. Inventories is by
// provider (UUID or name), then by class.
//
//	Inventories map[string]map[string]Inventory
//	Consumers   []ConsumerClaim
type Reshape = wire.Reshape

// ResourceClassName names a custom resource class.
//
//	Name string
type ResourceClassName = wire.ResourceClassName

// ResourceClassNames renames a custom resource class.
//
//	Name    string
//	NewName string
type ResourceClassNames = wire.ResourceClassNames

// TraitName names a custom trait.
//
//	Name string
type TraitName = wire.TraitName

// RaiseGenerations raises the generations of existing providers and consumers to at
// least the given values. Administrators use it when they import data from another
// service, so that the generations that its clients have cached stay valid.
//
//	Providers []Generation
//	Consumers []Generation
type RaiseGenerations = wire.RaiseGenerations

// PutConsumer replaces the allocations of the consumer that the path names:
// a ConsumerClaim with a precondition. UUID may be left out; if given, it must
// be the path's.
//
//	UUID        string
//	Project     string
//	User        string
//	Type        string
//	Allocations []Allocation
//	Generation  Nullable[uint64]
type PutConsumer = wire.PutConsumer

// Nullable is a field of a request that is absent (the zero value), null, or a
// value.
type Nullable[T any] = wire.Nullable[T]
