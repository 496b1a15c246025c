package tree

import (
	"slices"
	"strings"
)

// The classes and traits that describe hardware are the only ones that an agent may change. They decide
// the results of log entries, so a change to this file needs new Rules.

// hardwareIDClass is the class of the devices by which an agent recognizes its host.
const hardwareIDClass = "CUSTOM_HARDWARE_ID"

var (
	hardwareClasses = [...]string{"VCPU", "PCPU", "MEMORY_MB", "DISK_GB", "PGPU", "VGPU", "FPGA", "PCI_DEVICE", "SRIOV_NET_VF", hardwareIDClass, "CUSTOM_GPU_INFO"}
	hardwareTraits  = [...]string{
		machineTrait, "HW_NUMA_ROOT", "HW_NIC_SRIOV", "HW_NIC_OFFLOAD_RDMA", "STORAGE_DISK_SSD", "STORAGE_DISK_HDD",
		"CUSTOM_GPU_MIG", "CUSTOM_GPU_PARTITION", "CUSTOM_GPU_UNUSABLE",
	}
)

const (
	decimalDigits = "0123456789"
	upperHex      = decimalDigits + "ABCDEF"
)

// IsHardwareClass reports whether a host's agent manages the inventories and devices of a class.
func IsHardwareClass(class string) bool {
	return slices.Contains(hardwareClasses[:], class) || consistsOf(between(class, "CUSTOM_HUGEPAGES_", "KB"), decimalDigits)
}

// IsHardwareTrait reports whether a host's agent may set and remove a trait.
func IsHardwareTrait(trait string) bool {
	return slices.Contains(hardwareTraits[:], trait) ||
		strings.HasPrefix(trait, "HW_ARCH_") ||
		strings.HasPrefix(trait, "HW_CPU_") ||
		isPCIID(between(trait, "CUSTOM_PCI_", "")) ||
		strings.Trim(between(trait, "CUSTOM_GPU_MODEL_", ""), "_") != "" ||
		isSmallNumber(between(trait, "CUSTOM_GPU_MEMORY_", "GB")) ||
		isSmallNumber(between(trait, "CUSTOM_GPU_LINK_", ""))
}

// isPCIID reports whether s is a PCI vendor and model, as in 10DE_20B0.
func isPCIID(s string) bool {
	vendor, model, _ := strings.Cut(s, "_")
	return len(vendor) == 4 && len(model) == 4 && consistsOf(vendor+model, upperHex)
}

// between returns s without the prefix and the suffix, or "" if it lacks either.
func between(s, prefix, suffix string) string {
	s, hasPrefix := strings.CutPrefix(s, prefix)
	if s, hasSuffix := strings.CutSuffix(s, suffix); hasPrefix && hasSuffix {
		return s
	}
	return ""
}

func consistsOf(s, characters string) bool { return s != "" && strings.Trim(s, characters) == "" }

func isSmallNumber(s string) bool { return consistsOf(s, decimalDigits) && len(s) <= 6 && s[0] != '0' }
