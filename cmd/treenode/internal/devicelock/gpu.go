package devicelock

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/transport/wire"
)

const (
	visibleCUDA = "CUDA_VISIBLE_DEVICES"
	visibleROCm = "ROCR_VISIBLE_DEVICES"

	gpuPrefix = "GPU-"
	traitAMD  = "CUSTOM_PCI_1002_"
)

// gpuClasses are those of graphics processors.
var gpuClasses = []string{"PGPU", "VGPU"}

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

// HasGPU reports whether amounts, by class, include a graphics processor.
func HasGPU(amounts map[string]int64) bool {
	return slices.ContainsFunc(gpuClasses, func(class string) bool { return amounts[class] > 0 })
}

// GPUs sets the variables by which programs find their graphics processors, so that a command
// sees those that were claimed and no others. The error names one that can't be told from
// others by its UUID.
func GPUs(claimed []Claimed, environment []string) ([]string, error) {
	visible := map[string][]string{}
	for _, p := range claimed {
		variable, id, err := visibleAs(p)
		if err != nil {
			return nil, err
		}
		if variable != "" {
			visible[variable] = append(visible[variable], id)
		}
	}
	if len(visible) > 1 {
		return nil, fmt.Errorf("GPUs of two makers were claimed: no program sees both and nothing else")
	}
	set := slices.DeleteFunc(slices.Clone(environment), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return name == visibleCUDA || name == visibleROCm
	})
	if len(visible) == 0 {
		return append(set, visibleCUDA+"=", visibleROCm+"="), nil
	}
	for name, ids := range visible { // HIP reads CUDA's variable as well, so that one of them has to do
		set = append(set, name+"="+strings.Join(ids, ","))
	}
	return set, nil
}

// visibleAs is the variable for a GPU, and what it is called there; empty for other providers.
func visibleAs(p Claimed) (variable, id string, err error) {
	units, is := int64(0), false
	for _, class := range gpuClasses {
		if p.Amounts[class] > 0 {
			units, is = units+p.Inventories[class].Total, true
		}
	}
	if !is {
		return "", "", nil
	}
	if units > 1 {
		return "", "", fmt.Errorf("%s has %d GPUs, and nothing says which of them was claimed", p.Name, units)
	}
	for _, device := range p.Resources[hardware.ClassID] {
		uuid, known := strings.CutPrefix(device.Identifier, hardware.KindGPU+":")
		switch {
		case !known:
		case strings.HasPrefix(uuid, gpuPrefix):
			return visibleCUDA, uuid, nil
		case slices.ContainsFunc(p.Traits, func(t string) bool { return strings.HasPrefix(t, traitAMD) }):
			return visibleROCm, gpuPrefix + strings.TrimPrefix(uuid, "0x"), nil
		}
	}
	return "", "", fmt.Errorf("%s has no UUID that its driver would know it by (a device gpu:… of the class %s)", p.Name, hardware.ClassID)
}
