package diagnosis

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestSlowDrivers(t *testing.T) {
	t.Parallel()
	host := func(name string, usage *wire.GPUUsage) wire.HostStatus {
		return wire.HostStatus{Name: name, GPUs: []wire.GPUStatus{{Usage: usage}}}
	}
	hosts := []wire.HostStatus{host("new", nil), host("fast", &wire.GPUUsage{}), host("gone", &wire.GPUUsage{DriverSeconds: 9, Stale: true})}
	var f Findings
	SlowDrivers(hosts, &f)
	SlowDrivers(append(hosts, host("cold", &wire.GPUUsage{DriverSeconds: 12})), &f)
	if len(f) != 1 || !strings.Contains(f[0].Found, "on cold (12 s):") || !strings.Contains(f[0].Fix, "nvidia-smi -pm 1") {
		t.Errorf("got %+v, want one finding that recommends persistence mode for cold", f)
	}
}
