package agentcmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
)

func TestPrintGPUs(t *testing.T) {
	m := &hardware.Machine{NVIDIADriver: "560.1", PCI: []hardware.PCIDevice{{Kind: hardware.NIC}, {
		Vendor: 0x10de, Device: 0x20b5, Class: 0x030200, Driver: "nvidia", IDs: []string{"gpu:GPU-a"},
		GPU:   &hardware.GPUDevice{Location: "0000:01:00.0", Model: "A100", MemoryMiB: 81920, Index: "0", Link: 1, Unusable: "it is in MIG mode"},
		Parts: []*hardware.GPUDevice{{Location: "0000:01:00.0/mig0", Processes: []gpu.Process{{PID: 7, User: "eva", Program: "python"}}}},
	}}}
	const want = ` with NVIDIA's driver 560.1:
0000:01:00.0  A100, 81920 MiB (80 GiB), index 0, link group 1
  gpu:GPU-a
  not usable: it is in MIG mode
  PCI ID and class 10de:20b5 030200, driver nvidia
0000:01:00.0/mig0  unknown model
  used by pid 7 (python) of eva
`
	var out strings.Builder
	if err := printGPUs(&out, m); err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("got error %v and output\n%s\nwant it to end with\n%s", err, &out, want)
	}
}
