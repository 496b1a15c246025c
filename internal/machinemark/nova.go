package machinemark

import (
	"slices"
	"strings"
)

const (
	ownerNova     = "OWNER_NOVA"
	computePrefix = "COMPUTE_"
)

// NovaTraitPrefixes has a prefix of each trait for which IsNovaHostTrait is true.
var NovaTraitPrefixes = []string{ownerNova, computePrefix}

// IsNovaHostTrait reports whether a trait can make IsNovaHost true.
func IsNovaHostTrait(trait string) bool {
	return trait == ownerNova || isCapability(trait)
}

// isCapability reports whether a trait is one that Nova reports for a hypervisor. The exceptions are also set by
// agents, by operators on any provider, and by Nova on a host's PCI devices. An architecture describes any computer.
func isCapability(trait string) bool {
	switch trait {
	case ComputeNode, "COMPUTE_STATUS_DISABLED", "COMPUTE_MANAGED_PCI_DEVICE":
		return false
	}
	return strings.HasPrefix(trait, computePrefix) && !strings.HasPrefix(trait, "COMPUTE_ARCH_")
}

// IsNovaHost reports whether a provider is one of OpenStack Nova's compute nodes. The devices that Nova
// publishes below a compute node are not. hasCPUs says whether the provider has an inventory of VCPU.
func IsNovaHost(traits []string, hasCPUs bool) bool {
	if slices.Contains(traits, ownerNova) && (hasCPUs || slices.Contains(traits, ComputeNode)) {
		return true
	}
	return slices.ContainsFunc(traits, isCapability)
}
