package devicelock

import (
	"maps"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// GPUClasses are the resource classes of GPUs.
var GPUClasses = []string{"PGPU", "VGPU"}

// Claimed is a provider with the amounts that a claim holds of it.
type Claimed struct {
	wire.Provider
	Amounts map[string]int64 // by class
}

// Device returns the claimed share of the provider, if the provider is a single device
// and so has a lock.
func (c Claimed) Device() (Device, bool) {
	for _, class := range slices.Sorted(maps.Keys(c.Amounts)) {
		if inventory := c.Inventories[class]; inventory.Total == 1 {
			return Device{Provider: c.UUID, Amount: c.Amounts[class], Capacity: inventory.Capacity}, true
		}
	}
	return Device{}, false
}

// HasGPU reports whether amounts, by class, include a GPU.
func HasGPU(amounts map[string]int64) bool {
	return slices.ContainsFunc(GPUClasses, func(class string) bool { return amounts[class] > 0 })
}
