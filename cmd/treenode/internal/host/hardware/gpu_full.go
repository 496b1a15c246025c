package hardware

import (
	"math"
	"path"

	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

// MemoryUse tells whether a card's memory is over half full. It leaves out the memory of the listed compute
// processes: they count as use by themselves, and may have exited since the reading. It is zero for a card that
// is split, or that shares memory with the host, whose file cache can fill it.
type MemoryUse struct {
	excessMiB int64         // in use beyond half of the memory
	others    []gpu.Process // the listed processes that are included, such as a desktop's
}

// Full reports whether over half of the memory is in use, without that of the ignored programs.
func (m MemoryUse) Full(ignored Programs) bool {
	excess := m.excessMiB
	for _, p := range m.others {
		if ignored.match(p) {
			excess -= p.MemoryMiB
		}
	}
	return excess > 0
}

// NVIDIAMemory returns the MemoryUse of a card.
func (r Root) NVIDIAMemory(card nvsmi.Card) MemoryUse {
	m := MemoryUse{excessMiB: card.UsedMiB - card.MemoryMiB/2}
	if m.excessMiB <= 0 || card.MemoryMiB == 0 || card.MIG || card.Coherent {
		return MemoryUse{}
	}
	for _, listed := range card.Processes {
		if p := r.describeProcess(listed.PID, listed.Name, listed.MemoryMiB); listed.Computes() && !desktopPrograms.match(p) {
			m.excessMiB -= p.MemoryMiB
		} else {
			m.others = append(m.others, p)
		}
	}
	return m
}

// amdMemory returns the MemoryUse of a node whose UsedMiB is that of its processes.
func (r Root) amdMemory(node kfdNode) MemoryUse {
	dir := path.Join(pciDir, node.address)
	device, _ := r.hex(dir+"/device", 16) // a missing file counts as zero
	used, _ := r.number(dir+"/mem_info_vram_used", 0, math.MaxInt64)
	if node.MemoryMiB == 0 || node.Part == gpu.Partition || device == strixHalo || device == mi300A {
		return MemoryUse{}
	}
	return MemoryUse{excessMiB: used>>20 - node.UsedMiB - node.MemoryMiB/2}
}
