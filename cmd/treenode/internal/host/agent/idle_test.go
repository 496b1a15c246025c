package agent

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
)

func TestIdleTime(t *testing.T) {
	t.Parallel()
	type reading = hardware.GPUDevice
	python := []gpu.Process{{PID: 1}}
	notebook := reading{Processes: python, UsedMiB: 9000}
	for _, tt := range []struct {
		name     string
		readings []reading
		want     int64 // minutes
	}{
		{"a forgotten notebook", []reading{notebook, notebook, notebook}, 2},
		{"a little work", []reading{notebook, {Processes: python, UsedMiB: 9000, Utilization: 1}, notebook, notebook}, 1},
		{"work between readings", []reading{notebook, notebook, {Processes: python, UsedMiB: 9500}}, 0},
		{"memory freed between readings", []reading{notebook, notebook, {Processes: python, UsedMiB: 8999}}, 0},
		{"only a desktop", []reading{{UsedMiB: 400, Utilization: 3}, {UsedMiB: 450, Utilization: 5}}, 1},
		{"a hidden process", []reading{{Utilization: 90}, {Utilization: 90}}, 0},
		{"an empty MIG instance", []reading{{UsedMiB: 13, Utilization: -1}, {UsedMiB: 13, Utilization: -1}}, 1},
		{"a MIG instance with a process", []reading{{Processes: python, Utilization: -1}, {Processes: python, Utilization: -1}}, 0},
		{"a failure of the driver", []reading{notebook, {Incomplete: true}, notebook}, 0},
	} {
		var idle idleGPUs
		var now time.Time
		for _, g := range tt.readings {
			now = now.Add(time.Minute)
			idle = idle.next(&hardware.Machine{PCI: []hardware.PCIDevice{{GPU: &g}}}, now)
		}
		if got := idle.seconds(&reading{}, now); got != tt.want*60 {
			t.Errorf("%s: got %d seconds, want %d", tt.name, got, tt.want*60)
		}
	}
}
