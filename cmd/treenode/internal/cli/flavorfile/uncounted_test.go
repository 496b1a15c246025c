package flavorfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
)

// writeFlavor writes a file with one flavor, which has the extra spec key=value.
func writeFlavor(t *testing.T, path, spec string) {
	t.Helper()
	key, value, _ := strings.Cut(spec, "=")
	text := fmt.Appendf(nil, `[{"Name": "large", "RAM": 512, "VCPUs": 2, "Properties": {%q: %q}}]`, key, value)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestReadNamesUncountedConditions(t *testing.T) {
	path := filepath.Join(t.TempDir(), "flavors.json")
	check := func(spec, want string) {
		writeFlavor(t, path, spec)
		var got strings.Builder
		cmd := &cobra.Command{}
		cmd.SetErr(&got)
		if _, err := Read(cmd, path); err != nil || got.String() != want {
			t.Errorf("%q: got %q and the error %v, want %q", spec, &got, err, want)
		}
	}
	for _, spec := range []string{
		"pci_passthrough:alias=a100:2", "aggregate_instance_extra_specs:ssd=true", "ssd=false", "capabilities:cpu_info:arch=aarch64",
		"accel:device_profile=fpga", "hw:mem_page_size=1GB", "hw:numa_nodes=2", "hw:numa_mem.0=256", "hw:pmem=SMALL",
		"hw:pci_numa_affinity_policy=required", "hw:ephemeral_encryption=true", "hw:viommu_model=intel", "vmware:storage_policy=gold",
		"trait1:CUSTOM_WITHOUT_RESOURCES=required", "our_filter:line\nbreak=1",
	} {
		key, _, _ := strings.Cut(spec, "=")
		check(spec, fmt.Sprintf("warning: flavor \"large\": the condition %q is not counted, so fewer may fit\n", key))
	}
	for _, spec := range []string{
		"resources:VGPU=1", "resources1:VGPU=0", "trait:CUSTOM_SSD=required", "group_policy=isolate", "hw:cpu_policy=dedicated",
		"hw:mem_encryption=true", "hw:tpm_version=2.0", "os:secure_boot=required", "hw:ephemeral_encryption=False",
		"quota:disk_read_iops_sec=100", "hw_rng:allowed=true", "hw:cpu_sockets=2", "hw:watchdog_action=reset", "hide_hypervisor_id=true",
	} {
		check(spec, "")
	}
}

func TestOpenLogsUncountedConditionsOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "flavors.json")
	writeFlavor(t, path, "pci_passthrough:alias=a100")
	var log strings.Builder
	_, file, err := Open(&cobra.Command{}, path, hclog.New(&hclog.LoggerOptions{Output: &log}))
	if err != nil {
		t.Fatal(err)
	}
	writeFlavor(t, path, "hw:numa_nodes=2")
	for range 2 {
		if _, err := file.Poll(true); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"pci_passthrough:alias", "hw:numa_nodes"} {
		if strings.Count(log.String(), key) != 1 {
			t.Errorf("got the log\n%s\nwant %s in it once", &log, key)
		}
	}
}
