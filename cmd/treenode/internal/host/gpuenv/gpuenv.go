package gpuenv

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

type vendor uint8

const (
	otherVendor vendor = iota
	nvidia
	amd
	gaudi
)

// GPU is a claimed GPU or Gaudi accelerator.
type GPU struct {
	Provider string // UUID
	Name     string
	// Unusable is why a job cannot run on it; empty if it can.
	Unusable string
	// UsableByOthers is set if Unusable may apply only to this job, such as one in a container.
	UsableByOthers bool
	// Processes are the compute processes on the GPU. Driver.Check fills them in, unless jobs share
	// the GPU.
	Processes []gpu.Process
	// Full is set by Driver.Check if the GPU has no Processes and is not shared, but is over half full.
	Full bool
	// Shared is set if an allocation ratio lets other jobs use the GPU too.
	Shared bool

	vendor    vendor
	facts     gpu.Facts
	simulated bool   // an example GPU that does not physically exist
	location  string // as in hardware.GPUDevice
	uuid      string // as the vendor's libraries write it; empty if it has none
	// index is the best known index, and indexCertain is set if the vendor's libraries
	// are sure to use it.
	index        string
	indexCertain bool
}

// Problem returns why a new job must not start on the GPU, as in "not usable: it is in MIG mode", or "".
func (g GPU) Problem() string {
	switch {
	case g.Unusable != "":
		return "not usable: " + g.Unusable
	case g.Full:
		return gpu.FullMemory.UnclaimedReason()
	case len(g.Processes) > 0:
		return g.Processes[0].UnclaimedReason()
	}
	return ""
}

// CardIn returns the GPU's card in a report. It reports false for a MIG instance.
func (g GPU) CardIn(report nvsmi.Report) (nvsmi.Card, bool) {
	i := slices.IndexFunc(report.Cards, func(c nvsmi.Card) bool { return g.uuid != "" && c.UUID == g.uuid })
	if i < 0 {
		return nvsmi.Card{}, false
	}
	return report.Cards[i], true
}

// NVIDIAAddress returns the PCI address of the GPU's card, and whether the card is a real NVIDIA card.
func (g GPU) NVIDIAAddress() (string, bool) {
	address, _, _ := strings.Cut(g.location, "/")
	return address, g.vendor == nvidia && !g.simulated
}

// FromClaim returns the GPUs among the claimed providers. It returns an error if
// programs could not tell one of them from other GPUs.
func FromClaim(claimed []devicelock.Claimed) ([]GPU, error) {
	var gpus []GPU
	for _, c := range claimed {
		if module := gaudiModule(c); module != "" {
			gpus = append(gpus, GPU{Provider: c.UUID, Name: c.Name, vendor: gaudi, index: module})
		}
		if !devicelock.HasGPU(c.Amounts) {
			continue
		}
		g, err := newGPU(c)
		if err != nil {
			return nil, err
		}
		gpus = append(gpus, g)
	}
	return gpus, nil
}

func gaudiModule(c devicelock.Claimed) string {
	const class = "PCI_DEVICE"
	if c.Amounts[class] == 0 || len(c.Resources[class]) != 1 {
		return ""
	}
	_, module, _ := strings.Cut(c.Resources[class][0].Metadata, hardware.ModuleSeparator)
	return module
}

func newGPU(c devicelock.Claimed) (GPU, error) {
	var units int64
	for _, class := range devicelock.GPUClasses {
		if c.Amounts[class] > 0 {
			units += c.Inventories[class].Total
		}
	}
	if units > 1 {
		return GPU{}, fmt.Errorf("provider %s has %d GPUs, and the claim does not say which of them it holds", c.Name, units)
	}
	g := GPU{Provider: c.UUID, Name: c.Name, facts: gpu.Read(c.Traits, "", ""), simulated: slices.Contains(c.Traits, gpu.TraitSimulated)}
	for _, record := range c.Resources[gpu.RecordClass] {
		g.facts = gpu.Read(c.Traits, record.Identifier, record.Metadata)
	}
	for _, device := range c.Resources[gpu.Class] {
		g.location = device.Identifier
	}
	if device, ok := c.Device(); ok {
		g.Shared = device.Amount < device.Capacity
	}
	g.Unusable, g.index = g.facts.Unusable, g.facts.Index
	if slices.ContainsFunc(c.Traits, func(t string) bool { return strings.HasPrefix(t, "CUSTOM_PCI_1002_") }) {
		g.vendor = amd
	}
	for _, device := range c.Resources[hardware.ClassID] {
		switch id, ok := strings.CutPrefix(device.Identifier, hardware.KindGPU+":"); {
		case !ok:
		case strings.HasPrefix(id, "GPU-") || strings.HasPrefix(id, "MIG-"):
			g.vendor, g.uuid = nvidia, id
		case g.vendor == amd:
			g.uuid = "GPU-" + strings.TrimPrefix(id, "0x")
		}
	}
	if g.uuid == "" && g.Unusable == "" && (g.vendor != amd || g.index == "") {
		return GPU{}, fmt.Errorf("%s has no GPU UUID to pass to the driver (its provider lacks a device gpu:… of class %s)", c.Name, hardware.ClassID)
	}
	return g, nil
}

// Naming selects whether the environment variables identify GPUs by index or by UUID.
type Naming uint8

// The namings.
const (
	// UUIDs uses UUIDs, except for an AMD GPU that has no UUID of its own.
	UUIDs Naming = iota
	// Auto uses indices for NVIDIA's GPUs if they are certain, and otherwise UUIDs.
	// AMD's get UUIDs, because programs read HIP's variable, which always has indices.
	Auto
	// Indices uses indices even if they are uncertain.
	Indices
)

// The variables that select GPUs.
const (
	cudaVisible   = "CUDA_VISIBLE_DEVICES"
	cudaOrder     = "CUDA_DEVICE_ORDER"
	nvidiaVisible = "NVIDIA_VISIBLE_DEVICES" // read by NVIDIA's container toolkit
	rocrVisible   = "ROCR_VISIBLE_DEVICES"
	hipVisible    = "HIP_VISIBLE_DEVICES" // indices into the GPUs that rocrVisible selects
	openCLVisible = "GPU_DEVICE_ORDINAL"
	gaudiVisible  = "HABANA_VISIBLE_MODULES"
)

// Environ returns env with the variables that select exactly the given GPUs, and
// without inherited ones that would contradict them.
func Environ(env []string, gpus []GPU, naming Naming) ([]string, error) {
	var uuids, indices, ordinals, modules []string
	maker, certain := otherVendor, true
	for _, g := range gpus {
		switch {
		case g.Unusable != "":
			return nil, errors.New(g.Name + " is " + g.Problem())
		case g.vendor == gaudi:
			modules = append(modules, g.index)
			continue
		case maker != otherVendor && g.vendor != maker:
			return nil, errors.New("the claim has GPUs of two vendors, but a program can be restricted to GPUs of only one")
		case naming == Indices && (g.index == "" || g.facts.Part == gpu.MIG):
			return nil, fmt.Errorf("%s cannot be selected by device index; use UUIDs", g.Name)
		}
		maker = g.vendor
		certain = certain && g.indexCertain
		uuids = append(uuids, g.uuid)
		indices = append(indices, g.index)
		ordinals = append(ordinals, fmt.Sprint(len(ordinals)))
	}
	var set []string
	add := func(name string, values ...string) { set = append(set, name+"="+strings.Join(values, ",")) }
	switch maker {
	case nvidia:
		// An MPS server renumbers the GPUs if it was itself given a list.
		underMPS := slices.ContainsFunc(env, func(s string) bool { return nameOf(s) == "CUDA_MPS_PIPE_DIRECTORY" })
		indicesAreSafe := naming == Auto && certain && !underMPS
		if naming == Indices || indicesAreSafe {
			add(cudaVisible, indices...)
			add(cudaOrder, "PCI_BUS_ID")
		} else {
			add(cudaVisible, uuids...)
		}
		add(nvidiaVisible, uuids...)
	case amd:
		for i := range uuids {
			if naming == Indices || uuids[i] == "" {
				uuids[i] = indices[i]
			}
		}
		add(rocrVisible, uuids...)
		add(hipVisible, ordinals...)
	default:
		add(cudaVisible)
		add(rocrVisible)
		add(hipVisible) // Ray refuses to start if only the other is set
		add(nvidiaVisible, "void")
	}
	cleared := []string{cudaVisible, nvidiaVisible, rocrVisible, hipVisible, openCLVisible}
	if len(modules) > 0 {
		add(gaudiVisible, modules...)
		cleared = append(cleared, "HABANA_VISIBLE_DEVICES")
	}
	for _, setting := range set {
		cleared = append(cleared, nameOf(setting))
	}
	kept := slices.DeleteFunc(slices.Clone(env), func(s string) bool { return slices.Contains(cleared, nameOf(s)) })
	return append(kept, set...), nil
}

// Renumber adapts the result of Environ to a process that can open no other GPUs. CUDA then counts the job's GPUs from 0.
// UUIDs are not changed.
func Renumber(env []string) []string {
	env = slices.Clone(env)
	for i, setting := range env {
		value, ok := strings.CutPrefix(setting, cudaVisible+"=")
		if !ok || value == "" || strings.Trim(value, "0123456789,") != "" {
			continue
		}
		indices := strings.Split(value, ",")
		for n := range indices {
			indices[n] = fmt.Sprint(n)
		}
		env[i] = cudaVisible + "=" + strings.Join(indices, ",")
	}
	return env
}

func nameOf(setting string) string {
	name, _, _ := strings.Cut(setting, "=")
	return name
}
