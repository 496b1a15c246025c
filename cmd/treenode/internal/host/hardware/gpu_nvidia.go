package hardware

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

const nvidiaDir = "/proc/driver/nvidia"

// LostGPU is why a card is unusable after nvidia-smi has lost contact with it.
const LostGPU = nvsmi.LostGPU

// UnlistedGPU is why a card is unusable if nvidia-smi omits it, as when the driver cannot initialize it.
const UnlistedGPU = "nvidia-smi does not list it"

// nvidiaInformation returns the driver's fields for the card at a PCI address.
func (r Root) nvidiaInformation(address string) (map[string]string, *FileError) {
	text, err := r.text(nvidiaDir + "/gpus/" + address + "/information")
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(line, ":")
		fields[key] = strings.TrimSpace(value)
	}
	return fields, err
}

func isExcluded(fields map[string]string) bool {
	return fields["GPU Excluded"] == "Yes" || fields["Blacklisted"] == "Yes"
}

// NVIDIACard is a card that NVIDIA's driver runs.
type NVIDIACard struct {
	Address, UUID string
	// Minor is the number of the card's device file. It is not the card's index, and can change at a reboot.
	Minor int
}

// NVIDIACards returns the cards in the order of their addresses, which is that of nvidia-smi.
func (r Root) NVIDIACards() (cards []NVIDIACard) {
	addresses, _ := r.list(nvidiaDir + "/gpus") // there are no cards without the driver
	for _, address := range slices.Sorted(slices.Values(addresses)) {
		fields, _ := r.nvidiaInformation(address) // after an error, the card has no minor number
		if minor, err := strconv.Atoi(fields["Device Minor"]); err == nil && !isExcluded(fields) {
			cards = append(cards, NVIDIACard{address, fields["GPU UUID"], minor})
		}
	}
	return cards
}

// readNVIDIA reads what /proc knows about a card. That is enough to use it by UUID.
func (r *scanner) readNVIDIA(d *PCIDevice) {
	g := d.GPU
	fields, err := r.root.nvidiaInformation(d.Address)
	if err != nil {
		g.Unusable, g.Driverless = wrongDriver(d, "nvidia"), true
		return
	}
	g.Model = fields["Model"]
	if g.Model == "" || g.Model == "Unknown" {
		g.Model = fmt.Sprintf("NVIDIA %04X", d.Device)
	}
	if isExcluded(fields) {
		g.Unusable = "the driver excludes it"
		return
	}
	g.Incomplete, g.LinkUnknown = true, true
	names, _ := r.root.list(nvidiaDir + "/capabilities/gpu" + fields["Device Minor"] + "/mig") // most cards have none
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "gi") }) {
		g.Unusable = "it is split into MIG instances, which cannot be listed without nvidia-smi"
	} else if !d.hasGPUID() {
		g.Unusable = NoUUID
	}
}

// gpuNodes returns the NUMA nodes that are the memory of NVIDIA's cards, as on Grace Hopper.
func (r Root) gpuNodes() []int {
	var nodes []int
	addresses, _ := r.list(nvidiaDir + "/gpus") // there are none without the driver
	for _, address := range addresses {
		text, _ := r.text(nvidiaDir + "/gpus/" + address + "/numa_status") // other cards have no such file
		var node int
		if _, err := fmt.Sscanf(text, "Node: %d", &node); err == nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// queryNVIDIA completes the cards from nvidia-smi.
func (r *scanner) queryNVIDIA() {
	cards := map[string]*PCIDevice{}
	for i, d := range r.PCI {
		if d.GPU != nil && d.GPU.Incomplete {
			cards[d.Address] = &r.PCI[i]
		}
	}
	if r.smi == nil || len(cards) == 0 {
		return
	}
	start := time.Now()
	report, err := r.smi.Query(r.ctx)
	r.NVIDIA = r.root.newNVIDIAReading(report, time.Since(start))
	if err == nil && !slices.ContainsFunc(report.Cards, func(c nvsmi.Card) bool { return cards[c.Address] != nil }) {
		err = fmt.Errorf("nvidia-smi lists none of the cards in %s", nvidiaDir)
	}
	if errors.Is(err, nvsmi.ErrTimeout) || r.NVIDIA.Took >= SlowDriver {
		r.noteGPU("nvidia-smi is slow, which usually means that persistence mode is off: run \"nvidia-smi -pm 1\" as root, and see docs/operating/gpus.md, \"A slow driver\"")
	}
	if err != nil {
		r.noteGPU("%v: cannot read the memory, links, MIG instances and processes of the NVIDIA GPUs", err)
		for _, d := range cards {
			d.GPU.Fault = r.driverFault(err)
		}
	} else {
		r.NVIDIADriver = report.DriverVersion
		r.addReport(cards, report)
		r.dropExitedProcesses(cards)
	}
	for _, address := range report.Lost {
		if d := cards[address]; d != nil {
			d.GPU.setFault(gpu.Fault{Problem: LostGPU, Remedy: nvsmi.RebootRemedy})
		}
	}
}

// driverFault returns the fault of all cards that a failure of nvidia-smi proves, if any.
func (r *scanner) driverFault(err error) gpu.Fault {
	if failure, ok := errors.AsType[*nvsmi.OutputError](err); ok {
		return failure.Fault
	}
	if errors.Is(err, nvsmi.ErrTimeout) && r.smi.Timeout >= nvsmi.LongTimeout {
		return nvsmi.Hang
	}
	return gpu.Fault{}
}

func (r *scanner) addReport(cards map[string]*PCIDevice, report nvsmi.Report) {
	var groups [][]int
	var err error
	if len(report.Cards) > 1 {
		if groups, err = r.smi.Links(r.ctx); err != nil {
			r.noteGPU("%v: cannot read the links between the NVIDIA GPUs", err)
		}
	}
	for _, d := range cards {
		d.GPU.setFault(gpu.Fault{Problem: UnlistedGPU, Remedy: nvsmi.RebootRemedy})
		d.GPU.LinkUnknown = err != nil
	}
	for _, card := range report.Cards {
		d, index := cards[card.Address], card.Index
		if d == nil {
			continue
		}
		d.addGPUID(card.UUID)
		g := d.GPU
		g.Model = cmp.Or(card.Model, g.Model)
		g.Index = strconv.Itoa(index)
		g.Unusable = card.Unusable
		g.Fault = card.Fault
		g.Link = 1 + slices.IndexFunc(groups, func(group []int) bool { return slices.Contains(group, index) })
		g.MemoryMiB = card.MemoryMiB
		g.UsedMiB = card.UsedMiB
		g.Full = r.root.IsFull(card)
		g.Utilization = card.Utilization
		if card.Unified {
			g.MemoryMiB = r.MemoryKB / 1024
		}
		g.Processes = r.root.ComputeProcesses(card.Processes)
		if !card.MIG || (g.Unusable != "" && g.Fault.IsZero()) {
			continue
		}
		g.Unusable = cmp.Or(g.Unusable, "it is in MIG mode")
		for _, in := range card.Instances {
			d.Parts = append(d.Parts, &GPUDevice{
				Facts: gpu.Facts{
					Model: g.Model + " MIG " + in.Profile, MemoryMiB: in.MemoryMiB, Index: fmt.Sprintf("%d:%d", index, in.Index), Part: gpu.MIG,
					Unusable: card.Unusable, Fault: card.Fault,
				},
				Location: fmt.Sprintf("%s/mig%d", d.Address, in.Index), ID: KindGPU + ":" + in.UUID,
				UsedMiB: in.UsedMiB, Utilization: -1, Processes: r.root.ComputeProcesses(in.Processes),
			})
		}
	}
}

// dropExitedProcesses removes the processes that have exited since nvidia-smi listed them, which
// can be seconds ago. Like hidden ones, they have no user, so only a second query tells them apart.
func (r *scanner) dropExitedProcesses(cards map[string]*PCIDevice) {
	query := sync.OnceValues(func() (nvsmi.Report, error) { return r.smi.Query(r.ctx) })
	exited := func(p gpu.Process) bool {
		if p.User != "" {
			return false
		}
		report, err := query()
		return err == nil && !report.HasProcess(p.PID)
	}
	for _, d := range cards {
		for _, g := range append([]*GPUDevice{d.GPU}, d.Parts...) {
			g.Processes = slices.DeleteFunc(g.Processes, exited)
		}
	}
}

// ComputeProcesses returns the processes that occupy their GPU, with their users.
func (r Root) ComputeProcesses(all []nvsmi.Process) []gpu.Process {
	var list []gpu.Process
	for _, p := range all {
		if p.Computes() {
			list = append(list, r.describeProcess(p.PID, p.Name, p.MemoryMiB))
		}
	}
	return sortedByPID(desktopPrograms.Remove(list))
}
