package gpuenv

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

const notListed = "the driver does not list it here; it may have been repartitioned, or be hidden from this container"

// Driver asks this machine's GPU drivers. It is not safe for concurrent use.
type Driver struct {
	Root hardware.Root
	SMI  nvsmi.Runner
}

// Check returns the GPUs with the index, processes and faults that their driver
// reports now. If nvidia-smi fails, Check also returns its error, and the GPUs can
// still be used by UUID.
func (d *Driver) Check(ctx context.Context, gpus []GPU) (_ []GPU, err error) {
	gpus = slices.Clone(gpus)
	has := func(v vendor) bool {
		return slices.ContainsFunc(gpus, func(g GPU) bool { return g.vendor == v && !g.simulated })
	}
	var report nvsmi.Report
	if has(nvidia) {
		if report, err = d.SMI.Query(ctx); errors.Is(err, nvsmi.ErrNotInstalled) {
			err = nil
		}
	}
	var kfd map[string][]*hardware.GPUDevice
	if has(amd) {
		kfd = hardware.ReadKFD(d.Root)
	}
	for i := range gpus {
		g := &gpus[i]
		g.Unusable, g.Processes = g.facts.Unusable, nil
		switch {
		case g.Unusable != "":
		case g.simulated:
			g.indexCertain = g.index != "" && g.facts.Part != gpu.MIG
		case g.vendor == nvidia:
			d.checkNVIDIA(g, report)
		case g.vendor == amd:
			checkAMD(g, kfd)
		}
		if g.shared {
			g.Processes = nil // on a shared GPU, they may belong to other claims
		}
	}
	return gpus, err
}

func (d *Driver) checkNVIDIA(g *GPU, report nvsmi.Report) {
	if address, _, _ := strings.Cut(g.location, "/"); address != "" && slices.Contains(report.Lost, address) {
		g.Unusable = hardware.LostGPU
		return
	}
	for _, card := range report.Cards {
		if card.UUID == g.uuid {
			g.index, g.indexCertain = strconv.Itoa(card.Index), report.IndicesAreCUDAs()
			g.Unusable, g.Processes = card.Unusable, d.Root.ComputeProcesses(card.Processes)
			if card.MIG {
				g.Unusable = "it is in MIG mode"
			}
			return
		}
		for _, instance := range card.Instances {
			if instance.UUID == g.uuid {
				g.Unusable, g.Processes = card.Unusable, d.Root.ComputeProcesses(instance.Processes)
				return
			}
		}
	}
	// A GPU without a published index was never seen by nvidia-smi, so its absence
	// proves nothing.
	if len(report.Cards) > 0 && g.facts.Index != "" {
		g.Unusable = notListed
	}
}

func checkAMD(g *GPU, kfd map[string][]*hardware.GPUDevice) {
	address, _, _ := strings.Cut(g.location, "/")
	for _, device := range kfd[address] {
		if device.Location == g.location {
			g.index, g.Processes, g.uuid = device.Index, device.Processes, rocrUUID(device, kfd)
			return
		}
	}
	if len(kfd) > 0 && g.facts.Index != "" {
		g.Unusable = notListed
	}
}

// rocrUUID returns the UUID by which ROCr (AMD's runtime) selects a device, or "" if there is none.
// ROCr uses the ID from the kernel's KFD interface. Some kernels lack that one, although they have the
// sysfs ID that the agent publishes.
func rocrUUID(device *hardware.GPUDevice, kfd map[string][]*hardware.GPUDevice) string {
	if device.ID == "" {
		return ""
	}
	for _, devices := range kfd {
		if slices.ContainsFunc(devices, func(other *hardware.GPUDevice) bool { return other != device && other.ID == device.ID }) {
			return ""
		}
	}
	return "GPU-" + device.ID
}
