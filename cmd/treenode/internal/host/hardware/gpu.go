package hardware

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// GPUDevice is a card, a MIG instance or an AMD partition, as its driver reports it.
type GPUDevice struct {
	gpu.Facts
	// Location is the card's PCI address. For a part of a card, a slash and the
	// part's name follow: "0000:3b:00.0/mig2" or "0000:05:00.0/part3of8".
	Location string
	// ID is the hardware identifier of a part of a card, as "<kind>:<value>", if any.
	ID string

	// These fields change all the time, and are not published.
	UsedMiB     int64
	Utilization int           // in percent; -1 if unknown
	Processes   []gpu.Process // those that compute, sorted by PID
	Full        bool          // over half of the memory is in use, besides that of Processes
	// Unconfirmed is set by the agent if Full may be due to a job that has just ended.
	Unconfirmed bool

	// Incomplete means that nvidia-smi is missing or failed. The memory, index,
	// instances and processes are then unknown, not absent.
	Incomplete bool
	// LinkUnknown means that nvidia-smi did not report the links.
	LinkUnknown bool
	// Driverless means that its maker's driver does not run the card, and no virtual machine has it.
	Driverless bool
}

// DriverGone is the fault of a card that has become Driverless, as after an update of the kernel.
var DriverGone = gpu.Fault{
	Problem: "its driver is no longer loaded",
	Remedy:  "install the driver for the running kernel and load it; if the card is for virtual machines, bind it to vfio-pci",
}

// setFault makes the GPU unusable because of a fault that nvidia-smi has reported.
func (g *GPUDevice) setFault(fault gpu.Fault) {
	g.Unusable, g.Fault = fault.Problem, fault
	g.Incomplete = false
}

// NoUUID is why an NVIDIA card is unusable while its driver has never opened it.
const NoUUID = "its driver reports no UUID yet; run nvidia-smi once"

// GPUs returns every card and part of a card by the name of its provider, without the
// host's prefix.
func (m *Machine) GPUs() map[string]*GPUDevice {
	all := map[string]*GPUDevice{}
	for _, d := range m.PCI {
		if d.GPU != nil {
			all[partName(d.Address)] = d.GPU
		}
		for _, part := range d.Parts {
			all[partName(part.Location)] = part
		}
	}
	return all
}

// partName returns the name, without the host's prefix, of the provider at a location.
func partName(location string) string {
	return "pci_" + strings.NewReplacer(":", "_", ".", "_", "/", "_").Replace(location)
}

// SetFacts replaces the GPU facts of p, or removes them if f is nil. It does not
// modify the slices and maps that p had.
func SetFacts(p *wire.PopulateProvider, f *gpu.Facts) {
	p.Traits, p.Resources = slices.DeleteFunc(slices.Clone(p.Traits), gpu.IsTrait), maps.Clone(p.Resources)
	delete(p.Resources, gpu.RecordClass)
	if f != nil {
		identifier, metadata := f.Record()
		p.Traits = append(p.Traits, f.Traits()...)
		p.Resources[gpu.RecordClass] = []wire.Device{{Identifier: identifier, Metadata: metadata}}
	}
}

// consoleVendors lists vendors whose display adapters only provide a console, in
// management controllers and virtual machines.
var consoleVendors = map[uint16]string{
	0x1013: "Cirrus Logic",
	0x102b: "Matrox",
	0x1234: "QEMU",
	0x126f: "Silicon Motion",
	0x1414: "Hyper-V",
	0x15ad: "VMware",
	0x18ca: "XGI",
	0x19e5: "Huawei",
	0x1a03: "ASPEED",
	0x1ab8: "Parallels",
	0x1ae0: "Google",
	0x1af4: "virtio",
	0x1b36: "QXL",
	0x1d0f: "Amazon",
	0x80ee: "VirtualBox",
}

// notAGPU returns what a display adapter is if it is a console or integrated
// graphics, and otherwise "". The kernel does not mark either, so IDs decide.
func notAGPU(f PCIFunction) string {
	if vendor, ok := consoleVendors[f.Vendor]; ok {
		return "a console of " + vendor
	}
	const rageXL, es1000 = 0x4752, 0x515e
	switch id := f.Device; f.Vendor {
	case pciIntel:
		// Integrated graphics always has this slot. A virtual machine may put a card there.
		discrete := id>>8 == 0x56 || id>>8 == 0xe2 || id>>8 == 0x49 || id>>4 == 0x0bd
		if strings.HasPrefix(f.Address, "0000:00:02.") && !discrete {
			return "integrated graphics"
		}
	case pciAMD:
		if id == rageXL || id == es1000 {
			return "an ATI console adapter"
		}
		// APUs have these ranges. Strix Halo is one, but is bought for computing.
		inAPURange := id < 0x2000 || (0x9640 <= id && id <= 0x99ff)
		if inAPURange && id != strixHalo {
			return "integrated graphics"
		}
	}
	return ""
}

// noteGPU adds a note that the agent also prints when it publishes.
func (r *scanner) noteGPU(format string, args ...any) {
	r.note(format, args...)
	if len(r.GPUNotes) < maxNotes {
		r.GPUNotes = append(r.GPUNotes, fmt.Sprintf(format, args...))
	}
}

// driverOf returns the name of the driver that a PCI device is bound to, or "".
func (r *scanner) driverOf(address string) string {
	target, err := r.root.readLink(path.Join(pciDir, address, "driver"))
	if err != nil {
		return ""
	}
	return path.Base(target)
}

// readGPUs asks each card's driver about it.
func (r *scanner) readGPUs() {
	var amd map[string][]*GPUDevice
	for i := range r.PCI {
		d := &r.PCI[i]
		if d.Kind != GPU {
			continue
		}
		d.GPU = &GPUDevice{Location: d.Address, Utilization: -1}
		switch {
		case strings.Contains(d.Driver, "vfio") || d.Driver == "pci-stub":
			d.GPU.Unusable = "it is bound to " + d.Driver + ", for virtual machines"
		case d.Vendor == pciNVIDIA:
			r.readNVIDIA(d)
		case d.Vendor == pciAMD:
			if amd == nil {
				amd = ReadKFD(r.root)
			}
			r.readAMD(d, amd)
		default:
			d.GPU.Unusable = "only NVIDIA and AMD GPUs can be assigned to a program"
		}
	}
	r.queryNVIDIA()
	for i := range r.PCI {
		d := &r.PCI[i]
		if d.GPU != nil && len(d.VFs) > 0 {
			d.GPU.Unusable, d.Parts = "it is split into virtual functions, for virtual machines", nil
			d.GPU.Fault, d.GPU.Driverless = gpu.Fault{}, false
		}
		if d.GPU != nil && d.GPU.Unusable != "" && len(d.Parts) == 0 {
			r.noteGPU("GPU %s (%04x:%04x) cannot be used by \"treenode run\": %s", d.Address, d.Vendor, d.Device, d.GPU.Unusable)
		}
	}
}

// wrongDriver returns why a card is unusable if the wanted driver does not know it.
func wrongDriver(d *PCIDevice, wanted string) string {
	if d.Driver == wanted {
		return "the driver " + wanted + " has not initialized it"
	}
	return "it is bound to " + cmp.Or(d.Driver, "no driver") + ", not to " + wanted
}

// addGPUID adds the ID that a driver reports, unless the card has one.
func (d *PCIDevice) addGPUID(value string) {
	if !d.hasGPUID() {
		d.IDs = append(d.IDs, identifierOf(KindGPU, value)...)
	}
}

func (d *PCIDevice) hasGPUID() bool {
	return slices.ContainsFunc(d.IDs, func(id string) bool { return strings.HasPrefix(id, KindGPU+":") })
}
