package hardware

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/gpu"
)

const (
	// kfdDir belongs to KFD, the compute interface of the driver amdgpu.
	kfdDir = "/sys/class/kfd/kfd"
	// minKFDProcessBytes is the GPU memory from which a process counts as using the GPU. Merely
	// opening it allocates less.
	minKFDProcessBytes = 16 << 20
	// These are the device IDs of the GPUs that use the host's memory.
	strixHalo, mi300A = 0x1586, 0x74a0
)

// kfdNode is a GPU node of KFD's topology.
type kfdNode struct {
	*GPUDevice
	address string
	gpuID   string // names the node in KFD's list of processes
	hive    uint64 // shared by nodes that XGMI connects; 0 if none
}

// ReadKFD returns AMD's GPUs by the PCI address of their card. A card has one entry,
// or one for each partition. Model is not set, and ID is the raw unique ID, if any.
//
// Like ROCr, it counts only the nodes that this process may read.
func ReadKFD(root Root) map[string][]*GPUDevice {
	var nodes []kfdNode
	for _, number := range root.numberedEntries(kfdDir + "/topology/nodes") {
		if node, ok := root.readKFDNode(fmt.Sprintf("%s/topology/nodes/%d", kfdDir, number)); ok {
			node.Index = strconv.Itoa(len(nodes))
			nodes = append(nodes, node)
		}
	}
	cards := map[string][]*GPUDevice{}
	if len(nodes) == 0 {
		return cards
	}
	hiveSizes := map[uint64]int{}
	for _, node := range nodes {
		cards[node.address] = append(cards[node.address], node.GPUDevice)
		hiveSizes[node.hive]++
	}
	var hives []uint64
	for _, node := range nodes {
		if node.hive != 0 && hiveSizes[node.hive] > 1 && !slices.Contains(hives, node.hive) {
			hives = append(hives, node.hive)
		}
		node.Link, node.Location = 1+slices.Index(hives, node.hive), node.address
		if parts := cards[node.address]; len(parts) > 1 {
			node.Part = gpu.Partition
			node.Location += fmt.Sprintf("/part%dof%d", slices.Index(parts, node.GPUDevice), len(parts))
		}
	}
	root.addKFDProcesses(nodes)
	for _, node := range nodes {
		node.Full = root.isFullKFD(node)
	}
	return cards
}

// readKFDNode returns false for a CPU and for a node that cannot be read.
func (r Root) readKFDNode(dir string) (kfdNode, bool) {
	p := r.kfdProperties(dir)
	if p["simd_count"] == 0 {
		return kfdNode{}, false
	}
	// A partition has its number in place of the PCI function.
	location := p["location_id"]
	slot := fmt.Sprintf("%04x:%02x:%02x.", p["domain"], location>>8&0xff, location>>3&0x1f)
	node := kfdNode{GPUDevice: &GPUDevice{Utilization: -1}, address: slot + strconv.FormatUint(location&7, 10), hive: p["hive_id"]}
	class, err := r.hex(path.Join(pciDir, node.address, "class"), 24)
	isDisplayOrAccelerator := class>>16 == 0x03 || class>>16 == 0x12
	if err != nil || !isDisplayOrAccelerator {
		node.address = slot + "0"
	}
	if p["unique_id"] != 0 {
		node.ID = fmt.Sprintf("%016x", p["unique_id"])
	}
	node.gpuID, _ = r.text(dir + "/gpu_id") // without it, no process is found
	for _, number := range r.numberedEntries(dir + "/mem_banks") {
		const publicVRAM, privateVRAM = 1, 2
		if bank := r.kfdProperties(fmt.Sprintf("%s/mem_banks/%d", dir, number)); bank["heap_type"] == publicVRAM || bank["heap_type"] == privateVRAM {
			node.MemoryMiB += int64(bank["size_in_bytes"] >> 20)
		}
	}
	return node, true
}

// kfdProperties reads the lines "name number" of dir/properties. Names vary between
// kernels, so anything else is skipped.
func (r Root) kfdProperties(dir string) map[string]uint64 {
	text, _ := r.text(dir + "/properties") // an unreadable file has no properties
	properties := map[string]uint64{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, " ")
		if n, err := strconv.ParseUint(strings.TrimSpace(value), 10, 64); err == nil {
			properties[name] = n
		}
	}
	return properties
}

// addKFDProcesses finds the processes with a queue or memory on each node. KFD also
// lists processes that have merely opened it. Files vanish as processes exit.
func (r Root) addKFDProcesses(nodes []kfdNode) {
	for _, pid := range r.numberedEntries(kfdDir + "/proc") {
		dir := fmt.Sprintf("%s/proc/%d", kfdDir, pid)
		hasQueue := map[string]bool{}
		for _, queue := range r.numberedEntries(dir + "/queues") {
			if id, err := r.text(fmt.Sprintf("%s/queues/%d/gpuid", dir, queue)); err == nil {
				hasQueue[id] = true
			}
		}
		for _, node := range nodes {
			if bytes, _ := r.number(dir+"/vram_"+node.gpuID, 0, math.MaxInt64); hasQueue[node.gpuID] || bytes >= minKFDProcessBytes {
				node.Processes = desktopPrograms.Remove(append(node.Processes, r.describeProcess(pid, "", bytes>>20)))
				node.UsedMiB += bytes >> 20
			}
		}
	}
}

// readAMD completes a card from sysfs and from the result of ReadKFD.
func (r *scanner) readAMD(d *PCIDevice, kfd map[string][]*GPUDevice) {
	dir, nodes := path.Join(pciDir, d.Address), kfd[d.Address]
	// If KFD is hidden from the agent, a card can still be used by UUID.
	if len(nodes) == 0 && (len(kfd) > 0 || !d.hasGPUID()) {
		d.GPU.Unusable, d.GPU.Driverless = wrongDriver(d, "amdgpu"), true
		return
	}
	if len(nodes) == 1 {
		d.GPU = nodes[0]
		d.addGPUID(d.GPU.ID)
		d.GPU.ID = ""
	}
	g := d.GPU
	g.Model = r.amdModel(d)
	if bytes, err := r.root.number(dir+"/mem_info_vram_total", 1<<20, math.MaxInt64); err == nil && g.MemoryMiB == 0 {
		g.MemoryMiB = bytes >> 20
	}
	if bytes, err := r.root.number(dir+"/mem_info_vram_used", 0, math.MaxInt64); err == nil {
		g.UsedMiB = bytes >> 20
	}
	if percent, err := r.root.number(dir+"/gpu_busy_percent", 0, 100); err == nil {
		g.Utilization = int(percent)
	}
	if len(nodes) < 2 {
		return
	}
	g.Unusable, d.Parts = "it is split into partitions", nodes
	for _, part := range nodes {
		part.Model, part.MemoryMiB = g.Model, cmp.Or(part.MemoryMiB, g.MemoryMiB/int64(len(nodes)))
		if part.ID != "" {
			part.ID = kindPartition + ":" + part.ID + strings.TrimPrefix(part.Location, d.Address)
		}
	}
}

// amdServerModels names AMD's server cards by device ID. Their product_name, if they
// have one, may describe the board and not the model. A virtual function (VF), which is
// what a virtual machine sees, has an ID of its own and no product_name.
var amdServerModels = map[uint16]string{
	0x738c: "Instinct MI100", 0x738e: "Instinct MI100",
	0x7408: "Instinct MI250X",
	0x740c: "Instinct MI250X/MI250",
	0x740f: "Instinct MI210", 0x7410: "Instinct MI210 VF",
	0x74a0: "Instinct MI300A",
	0x74a1: "Instinct MI300X", 0x74b5: "Instinct MI300X VF",
	0x74a2: "Instinct MI308X", 0x74b6: "Instinct MI308X VF",
	0x74a5: "Instinct MI325X", 0x74b9: "Instinct MI325X VF",
	0x74a8: "Instinct MI308X HF", 0x74bc: "Instinct MI308X HF VF",
	0x74a9: "Instinct MI300X HF", 0x74bd: "Instinct MI300X HF VF",
	0x75a0: "Instinct MI350X", 0x75b0: "Instinct MI350X VF",
	0x75a3: "Instinct MI355X", 0x75b3: "Instinct MI355X VF",
	0x73ae: "Radeon Pro V620 VF",
	0x7461: "Radeon Pro V710 VF",
}

// amdModel returns a card's name. Consumer cards have it only in libdrm's table.
func (r *scanner) amdModel(d *PCIDevice) string {
	if model, ok := amdServerModels[d.Device]; ok {
		return "AMD " + model
	}
	dir := path.Join(pciDir, d.Address)
	if name, err := r.root.text(dir + "/product_name"); err == nil && len(gpu.Words(name)) > 0 {
		return name
	}
	if revision, err := r.root.hex(dir+"/revision", 8); err == nil {
		table, _ := r.root.text("/usr/share/libdrm/amdgpu.ids") // optional
		key := fmt.Sprintf("%04X,\t%02X,\t", d.Device, revision)
		for line := range strings.Lines(table) {
			if name, ok := strings.CutPrefix(line, key); ok {
				return strings.TrimSpace(name)
			}
		}
	}
	return fmt.Sprintf("AMD %04X", d.Device)
}
