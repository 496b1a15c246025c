package gpuenv

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

const notListed = "the driver does not list it here; it may have been repartitioned, or be hidden from this container"

// Driver asks this machine's GPU drivers. It is not safe for concurrent use.
type Driver struct {
	Root hardware.Root
	SMI  nvsmi.Runner
	// Query, if not nil, replaces SMI.Query.
	Query func(context.Context) (nvsmi.Report, error)
	// RunDir has the agent's hardware.Record, if it is not empty.
	RunDir string

	// mismatchSince is when nvidia-smi first reported nvsmi.Mismatch.
	mismatchSince time.Time
}

const (
	// maxReadingAge is the age up to which the agent's reading replaces one's own.
	maxReadingAge = 10 * time.Minute
	// briefTimeout is for a driver that was too slow when the agent last asked. It is fast again while
	// some process keeps the cards initialized.
	briefTimeout = 2 * time.Second
)

// query runs nvidia-smi. If that takes too long, it returns the agent's reading and sets byAgent. The
// error is then nil if the agent, too, found the driver slow but working.
func (d *Driver) query(ctx context.Context, last *hardware.NVIDIAReading) (report nvsmi.Report, byAgent bool, err error) {
	recent := last != nil && time.Since(last.At).Abs() <= maxReadingAge
	slow := recent && len(last.Report.Cards) > 0 && last.Took >= nvsmi.DefaultTimeout
	if slow {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, briefTimeout, nvsmi.ErrTimeout)
		defer cancel()
	}
	query := d.SMI.Query
	if d.Query != nil {
		query = d.Query
	}
	report, err = query(ctx)
	switch {
	case errors.Is(err, nvsmi.ErrNotInstalled):
		return report, false, nil
	case !recent || !errors.Is(err, nvsmi.ErrTimeout):
		return report, false, err
	case slow:
		return last.Report, true, nil
	}
	return last.Report, true, err
}

// awaitsAgent reports whether err is a mismatch of the driver's versions for which the agent is about to
// cordon the GPUs. Until it has, every waiting job would start and fail. The mismatch may also be this job's
// own, as in a container, so it no longer counts once the agent has read the driver after it.
func (d *Driver) awaitsAgent(err error, record hardware.Record) bool {
	failure, ok := errors.AsType[*nvsmi.OutputError](err)
	last := record.NVIDIA
	if !ok || failure.Fault != nvsmi.Mismatch {
		d.mismatchSince = time.Time{}
		return false
	}
	if !record.Continuous || last == nil || time.Since(last.At).Abs() > maxReadingAge {
		return false
	}
	if d.mismatchSince.IsZero() {
		d.mismatchSince = time.Now()
	}
	return len(last.Report.Cards) == 0 || last.At.Add(-last.Took).Before(d.mismatchSince)
}

// Check returns the GPUs with the index, processes and faults that their driver
// reports now or, if it is too slow, reported to the agent. If nvidia-smi fails,
// Check also returns its error, and the GPUs can
// still be used by UUID, unless the agent is about to cordon them.
func (d *Driver) Check(ctx context.Context, gpus []GPU) (_ []GPU, err error) {
	gpus = slices.Clone(gpus)
	has := func(v vendor) bool {
		return slices.ContainsFunc(gpus, func(g GPU) bool { return g.vendor == v && !g.simulated })
	}
	var record hardware.Record
	var recordErr error
	if has(nvidia) || has(amd) {
		record, recordErr = hardware.ReadRecord(d.RunDir)
	}
	var report nvsmi.Report
	var byAgent, mismatch bool
	if has(nvidia) {
		report, byAgent, err = d.query(ctx, record.NVIDIA)
		mismatch = d.awaitsAgent(err, record)
	}
	var kfd map[string][]*hardware.GPUDevice
	if has(amd) {
		kfd = hardware.ReadKFD(d.Root)
	}
	for i := range gpus {
		g := &gpus[i]
		g.Unusable, g.Processes = g.facts.Unusable, nil
		g.Full = false
		switch {
		case g.Unusable != "":
		case g.simulated:
			g.indexCertain = g.index != "" && g.facts.Part != gpu.MIG
		case g.vendor == nvidia && mismatch:
			g.Unusable, g.UsableByOthers = nvsmi.Mismatch.Problem, true
		case g.vendor == nvidia:
			d.checkNVIDIA(g, report)
			g.indexCertain = g.indexCertain && !d.Root.HasMPSDaemon() && (!byAgent || !d.Root.HidesCards(report))
			if byAgent { // the memory and the processes may have been the previous job's
				g.Full = false
				g.Processes = slices.DeleteFunc(g.Processes, func(p gpu.Process) bool { return !d.Root.Running(p.PID) })
			}
		case g.vendor == amd:
			checkAMD(g, kfd)
		}
		g.Processes = record.Ignored.Remove(g.Processes)
		g.Full = g.Full && len(g.Processes) == 0 && !g.Shared
		if g.Shared {
			g.Processes = nil // on a shared GPU, they may belong to other claims
		}
	}
	return gpus, cmp.Or(err, recordErr)
}

func (d *Driver) checkNVIDIA(g *GPU, report nvsmi.Report) {
	address, _, _ := strings.Cut(g.location, "/")
	if address != "" && slices.Contains(report.Lost, address) {
		g.Unusable = hardware.LostGPU
		return
	}
	for _, card := range report.Cards {
		if card.UUID == g.uuid {
			g.index, g.indexCertain = strconv.Itoa(card.Index), report.IndicesAreCUDAs()
			g.Unusable, g.Processes = card.Unusable, d.Root.ComputeProcesses(card.Processes)
			g.Full = d.Root.IsFull(card)
			if card.MIG {
				g.Unusable = "it is in MIG mode"
			}
			return
		}
		if address != "" && card.Address == address && card.Unusable != "" && (card.UUID == "" || g.facts.Part == gpu.MIG) {
			g.Unusable = card.Unusable // a broken card may list neither its UUID nor its instances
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
		g.Unusable, g.UsableByOthers = notListed, true
	}
}

func checkAMD(g *GPU, kfd map[string][]*hardware.GPUDevice) {
	address, _, _ := strings.Cut(g.location, "/")
	for _, device := range kfd[address] {
		if device.Location == g.location {
			g.index = device.Index
			g.Processes = device.Processes
			g.Full = device.Full
			g.uuid = rocrUUID(device, kfd)
			return
		}
	}
	if len(kfd) > 0 && g.facts.Index != "" {
		g.Unusable, g.UsableByOthers = notListed, true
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
