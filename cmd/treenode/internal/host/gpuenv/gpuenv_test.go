package gpuenv

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi/nvsmitest"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

const traitAMD = "CUSTOM_PCI_1002_740F"

// claimed returns a claim of a GPU at 0000:02:00.0, with an optional ID and published index.
func claimed(id, index string, traits ...string) devicelock.Claimed {
	identifier, metadata := gpu.Facts{Index: index}.Record()
	return devicelock.Claimed{Amounts: map[string]int64{"PGPU": 1}, Provider: wire.Provider{
		Name: "card", Traits: traits, Inventories: map[string]wire.InventoryUsage{"PGPU": {Inventory: wire.Inventory{Total: 1}, Capacity: 1}},
		Resources: map[string][]wire.Device{
			hardware.ClassID: {{Identifier: "pci:1"}, {Identifier: id}}, "PGPU": {{Identifier: "0000:02:00.0"}},
			gpu.RecordClass: {{Identifier: identifier, Metadata: metadata}},
		},
	}}
}

// prepare returns the environment, the first problem or the error as one line.
func prepare(t *testing.T, d *Driver, naming Naming, all ...devicelock.Claimed) string {
	t.Helper()
	gpus, err := FromClaim(all)
	if err != nil {
		return err.Error()
	}
	gpus, _ = d.Check(t.Context(), gpus)
	for _, g := range gpus {
		if g.Problem() != "" {
			return g.Name + " is " + g.Problem()
		}
	}
	inherited := "CUDA_VISIBLE_DEVICES=7 NVIDIA_VISIBLE_DEVICES=all ROCR_VISIBLE_DEVICES=7 HIP_VISIBLE_DEVICES=7 GPU_DEVICE_ORDINAL=7 A=1"
	env, err := Environ(strings.Fields(inherited), gpus, naming)
	if err != nil {
		return err.Error()
	}
	return strings.ReplaceAll(strings.Join(env, " "), "_VISIBLE_DEVICES", "")
}

func TestEnvironWithoutDriver(t *testing.T) {
	d := &Driver{Root: hardware.Root(t.TempDir()), SMI: nvsmi.Runner{Program: "/no/such/program"}}
	several, cpu, module := claimed("gpu:GPU-a", ""), claimed("", ""), claimed("", "")
	several.Inventories["PGPU"] = wire.InventoryUsage{Inventory: wire.Inventory{Total: 4}}
	cpu.Amounts = map[string]int64{"VCPU": 1}
	module.Amounts, module.Resources["PCI_DEVICE"] = map[string]int64{"PCI_DEVICE": 1}, []wire.Device{{Metadata: "1da3:1020 120000 module 3"}}
	type list = []devicelock.Claimed
	for _, tt := range []struct {
		claimed list
		naming  Naming
		want    string
	}{
		{list{cpu}, Auto, "A=1 CUDA= ROCR= HIP= NVIDIA=void"},
		{list{module}, Auto, "A=1 CUDA= ROCR= HIP= NVIDIA=void HABANA_VISIBLE_MODULES=3"},
		{list{claimed("gpu:GPU-a", "0"), cpu, claimed("gpu:GPU-b", "1")}, Auto, "A=1 CUDA=GPU-a,GPU-b NVIDIA=GPU-a,GPU-b"},
		{list{claimed("gpu:GPU-a", "3")}, Indices, "A=1 CUDA=3 CUDA_DEVICE_ORDER=PCI_BUS_ID NVIDIA=GPU-a"},
		{list{claimed("gpu:MIG-a", "0:1", gpu.TraitMIG)}, Indices, "card cannot be selected by device index"},
		{list{claimed("gpu:0x1f", "2", traitAMD), claimed("", "5", traitAMD)}, Auto, "A=1 ROCR=GPU-1f,5 HIP=0,1"},
		{list{claimed("gpu:1f", "2", traitAMD)}, Indices, "A=1 ROCR=2 HIP=0"},
		{list{claimed("gpu:1f", "", traitAMD), claimed("gpu:GPU-a", "")}, UUIDs, "the claim has GPUs of two vendors"},
		{list{several}, UUIDs, "provider card has 4 GPUs"},
		{list{claimed("", "")}, UUIDs, "card has no GPU UUID"},
		{list{claimed("gpu:1f", "", "CUSTOM_PCI_8086_0BD5")}, UUIDs, "card has no GPU UUID"},
		{list{claimed("", "", gpu.TraitUnusable)}, UUIDs, "card is not usable"},
	} {
		if got := prepare(t, d, tt.naming, tt.claimed...); got != tt.want && (strings.HasPrefix(got, "A=1") || !strings.HasPrefix(got, tt.want)) {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestCheckNVIDIA(t *testing.T) {
	fake := nvsmitest.New(t)
	d := &Driver{Root: hardware.Root(t.TempDir()), SMI: nvsmi.Runner{Program: fake.Program}}
	expect := func(c devicelock.Claimed, naming Naming, want string) {
		t.Helper()
		if got := prepare(t, d, naming, c); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	first, second := nvsmitest.Card{Address: "0000:01:00.0", UUID: "GPU-a"}, nvsmitest.Card{Address: "0000:02:00.0", UUID: "GPU-b"}
	mine := claimed("gpu:GPU-b", "5")
	fake.Set(first, second)
	expect(mine, Auto, "CUDA=1 CUDA_DEVICE_ORDER=PCI_BUS_ID") // as in a container, not the published index
	expect(mine, UUIDs, "CUDA=GPU-b")
	first.Processes = nvsmitest.Process(os.Getpid(), "C", "/usr/bin/nvidia-cuda-mps-server", -1)
	fake.Set(first, second)
	expect(mine, Auto, "CUDA=GPU-b")
	fake.Set(first)
	expect(mine, Auto, "does not list it")
	expect(claimed("gpu:GPU-b", "5", gpu.TraitSimulated), Auto, "CUDA=5")

	first.Instances, first.Processes = []string{"MIG-x", "MIG-y"}, nvsmitest.Process(os.Getpid(), "C", "train", 0)
	fake.Set(first, second)
	expect(mine, Auto, "CUDA=GPU-b")
	expect(claimed("gpu:GPU-a", "0"), Auto, "MIG mode")
	expect(claimed("gpu:MIG-y", "0:1"), Auto, "CUDA=MIG-y")
	busy := claimed("gpu:MIG-x", "0:0")
	expect(busy, Auto, "card is in use without a claim by ")
	busy.Inventories["PGPU"] = wire.InventoryUsage{Inventory: wire.Inventory{Total: 1}, Capacity: 2}
	expect(busy, Auto, "CUDA=MIG-x") // the process may be another job's
	busy.Amounts["PGPU"] = 2
	expect(busy, Auto, "card is in use without a claim by ") // no share is left for another job

	fake.Fail("Failed to initialize NVML: Unknown Error")
	expect(mine, Auto, "CUDA=GPU-b")
	fake.Fail("Unable to determine the device handle for GPU0000:02:00.0: Unknown Error")
	expect(mine, Auto, "does not respond")
}

func TestCheckFullCard(t *testing.T) {
	fake := nvsmitest.New(t, nvsmitest.Card{Address: "0000:02:00.0", UUID: "GPU-b", MemoryMiB: 1000, UsedMiB: 900})
	d := &Driver{Root: hardware.Root(t.TempDir()), SMI: nvsmi.Runner{Program: fake.Program}}
	card := claimed("gpu:GPU-b", "0")
	if got, want := prepare(t, d, Auto, card), "card is in use without a claim: its memory is over half full"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	card.Inventories["PGPU"] = wire.InventoryUsage{Inventory: wire.Inventory{Total: 1}, Capacity: 2}
	if got, want := prepare(t, d, Auto, card), "CUDA=0"; !strings.Contains(got, want) {
		t.Errorf("shared card: got %q, want %q", got, want)
	}
}

func TestCheckAMD(t *testing.T) {
	root := t.TempDir()
	d := &Driver{Root: hardware.Root(root)}
	for _, step := range []struct{ path, content, want string }{
		{"topology/nodes/1/properties", "simd_count 8\nlocation_id 256\n", "does not list it"},
		{"topology/nodes/2/properties", "simd_count 8\nlocation_id 512\n", "ROCR=1 HIP=0"},
		{"topology/nodes/2/properties", "simd_count 8\nlocation_id 512\nunique_id 171\n", "ROCR=GPU-00000000000000ab HIP=0"},
		{"topology/nodes/1/properties", "simd_count 8\nlocation_id 256\nunique_id 171\n", "ROCR=1 HIP=0"},
		{"topology/nodes/2/mem_banks/0/properties", "heap_type 1\nsize_in_bytes 8000000000\n", "ROCR=1 HIP=0"},
		{"../../../bus/pci/devices/0000:02:00.0/mem_info_vram_used", "5000000000", "over half full"},
		{"../../../bus/pci/devices/0000:02:00.0/mem_info_vram_used", "300000000", "ROCR=1 HIP=0"},
		{"topology/nodes/2/gpu_id", "42", "ROCR=1 HIP=0"},
		{"proc/1/queues/0/gpuid", "42", "in use without a claim"},
		{"topology/nodes/3/properties", "simd_count 8\nlocation_id 513\n", "repartitioned"},
	} {
		path := filepath.Join(root, "sys/class/kfd/kfd", step.path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := prepare(t, d, Auto, claimed("gpu:1f", "5", traitAMD)); !strings.Contains(got, step.want) {
			t.Errorf("with %s: got %q, want %q", step.path, got, step.want)
		}
	}
}

func TestSlowDriverUsesAgentsReading(t *testing.T) {
	program := filepath.Join(t.TempDir(), "nvidia-smi")
	if err := os.WriteFile(program, []byte("#!/bin/sh\nexec sleep 1000\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	const exited = 1<<22 + 1 // above the largest PID
	uses := func(pid int, name string) func(*hardware.NVIDIAReading, string) {
		return func(r *hardware.NVIDIAReading, _ string) {
			r.Report.Cards[1].Processes = []nvsmi.Process{{PID: pid, Type: "C", Name: name}}
		}
	}
	creates := func(path string) func(*hardware.NVIDIAReading, string) {
		return func(_ *hardware.NVIDIAReading, root string) {
			if err := os.MkdirAll(filepath.Join(root, path), 0o700); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, tt := range []struct {
		name   string
		change func(r *hardware.NVIDIAReading, root string)
		want   string
	}{
		{"all is well", func(*hardware.NVIDIAReading, string) {}, "CUDA=1 "},
		{"a process", uses(os.Getpid(), "train"), "in use without a claim"},
		{"a process that has exited", uses(exited, "train"), "CUDA=1 "},
		{"an ignored program", uses(os.Getpid(), "ollama"), "CUDA=1 "},
		{"memory that may be free by now", func(r *hardware.NVIDIAReading, _ string) {
			r.Report.Cards[1].Usage = nvsmi.Usage{MemoryMiB: 1000, UsedMiB: 900}
		}, "CUDA=1 "},
		{"a failed reading", func(r *hardware.NVIDIAReading, _ string) { r.Report.Cards = nil }, "CUDA=GPU-b"},
		{"an old reading", func(r *hardware.NVIDIAReading, _ string) { r.At = r.At.Add(-time.Hour) }, "CUDA=GPU-b"},
		{"another card is lost", func(r *hardware.NVIDIAReading, _ string) { r.Report.Lost = []string{"0000:03:00.0"} }, "CUDA=GPU-b"},
		{"its card is lost", func(r *hardware.NVIDIAReading, _ string) {
			r.Report.Cards[1].UUID, r.Report.Cards[1].Unusable = "", nvsmi.LostGPU
		}, "does not respond"},
		{"a container with one card", creates("dev/nvidia1"), "CUDA=GPU-b"},
		{"an MPS daemon", creates("tmp/nvidia-mps/control"), "CUDA=GPU-b"},
	} {
		dir := t.TempDir()
		reading := &hardware.NVIDIAReading{At: time.Now(), Took: 20 * time.Second, Report: nvsmi.Report{Cards: []nvsmi.Card{
			{Address: "0000:01:00.0", UUID: "GPU-a"}, {Index: 1, Address: "0000:02:00.0", UUID: "GPU-b"},
		}}}
		tt.change(reading, dir)
		data, err := json.Marshal(hardware.Record{Ignored: hardware.Programs{"ollama"}, NVIDIA: reading})
		if err == nil {
			err = devicelock.Dir(dir).WriteFile(hardware.RecordFile, data)
		}
		if err != nil {
			t.Fatal(err)
		}
		d := &Driver{Root: hardware.Root(dir), RunDir: dir, SMI: nvsmi.Runner{Program: program, Timeout: time.Millisecond}}
		if got := prepare(t, d, Auto, claimed("gpu:GPU-b", "1")); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestMismatchWaitsForRunningAgent(t *testing.T) {
	fake := nvsmitest.New(t)
	fake.Fail("Failed to initialize NVML: Driver/library version mismatch")
	d := &Driver{Root: hardware.Root(t.TempDir()), SMI: nvsmi.Runner{Program: fake.Program}, RunDir: t.TempDir()}
	works := nvsmi.Report{Cards: []nvsmi.Card{{UUID: "GPU-a"}}}
	for _, step := range []struct {
		name       string
		continuous bool
		age        time.Duration
		report     nvsmi.Report
		want       string
	}{
		{"no agent runs", false, time.Minute, works, "CUDA=GPU-a"},
		{"the agent has not noticed", true, time.Minute, works, "mismatch"},
		{"the agent fails too", true, -time.Minute, nvsmi.Report{}, "mismatch"},
		{"only the job fails", true, -time.Minute, works, "CUDA=GPU-a"},
	} {
		data, err := json.Marshal(hardware.Record{Continuous: step.continuous, NVIDIA: &hardware.NVIDIAReading{At: time.Now().Add(-step.age), Report: step.report}})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(d.RunDir, hardware.RecordFile), data, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := prepare(t, d, Auto, claimed("gpu:GPU-a", "0")); !strings.Contains(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

func TestRenumber(t *testing.T) {
	for before, want := range map[string]string{"2": "0", "3,1,12": "0,1,2", "GPU-1,GPU-2": "GPU-1,GPU-2", "": ""} {
		got := Renumber([]string{"OTHER=5", cudaVisible + "=" + before})
		if got[0] != "OTHER=5" || got[1] != cudaVisible+"="+want {
			t.Errorf("%q: got %q, want the value %q", before, got, want)
		}
	}
}

// A job has three of four cards. A problem counts on each of the three, and a process does not count on the fourth.
func TestEveryClaimedCardIsChecked(t *testing.T) {
	var mine []devicelock.Claimed
	var healthy []nvsmi.Card
	for i, letter := range []string{"a", "b", "c", "d"} {
		healthy = append(healthy, nvsmi.Card{Index: i, Address: "0000:0" + letter + ":00.0", UUID: "GPU-" + letter})
		c := claimed("gpu:GPU-"+letter, "9")
		c.Name, c.Resources["PGPU"] = letter, []wire.Device{{Identifier: healthy[i].Address}}
		mine = append(mine, c)
	}
	mine = mine[1:]
	var report nvsmi.Report
	d := &Driver{Root: hardware.Root(t.TempDir()), Query: func(context.Context) (nvsmi.Report, error) { return report, nil }}
	for want, spoil := range map[string]func(*nvsmi.Card){
		"in use without a claim by": func(c *nvsmi.Card) { c.Processes = []nvsmi.Process{{PID: 7, Type: "C", Name: "train"}} },
		"over half full":            func(c *nvsmi.Card) { c.Usage = nvsmi.Usage{MemoryMiB: 1000, UsedMiB: 900} },
		"requires a reset":          func(c *nvsmi.Card) { c.Unusable = "it requires a reset" },
		"MIG mode":                  func(c *nvsmi.Card) { c.MIG = true },
		"does not list it":          func(c *nvsmi.Card) { c.UUID = "GPU-replaced" },
		"does not respond":          func(c *nvsmi.Card) { report.Lost = []string{c.Address} },
	} {
		for i := range healthy {
			report = nvsmi.Report{Cards: slices.Clone(healthy)}
			spoil(&report.Cards[i])
			gpus, _ := FromClaim(mine)
			gpus, _ = d.Check(t.Context(), gpus)
			for j, g := range gpus {
				if got, spoiled := g.Problem(), j+1 == i; (got != "") != spoiled || (spoiled && !strings.Contains(got, want)) {
					t.Errorf("card %d has the problem %q: got %q for card %d", i, want, got, j+1)
				}
			}
			report = nvsmi.Report{Cards: healthy}
			gpus, _ = d.Check(t.Context(), gpus)
			if i := slices.IndexFunc(gpus, func(g GPU) bool { return g.Problem() != "" }); i >= 0 {
				t.Errorf("after the problem %q has ended: got %q, want none", want, gpus[i].Problem())
			}
		}
	}
	if got, want := prepare(t, d, Auto, mine...), "A=1 CUDA=1,2,3 CUDA_DEVICE_ORDER=PCI_BUS_ID NVIDIA=GPU-b,GPU-c,GPU-d"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIndicesOnlyIfAllAreCertain(t *testing.T) {
	certain, doubtful := GPU{vendor: nvidia, uuid: "GPU-a", index: "1", indexCertain: true}, GPU{vendor: nvidia, uuid: "GPU-b", index: "2"}
	for _, tt := range []struct {
		inherited string
		gpus      []GPU
		want      string
	}{
		{"CUDA_DEVICE_ORDER=FASTEST_FIRST", []GPU{certain}, "CUDA=1 CUDA_DEVICE_ORDER=PCI_BUS_ID NVIDIA=GPU-a"},
		{"CUDA_MPS_PIPE_DIRECTORY=/mps", []GPU{certain}, "CUDA_MPS_PIPE_DIRECTORY=/mps CUDA=GPU-a NVIDIA=GPU-a"},
		{"", []GPU{certain, doubtful}, "CUDA=GPU-a,GPU-b NVIDIA=GPU-a,GPU-b"},
		{"", []GPU{doubtful, certain}, "CUDA=GPU-b,GPU-a NVIDIA=GPU-b,GPU-a"},
		{"HABANA_VISIBLE_DEVICES=all", []GPU{{vendor: gaudi, index: "3"}, {vendor: gaudi, index: "5"}}, "CUDA= ROCR= HIP= NVIDIA=void HABANA_VISIBLE_MODULES=3,5"},
		{"", []GPU{certain, {vendor: nvidia, Unusable: "it requires a reset"}}, ""},
	} {
		env, err := Environ(strings.Fields(tt.inherited), tt.gpus, Auto)
		if got := strings.ReplaceAll(strings.Join(env, " "), "_VISIBLE_DEVICES", ""); got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("with %q and %+v: got %q and the error %v, want %q", tt.inherited, tt.gpus, got, err, tt.want)
		}
	}
}
