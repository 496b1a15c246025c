package hardware

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
)

// TestOptionalFiles has each of these cases alone, but is slow.
func TestUnusableHardwareIsLeftOut(t *testing.T) {
	const (
		nic = "/sys/devices/pci0000:3a/0000:3a:00.0/0000:3b:00.0/"
		sdb = "/sys/devices/pci0000:16/0000:16:02.0/0000:18:00.0/host0/target0:2:1/0:2:1:0/block/sdb/"
	)
	f := loadFixture(t, "numa")
	f[sdb+"removable"] = "1\n"
	f["/sys/devices/pci0000:b0/0000:b0:02.0/0000:b1:00.0/nvme/nvme0/nvme0n1/size"] = "0\n"
	f[nic+"numa_node"], f[nic+"sriov_numvfs"] = "7\n", "5\n"
	f[nodeDir+"/node1/cpulist"] = "2-3\n"
	tree := summarize(t, f.read(t))
	for text, want := range map[string]bool{
		"disk_sda": true, "disk_sdb": false, "disk_nvme0n1": false, "host/pci_0000_3b_00_0 SRIOV_NET_VF 4": true, "NUMA1 VCPU 2": true,
	} {
		if got := strings.Contains(tree, text); got != want {
			t.Errorf("got %q: %t, want %t in\n%s", text, got, want, tree)
		}
	}
}

// A driver that is only slow must not take its cards out of service.
func TestOnlyALongTimeoutIsAFault(t *testing.T) {
	for _, test := range []struct {
		err     error
		timeout time.Duration
		want    gpu.Fault
	}{
		{nvsmi.ErrTimeout, nvsmi.LongTimeout, nvsmi.Hang},
		{nvsmi.ErrTimeout, nvsmi.LongTimeout - 1, gpu.Fault{}},
		{errors.New("killed"), nvsmi.LongTimeout, gpu.Fault{}},
	} {
		r := &scanner{smi: &nvsmi.Runner{Timeout: test.timeout}}
		if got := r.driverFault(test.err); got != test.want {
			t.Errorf("%v with a timeout of %v: got %+v, want %+v", test.err, test.timeout, got, test.want)
		}
	}
}

// A job's claim records the PID that the job has in its own namespace.
func TestProcessInNestedContainers(t *testing.T) {
	root := fixture{"/proc/900/status": "Name:\tsh\nState:\tS\nPPid:\t800\nUid:\t0\t0\t0\t0\nNSpid:\t900\t50\t3\n"}.write(t)
	if got, ok := root.Process(900); !ok || got.OwnPID != 3 || got.Parent != 800 {
		t.Errorf("got %+v, %t; want the own PID 3 and the parent 800", got, ok)
	}
}
