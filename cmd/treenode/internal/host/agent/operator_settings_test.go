package agent

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

const consumer1 = "00000000-0000-4000-8000-0000000000c1"

// machineWithoutGPU returns the test machine with its GPU removed.
func machineWithoutGPU() *hardware.Machine {
	m := machine()
	m.PCI = m.PCI[1:]
	return m
}

// availableGPUs returns how many GPUs a search can still allocate.
func availableGPUs(t *testing.T, c *client.Client) int64 {
	t.Helper()
	resp := must(c.FitAfter(t.Context(), nil, wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"PGPU": 1}}}}))(t)
	return resp.Fittings[0].Times
}

func put(t *testing.T, c *client.Client, name, class string, i wire.Inventory) {
	t.Helper()
	must(c.PutInventories(t.Context(), name, map[string]wire.Inventory{class: i}))(t)
}

// inventory returns a provider's inventory without derived fields.
func inventory(t *testing.T, c *client.Client, name, class string) wire.Inventory {
	t.Helper()
	i := must(c.Provider(t.Context(), name))(t).Inventories[class].Inventory
	i.NoRatio = false
	return i
}

// Publishing preserves an operator's reservation of a broken GPU, and of memory for
// the host.
func TestOperatorReservationsPreserved(t *testing.T) {
	c := connect(t, clienttest.New(t))
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	gpu := wire.Inventory{Total: 1, Reserved: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, AllocationRatio: 1}
	memory := wire.Inventory{Total: 16384, Reserved: 1024 + 4096, MinUnit: 256, MaxUnit: 8192, StepSize: 256, AllocationRatio: 1}
	put(t, c, gpuName, "PGPU", gpu)
	put(t, c, "node1_NUMA0", "MEMORY_MB", memory)
	for _, m := range []*hardware.Machine{machine(), machineWithoutGPU(), machineWithoutGPU(), machine(), machine()} {
		must(Publish(t.Context(), c, m, hardware.Options{}))(t)
		if got := inventory(t, c, gpuName, "PGPU"); got != gpu {
			t.Errorf("the GPU is %+v", got)
		}
		if got := inventory(t, c, "node1_NUMA0", "MEMORY_MB"); got != memory {
			t.Errorf("the memory is %+v", got)
		}
	}
	expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)

	// Memory and huge pages both grow. The operator's share is unchanged.
	more := machine()
	more.Nodes[0].MemoryKB, more.Nodes[0].HugePages[0].Pages = 32<<20, 1024
	expectPublish(t, c, more, hardware.Options{}, 0, 1, 0)
	memory.Total, memory.Reserved = 32768, 2048+4096
	if got := inventory(t, c, "node1_NUMA0", "MEMORY_MB"); got != memory {
		t.Errorf("the memory is %+v", got)
	}
	if got := inventory(t, c, "node1_NUMA0", "CUSTOM_HUGEPAGES_2048KB"); got.MaxUnit != 1024 || got.Reserved != 0 {
		t.Errorf("the pages are %+v", got)
	}
}

// A GPU that is missing for one boot is cordoned by the agent, and returns with its
// trait, aggregate, limits and name.
func TestDeviceMissingForOneBoot(t *testing.T) {
	aggregate := "00000000-0000-4000-8000-00000000000a"
	for name, customize := range map[string]func(t *testing.T, c *client.Client) string{
		"trait": func(t *testing.T, c *client.Client) string {
			must(c.CreateTrait(t.Context(), "CUSTOM_RESEARCH_ONLY"))(t)
			must(c.AddTraits(t.Context(), gpuName, []string{"CUSTOM_RESEARCH_ONLY"}))(t)
			return gpuName
		},
		"aggregate": func(t *testing.T, c *client.Client) string {
			must(c.SetAggregates(t.Context(), gpuName, []string{aggregate}))(t)
			return gpuName
		},
		"ratio": func(t *testing.T, c *client.Client) string {
			put(t, c, gpuName, "PGPU", wire.Inventory{Total: 1, MaxUnit: 1, AllocationRatio: 4})
			return gpuName
		},
		"name": func(t *testing.T, c *client.Client) string {
			must(c.RenameProvider(t.Context(), gpuName, "gpu-of-ann"))(t)
			return "gpu-of-ann"
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := connect(t, clienttest.New(t))
			expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
			providerName := customize(t, c)
			must(Publish(t.Context(), c, machine(), hardware.Options{}))(t)
			before := must(c.Provider(t.Context(), providerName))(t)
			expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 1, 0)
			expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 0, 0)
			missingByModel := must(c.Provider(t.Context(), providerName))(t)
			if missingByModel.Cordon == nil || missingByModel.Cordon.Reason != reasonMissing || availableGPUs(t, c) != 0 {
				t.Errorf("while it is away it has the cordon %+v, and %d are offered", missingByModel.Cordon, availableGPUs(t, c))
			}
			expectPublish(t, c, machine(), hardware.Options{}, 0, 1, 0)
			after := must(c.Provider(t.Context(), providerName))(t)
			if after.UUID != before.UUID || !slices.Equal(after.Traits, before.Traits) || !slices.Equal(after.Aggregates, before.Aggregates) ||
				after.Inventories["PGPU"] != before.Inventories["PGPU"] || after.Cordon != nil || availableGPUs(t, c) == 0 {
				t.Errorf("it was\n%+v\nand is\n%+v", before, after)
			}
			expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
			// It keeps its provider in another slot, even without an identifier.
			moved := machine()
			moved.PCI[0].Address = "0000:3c:00.0"
			must(Publish(t.Context(), c, moved, hardware.Options{}))(t)
			if p := must(c.Provider(t.Context(), before.UUID))(t); p.Cordon != nil || availableGPUs(t, c) == 0 || name == "name" && p.Name != providerName {
				t.Errorf("in another slot it is %+v", p)
			}
			expectPublish(t, c, moved, hardware.Options{}, 0, 0, 0)
		})
	}
}

// The agent neither replaces nor lifts an operator's cordon.
func TestOperatorsCordonOfAMissingDevice(t *testing.T) {
	c := connect(t, clienttest.New(t))
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	noError(t, claim(t, c, '1', gpuName, "PGPU", 1))
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 1, 0)
	must(c.Cordon(t.Context(), gpuName, ""))(t)
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 0, 0)
	expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
	if p := must(c.Provider(t.Context(), gpuName))(t); p.Cordon == nil || p.Cordon.Reason != "" {
		t.Errorf("the cordon is %+v", p.Cordon)
	}
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 0, 0)
	must(c.Uncordon(t.Context(), gpuName))(t)
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 1, 0)
	expectPublish(t, c, machine(), hardware.Options{}, 0, 1, 0)
	if p := must(c.Provider(t.Context(), gpuName))(t); p.Cordon != nil {
		t.Errorf("the cordon is %+v", p.Cordon)
	}
}

// If the agent cannot cordon, it fully reserves a missing device and restores it
// later.
func TestWithoutCordons(t *testing.T) {
	n := clienttest.New(t)
	c := connect(t, n)
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	put(t, c, gpuName, "PGPU", wire.Inventory{Total: 1, MaxUnit: 1, AllocationRatio: 4})
	rejected := 0
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		if bytes.Contains(body, []byte(`"cordon"`)) {
			rejected++
			clienttest.Refuse(wire.CodeForbidden)(store, w, r)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		store.ServeHTTP(w, r)
	})
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 1, 0)
	expectPublish(t, c, machineWithoutGPU(), hardware.Options{}, 0, 0, 0)
	if i := inventory(t, c, gpuName, "PGPU"); i.Reserved != 1 || rejected != 1 {
		t.Errorf("after %d refusals the missing GPU is %+v", rejected, i)
	}
	expectPublish(t, c, machine(), hardware.Options{}, 0, 1, 0)
	if i := inventory(t, c, gpuName, "PGPU"); i.Reserved != 0 || i.AllocationRatio != 4 {
		t.Errorf("back again it is %+v", i)
	}
}

// Reservations by older agents are released, but those by operators are not.
func TestReservedByOlderAgents(t *testing.T) {
	c := connect(t, clienttest.New(t))
	publish := func(m *hardware.Machine) { must(Publish(t.Context(), c, m, hardware.Options{}))(t) }
	// makeLegacy removes the notes, as if an older agent had published the host.
	makeLegacy := func() {
		tree := must(c.Tree(t.Context(), "node1"))(t)
		for _, p := range tree.Providers {
			devices := p.Resources[hardware.ClassID]
			notes := slices.DeleteFunc(slices.Clone(devices), func(d wire.Device) bool { return !isNote(d.Identifier) })
			if len(notes) > 0 {
				must(c.RemoveResources(t.Context(), p.UUID, map[string][]wire.Device{hardware.ClassID: notes}))(t)
			}
		}
	}
	all := wire.Inventory{Total: 1, Reserved: 1, MaxUnit: 1}
	publish(machine())
	noError(t, claim(t, c, '1', gpuName, "PGPU", 1))
	for _, back := range []bool{false, true} {
		put(t, c, gpuName, "PGPU", all)
		makeLegacy()
		if !back {
			publish(machineWithoutGPU())
		}
		publish(machine())
		if i := inventory(t, c, gpuName, "PGPU"); i.Reserved != 0 {
			t.Errorf("it is %+v", i)
		}
	}
	must(c.DeleteConsumer(t.Context(), consumer1))(t)
	put(t, c, gpuName, "PGPU", all)
	makeLegacy()
	publish(machine())
	if i := inventory(t, c, gpuName, "PGPU"); i.Reserved != 1 {
		t.Errorf("what an operator reserved is %+v", i)
	}

	// The host has no NUMA nodes for one boot, so their claims are reserved on the
	// host.
	flat := machine()
	flat.Nodes, flat.PCI, flat.Disks = nil, nil, nil
	noError(t, claim(t, c, '1', "node1_NUMA0", "VCPU", 4))
	publish(flat)
	if i := inventory(t, c, "node1", "VCPU"); i.Reserved != 4 {
		t.Errorf("the host's CPUs are %+v", i)
	}
	makeLegacy()
	publish(flat)
	publish(flat)
	if i := inventory(t, c, "node1", "VCPU"); i.Reserved != 4 {
		t.Errorf("the host's CPUs are %+v", i)
	}
	must(c.DeleteConsumer(t.Context(), consumer1))(t)
	publish(flat)
	if i := inventory(t, c, "node1", "VCPU"); i.Reserved != 0 {
		t.Errorf("the host's CPUs are %+v", i)
	}
}

// Virtual functions that are created after each boot keep their operator settings.
func TestVirtualFunctionsCreatedLate(t *testing.T) {
	c := connect(t, clienttest.New(t))
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	name := "node1_pci_0000_5e_00_0"
	settings := wire.Inventory{Total: 2, Reserved: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, AllocationRatio: 1}
	put(t, c, name, "SRIOV_NET_VF", settings)
	late, one := machine(), machine()
	late.PCI[1].VFs = nil
	one.PCI[1].VFs = one.PCI[1].VFs[:1]
	for _, m := range []*hardware.Machine{late, late, one, machine()} {
		must(Publish(t.Context(), c, m, hardware.Options{}))(t)
		if i := inventory(t, c, name, "SRIOV_NET_VF"); i.Total > i.Reserved && len(m.PCI[1].VFs) < 2 {
			t.Errorf("of %d functions are offered %+v", len(m.PCI[1].VFs), i)
		}
	}
	if got := inventory(t, c, name, "SRIOV_NET_VF"); got != settings {
		t.Errorf("it is %+v", got)
	}
}

// A replacement GPU in the same slot gets a new provider. The old provider is kept
// with its settings.
func TestReplacedDevice(t *testing.T) {
	c := connect(t, clienttest.New(t))
	m := machine()
	m.PCI[0].IDs, m.Disks[0].IDs = []string{"gpu:a"}, []string{"serial:d"}
	expectPublish(t, c, m, hardware.Options{}, numProviders, 0, 0)
	must(c.CreateTrait(t.Context(), "CUSTOM_GOLD"))(t)
	must(c.AddTraits(t.Context(), gpuName, []string{"CUSTOM_GOLD"}))(t)
	m.PCI[0].IDs = []string{"gpu:b"}
	report := expectPublish(t, c, m, hardware.Options{}, 1, 1, 0)
	if availableGPUs(t, c) != 1 || len(report.Notes) != 1 || !strings.Contains(report.Notes[0], "remove its provider") {
		t.Errorf("%d are offered; notes %q", availableGPUs(t, c), report.Notes)
	}
	expectPublish(t, c, m, hardware.Options{}, 0, 0, 0)
}
