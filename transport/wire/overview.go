package wire

// Overview reports the usage of a set of sibling providers, each summed over its subtree: either all
// roots, or the children of one provider. The slices are parallel columns in which the same index
// refers to the same provider. This keeps the response small even for 100,000 providers.
type Overview struct {
	State
	// Names are the providers' names, in order of creation.
	Names []string `json:"names"`
	// Sizes holds the number of providers in each subtree, including its root.
	Sizes []int64 `json:"sizes"`
	// Classes lists the resource classes that occur in any of the subtrees, sorted by name.
	Classes []OverviewClass `json:"classes"`
	// Aggregates lists the aggregates that any of the providers is in, sorted by name and UUID.
	Aggregates []OverviewAggregate `json:"aggregates"`
	// Places is set if the request has open=true. It lists grouping providers, such as rooms and racks,
	// which have children but no inventory. Their children are listed in Names instead of them. A
	// machine is never a grouping provider, even if only its NUMA nodes have inventories.
	Places []OverviewPlace `json:"places,omitempty"`
	// In holds each provider's index into Places, or -1 for none. It is omitted if Places is empty.
	In []int64 `json:"in,omitempty"`
	// Outages lists the providers whose subtrees are fully or partly out of service.
	Outages []OverviewOutage `json:"outages,omitempty"`
	// Omitted is the number of providers left out after the first OverviewMax.
	Omitted int64 `json:"omitted,omitempty"`
}

// OverviewMax is the maximum number of providers listed in an Overview.
const OverviewMax = 200_000

// OverviewOutage reports that all or part of a provider's subtree is out of service, and gives one of
// the causes.
type OverviewOutage struct {
	// At is the provider's index into Overview.Names.
	At int64 `json:"at"`
	// Providers is the number of out-of-service providers in the subtree. If it equals the subtree's
	// size, the whole subtree is out of service.
	Providers int64 `json:"providers"`
	Outage
}

// OverviewPlace is a provider that only groups others, such as a rack. In is the index of its parent in
// Overview.Places, or -1 for none. Parents come before their children.
type OverviewPlace struct {
	Name string `json:"name"`
	In   int64  `json:"in"`
}

// OverviewClass holds each provider's capacity and usage of one resource class.
type OverviewClass struct {
	Class    string  `json:"class"`
	Capacity []int64 `json:"capacity"`
	Used     []int64 `json:"used"`
}

// OverviewAggregate is an aggregate. Members holds indexes into Overview.Names.
type OverviewAggregate struct {
	UUID    string  `json:"uuid"`
	Name    string  `json:"name,omitempty"`
	Members []int64 `json:"members"`
}

// OverviewQuery requests the devices of some providers, such as the hosts currently visible in the web
// UI.
type OverviewQuery struct {
	// Of lists at most OverviewOfMax providers, by UUID or name.
	Of []string `json:"of"`
	// Class is the devices' resource class, such as PGPU.
	Class string `json:"class"`
}

// Limits of an OverviewQuery. For a provider with more than OverviewDevicesMax devices, none are
// returned.
const (
	OverviewOfMax      = 256
	OverviewDevicesMax = 64
)

// OverviewDevices is the response to an OverviewQuery.
type OverviewDevices struct {
	State
	// Devices is ordered like OverviewQuery.Of, with ancestors before descendants.
	Devices []OverviewDevice `json:"devices"`
}

// OverviewDevice is a provider with inventory of the requested class, such as one GPU, a pair of GPUs,
// or a NUMA node with its CPUs.
type OverviewDevice struct {
	Name string `json:"name"`
	// In is the index into OverviewQuery.Of of the provider that the device belongs to.
	In       int64 `json:"in"`
	Capacity int64 `json:"capacity"`
	Used     int64 `json:"used"`
	// OutOfService is set if the device is out of service, and gives the cause.
	OutOfService *Outage `json:"out_of_service,omitempty"`
	// Holders lists the consumers with claims on the device, if the caller may read consumers.
	Holders []Holder `json:"holders,omitempty"`
}
