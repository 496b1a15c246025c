package agentscope

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// IDClass is the class of the named devices that hold hardware identifiers and the agent's notes.
const IDClass = "CUSTOM_HARDWARE_ID"

var (
	hugePages = lazyregexp.New(`^CUSTOM_HUGEPAGES_[0-9]+KB$`)

	traits   = []string{"HW_NUMA_ROOT", "HW_NIC_SRIOV", "HW_NIC_OFFLOAD_RDMA", "STORAGE_DISK_SSD", "STORAGE_DISK_HDD"}
	pciModel = lazyregexp.New(`^CUSTOM_PCI_[0-9A-F]{4}_[0-9A-F]{4}$`)
)

// IsHugePages reports whether class counts huge pages of some size.
func IsHugePages(class string) bool { return hugePages.MatchString(class) }

// IsPCIModel reports whether trait names a PCI vendor and device.
func IsPCIModel(trait string) bool { return pciModel.MatchString(trait) }

// OwnsClass reports whether the agent manages the inventories and devices of class.
func OwnsClass(class string) bool { return tree.IsHardwareClass(class) }

// OwnsTrait reports whether the agent manages trait on every provider.
func OwnsTrait(trait string) bool {
	return strings.HasPrefix(trait, "HW_ARCH_") || strings.HasPrefix(trait, "HW_CPU_") || slices.Contains(traits, trait) || IsPCIModel(trait)
}

// IdentifiesMachine reports whether a device of IDClass identifies a machine, unlike the agent's notes,
// which many hosts have in common.
func IdentifiesMachine(identifier string) bool {
	kind, _, _ := strings.Cut(identifier, ":")
	return slices.Contains([]string{"host", "board", "net", "serial", "disk", "gpu"}, kind)
}
