package agent

import (
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/lazyregexp"
)

var (
	ownedClasses     = []string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB", "PGPU", "VGPU", "FPGA", "PCI_DEVICE", "SRIOV_NET_VF"}
	hugePagesPattern = lazyregexp.New(`^CUSTOM_HUGEPAGES_[0-9]+KB$`)

	ownedTraits = []string{
		"HW_NUMA_ROOT", "HW_NIC_SRIOV", "HW_NIC_OFFLOAD_RDMA", "STORAGE_DISK_SSD", "STORAGE_DISK_HDD",
	}
	pciModelPattern = lazyregexp.New(`^CUSTOM_PCI_[0-9A-F]{4}_[0-9A-F]{4}$`)

	partPattern = lazyregexp.New(`^(NUMA[0-9]+|pci_[0-9a-f]+_[0-9a-f]{2}_[0-9a-f]{2}_[0-7](_mig[0-9]+|_part[0-9]+of[0-9]+)?|disk_.+)(_gone_[0-9a-f]{8})?$`)
)

// goneSeparator joins a missing provider's name and a prefix of its UUID, if other
// hardware now has its location.
const goneSeparator = "_gone_"

// divisible reports whether class is CPUs or memory, which are amounts and not
// discrete devices.
func divisible(class string) bool {
	return class == "VCPU" || class == "PCPU" || class == "MEMORY_MB" || hugePagesPattern.MatchString(class)
}

// ownsClass reports whether the agent manages the inventories and devices of class.
func ownsClass(class string) bool {
	return class == hardware.ClassID || class == gpu.RecordClass || slices.Contains(ownedClasses, class) || hugePagesPattern.MatchString(class)
}

// ownsTrait reports whether the agent manages trait on every provider. See also
// gpuTraitsOf.
func ownsTrait(trait string) bool {
	return strings.HasPrefix(trait, "HW_ARCH_") || strings.HasPrefix(trait, "HW_CPU_") ||
		slices.Contains(ownedTraits, trait) || pciModelPattern.MatchString(trait)
}

// partOf returns a provider's name without the host prefix, and whether an agent
// created the provider.
func partOf(hostName, id, name string) (string, bool) {
	u, err := uuid.Parse(id)
	found, ok := strings.CutPrefix(name, hostName+"_")
	return found, ok && err == nil && u.Version() == 5 && partPattern.MatchString(found)
}
