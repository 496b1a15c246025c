package agentscope

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// The state machine has its own list, which must not change with this program's.
func TestAgentMayChangeExactlyItsOwnNames(t *testing.T) {
	for _, trait := range append(tree.StandardTraits(),
		"CUSTOM_PCI_10DE_20B0", "CUSTOM_PCI_10DE_20B", "CUSTOM_PCI_10DE_20B0_1", "CUSTOM_PCI_10DE_XXXX", gpu.TraitMIG, gpu.TraitPartition, gpu.TraitUnusable,
		gpu.TraitSimulated, gpu.ModelPrefix, gpu.ModelPrefix+"_", gpu.ModelPrefix+"NVIDIA_A100", gpu.MemoryPrefix+"80GB", gpu.MemoryPrefix+"080GB",
		gpu.MemoryPrefix+"LARGE", gpu.LinkPrefix+"1", gpu.LinkPrefix+"0", gpu.LinkPrefix+"1X1", "CUSTOM_GPU_80GB",
	) {
		if got, want := tree.IsHardwareTrait(trait), OwnsTrait(trait) || gpu.IsTrait(trait) || trait == "COMPUTE_NODE"; got != want {
			t.Errorf("IsHardwareTrait(%s): got %v, want %v", trait, got, want)
		}
	}
	for class, want := range map[string]bool{IDClass: true, gpu.Class: true, gpu.RecordClass: true, "CUSTOM_HUGEPAGES_2048KB": true, "CUSTOM_HUGEPAGES_KB": false, "CUSTOM_LICENCE": false} {
		if got := OwnsClass(class); got != want {
			t.Errorf("OwnsClass(%s): got %v, want %v", class, got, want)
		}
	}
}
