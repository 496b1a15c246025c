package agent

import (
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cmd/treenode/internal/host"
	"github.com/treenode/treenode/internal/lazyregexp"
)

var (
	ownedClasses = []string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB", "PGPU", "VGPU", "FPGA", "PCI_DEVICE", "SRIOV_NET_VF"}
	hugePages    = lazyregexp.New(`^CUSTOM_HUGEPAGES_[0-9]+KB$`)

	ownedTraits = []string{
		"HW_NUMA_ROOT", "HW_NIC_SRIOV", "HW_NIC_OFFLOAD_RDMA", "STORAGE_DISK_SSD", "STORAGE_DISK_HDD",
	}
	pciModel = lazyregexp.New(`^CUSTOM_PCI_[0-9A-F]{4}_[0-9A-F]{4}$`)

	part = lazyregexp.New(`^(NUMA[0-9]+|pci_[0-9a-f]+_[0-9a-f]{2}_[0-9a-f]{2}_[0-7]|disk_.+)(_gone_[0-9a-f]{8})?$`)
)

// goneMark parts the place of a thing that is gone from the start of its UUID,
// where something else has the place now.
const goneMark = "_gone_"

// divisible reports whether the class is of CPUs or memory, of which a machine
// has an amount rather than pieces.
func divisible(class string) bool {
	return class == "VCPU" || class == "PCPU" || class == "MEMORY_MB" || hugePages.MatchString(class)
}

// ownsClass reports whether inventories and devices of the class are the
// agent's to set and remove.
func ownsClass(class string) bool {
	return class == host.ClassID || slices.Contains(ownedClasses, class) || hugePages.MatchString(class)
}

// ownsTrait reports whether the trait is the agent's to add and remove.
func ownsTrait(trait string) bool {
	return strings.HasPrefix(trait, "HW_ARCH_") || strings.HasPrefix(trait, "HW_CPU_") ||
		slices.Contains(ownedTraits, trait) || pciModel.MatchString(trait)
}

// partOf returns what the provider is called within the host of that name, if
// an agent made it.
func partOf(hostName, id, name string) (string, bool) {
	u, err := uuid.Parse(id)
	found, ok := strings.CutPrefix(name, hostName+"_")
	return found, ok && err == nil && u.Version() == 5 && part.MatchString(found)
}
