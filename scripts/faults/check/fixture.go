package check

import "fmt"

// The data set is small, so that clients conflict. It is created before the history begins. The racks
// and the pair are never removed.
const (
	// RackA and RackB are roots. A host is a child of a rack or of another host, or is a root itself.
	RackA = iota
	RackB
	// FixedHost is the first of the hosts whose inventory is always FixedTotal
	// while they exist: they are never over capacity.
	FixedHost
	_
	_
	// VariedHost is the first of the hosts whose inventory changes, also to
	// less than is in use, which the store allows.
	VariedHost
	_
	_
	// PairRoot has two children, PairLeft and PairRight, whose inventories are
	// written together and are always equal.
	PairRoot
	PairLeft
	PairRight
	// Bulk is the root that large writes go to. They leave no data behind.
	Bulk
	// Pool is a root with a constant inventory of PoolTotal, on which the claimants take turns.
	Pool
	// MachineA and MachineB are roots that are marked as machines. They have Trait, and a constant inventory of Movers.
	MachineA
	MachineB

	Providers = MachineB + 1
	// SharedConsumers is the number of consumers that all clients write. The claimants' own consumers
	// are numbered after them.
	SharedConsumers = 20
	Claimants       = 6
	// FirstMover is the first of the consumers that move between the machines. All clients write them.
	FirstMover = SharedConsumers + Claimants
	Movers     = 3
	Consumers  = FirstMover + Movers
	PoolTotal  = 4
	// LimitedProject, to which half of the claimants belong, may hold ProjectLimit.
	LimitedProject = "limited"
	ProjectLimit   = 2
	// NoParent is the parent of a root.
	NoParent = -1
	// FixedTotal is the inventory of a fixed host.
	FixedTotal = 6
	// Class is the resource class of all inventories.
	Class = "VCPU"
	// Trait is the condition of the claims that move.
	Trait = "HW_CPU_X86_AVX2"
)

// ProviderUUID returns the UUID of provider p.
func ProviderUUID(p int) string { return fmt.Sprintf("0fa00000-0000-4000-8000-0000000000%02x", p) }

// ConsumerUUID returns the UUID of consumer c.
func ConsumerUUID(c int) string { return fmt.Sprintf("0fc00000-0000-4000-8000-0000000000%02x", c) }

var providerNames = [Providers]string{
	"rack-a", "rack-b", "fixed-0", "fixed-1", "fixed-2", "varied-0", "varied-1", "varied-2", "pair", "pair-left", "pair-right", "stuff", "pool",
	"machine-a", "machine-b",
}

// ProviderName returns the name of provider p.
func ProviderName(p int) string { return providerNames[p] }

// ProviderOf returns the number of the provider with the UUID.
func ProviderOf(uuid string) (int, bool) {
	for p := range Providers {
		if ProviderUUID(p) == uuid {
			return p, true
		}
	}
	return 0, false
}

// ConsumerOf returns the number of the consumer with the UUID.
func ConsumerOf(uuid string) (int, bool) {
	for c := range Consumers {
		if ConsumerUUID(c) == uuid {
			return c, true
		}
	}
	return 0, false
}

// IsHost reports whether the provider can be created and removed.
func IsHost(p int) bool { return p >= FixedHost && p < PairRoot }

// IsHalf reports whether the provider is one of the pair.
func IsHalf(p int) bool { return p == PairLeft || p == PairRight }

// IsMachine reports whether the provider is one of those between which claims move.
func IsMachine(p int) bool { return p == MachineA || p == MachineB }

// IsFixed reports whether the provider's inventory is constant.
func IsFixed(p int) bool { return p >= FixedHost && p < VariedHost }

// ProjectOf returns the project of a consumer; empty for all but the claimants.
func ProjectOf(consumer int8) string {
	switch {
	case consumer < SharedConsumers || consumer >= FirstMover:
		return ""
	case (consumer-SharedConsumers)%2 == 0:
		return LimitedProject
	}
	return "unlimited"
}
