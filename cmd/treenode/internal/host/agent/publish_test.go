package agent

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

// machine returns a machine with two NUMA nodes, a GPU, a NIC with virtual
// functions and a disk.
func machine() *hardware.Machine {
	m := &hardware.Machine{
		HostName: "node1", Arch: "x86_64", CPUVendor: "GenuineIntel", CPUFlags: []string{"aes", "avx2"},
		MemoryKB: 32 << 20,
	}
	for id := range 2 {
		n := hardware.Node{ID: id, MemoryKB: 16 << 20, HugePages: []hardware.HugePages{{SizeKB: 2048, Pages: 512}}}
		for cpu := range 4 {
			m.CPUs = append(m.CPUs, hardware.CPU{ID: id*4 + cpu})
			n.CPUs = append(n.CPUs, id*4+cpu)
		}
		m.Nodes = append(m.Nodes, n)
	}
	m.PCI = []hardware.PCIDevice{
		{Address: "0000:3b:00.0", Vendor: 0x10de, Device: 0x20b5, Class: 0x030200, Kind: hardware.GPU},
		{
			Address: "0000:5e:00.0", Vendor: 0x8086, Device: 0x1592, Kind: hardware.NIC, Node: 1,
			VFs: []hardware.PCIFunction{{Address: "0000:5e:01.0"}, {Address: "0000:5e:01.1"}},
		},
	}
	m.Disks = []hardware.Disk{{Name: "sda", Bytes: 100 << 30, Media: hardware.SSD, Node: -1}}
	return m
}

const numProviders = 6 // providers of machine()

func connect(t *testing.T, n *clienttest.Store) *client.Client {
	t.Helper()
	c, err := client.New([]string{n.URL})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func must[T any](v T, err error) func(t *testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// expectPublish publishes and checks the counts in the report.
func expectPublish(t *testing.T, c *client.Client, m *hardware.Machine, o hardware.Options, created, changed, removed int) Report {
	t.Helper()
	r := must(Publish(t.Context(), c, m, o))(t)
	if r.Created != created || r.Changed != changed || r.Removed != removed {
		t.Errorf("%v, want %d created, %d changed, %d removed", r, created, changed, removed)
	}
	return r
}

func TestPublish(t *testing.T) {
	n := clienttest.New(t)
	c := connect(t, n)
	var posts atomic.Int64
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			posts.Add(1)
		}
		store.ServeHTTP(w, r)
	})
	first := expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	if first.Terms != 4 || first.Attempts != 1 || posts.Load() != 1 {
		t.Errorf("%+v in %d requests, want 4 terms in one", first, posts.Load())
	}
	tree := must(c.Tree(t.Context(), "node1"))(t)
	if len(tree.Providers) != numProviders || tree.Providers[0].Name != "node1" {
		t.Fatalf("the tree is %+v", tree.Providers)
	}
	second := expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
	if !second.Nothing() || posts.Load() != 1 || second.RequestID != "" {
		t.Errorf("publishing again sent %d requests: %+v", posts.Load()-1, second)
	}
}

// The agent must own everything that it publishes, or it could never remove it.
func TestOwnsWhatItPublishes(t *testing.T) {
	m := machine()
	m.PCI[0].Kind = hardware.FPGA
	m.PCI[1].RDMA = true
	m.CPUs[0].Isolated = true
	m.Disks = append(m.Disks, hardware.Disk{Name: "sdb", Bytes: 1 << 40, Media: hardware.HDD, Node: -1})
	for _, p := range must(m.Providers(hardware.Options{}))(t) {
		for class := range p.Inventories {
			if !ownsClass(class) {
				t.Errorf("%s of %s is not the agent's", class, p.Name)
			}
		}
		for _, trait := range p.Traits {
			if !ownsTrait(trait) {
				t.Errorf("%s of %s is not the agent's", trait, p.Name)
			}
		}
		if _, owned := partOf("node1", p.UUID, p.Name); p.Name != "node1" && !owned {
			t.Errorf("%s is not the agent's", p.Name)
		}
	}
	for _, name := range []string{"CUSTOM_LICENCE", "CUSTOM_HUGEPAGES_BIG", "VCPUS", "EGRESS"} {
		if ownsClass(name) {
			t.Errorf("class %s is the agent's", name)
		}
	}
	for _, name := range []string{"CUSTOM_GOLD", "CUSTOM_PCI_SLOW", "STORAGE_DISK", "COMPUTE_NODE", "HW_GPU_API_VULKAN", "CUSTOM_PCI_10DE_20B5_X"} {
		if ownsTrait(name) {
			t.Errorf("trait %s is the agent's", name)
		}
	}
	for id, name := range map[string]string{
		"6f9619ff-8b86-4011-b42d-00c04fc964ff": "node1_disk_sda",
		"6f9619ff-8b86-5011-b42d-00c04fc964ff": "node11_disk_sda",
		"6f9619ff-8b86-5011-b42d-00c04fc964fe": "node1_scratch",
	} {
		if _, owned := partOf("node1", id, name); owned {
			t.Errorf("%s, %s is the agent's", id, name)
		}
	}
}

// Operator settings are preserved, and agent-owned values are corrected.
func TestOperatorChangesPreserved(t *testing.T) {
	n := clienttest.New(t)
	c, ctx := connect(t, n), t.Context()
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	aggregate := "00000000-0000-4000-8000-00000000000a"
	must(c.CreateResourceClass(ctx, "CUSTOM_LICENCE"))(t)
	must(c.CreateTrait(ctx, "CUSTOM_GOLD"))(t)
	must(c.PutInventories(ctx, "node1_NUMA0", map[string]wire.Inventory{
		"VCPU": {Total: 99, AllocationRatio: 16}, "CUSTOM_LICENCE": {Total: 5},
	}))(t)
	must(c.AddTraits(ctx, "node1_NUMA0", []string{"CUSTOM_GOLD", "COMPUTE_NODE", "HW_CPU_X86_SSE"}))(t)
	must(c.RemoveTraits(ctx, "node1_NUMA0", []string{"HW_CPU_X86_AESNI"}))(t)
	must(c.SetAggregates(ctx, "node1_NUMA0", []string{aggregate}))(t)
	must(c.AddResources(ctx, "node1_NUMA0", map[string][]wire.Device{"CUSTOM_LICENCE": {{Identifier: "key1"}}}))(t)
	must(c.CreateProvider(ctx, wire.CreateProvider{Name: "rack"}))(t)
	must(c.CreateProvider(ctx, wire.CreateProvider{Name: "mine_disk_sdx", Parent: "node1_NUMA1"}))(t)
	must(c.MoveProvider(ctx, "node1", "rack"))(t)

	expectPublish(t, c, machine(), hardware.Options{}, 0, 1, 0)
	p := must(c.Provider(ctx, "node1_NUMA0"))(t)
	if i := p.Inventories["VCPU"]; i.Total != 4 || i.AllocationRatio != 16 {
		t.Errorf("VCPU is %+v, want total 4 and ratio 16", i)
	}
	if p.Inventories["CUSTOM_LICENCE"].Total != 5 || len(p.Resources["CUSTOM_LICENCE"]) != 1 || !slices.Equal(p.Aggregates, []string{aggregate}) {
		t.Errorf("the operator's things are gone: %+v", p)
	}
	for trait, want := range map[string]bool{"CUSTOM_GOLD": true, "COMPUTE_NODE": true, "HW_CPU_X86_SSE": false, "HW_CPU_X86_AESNI": true} {
		if slices.Contains(p.Traits, trait) != want {
			t.Errorf("%s is there: %v, want %v", trait, !want, want)
		}
	}
	tree := must(c.Tree(ctx, "rack"))(t)
	if len(tree.Providers) != numProviders+2 {
		t.Errorf("%d providers in the rack's tree, want %d", len(tree.Providers), numProviders+2)
	}
	expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
}

// Providers for missing hardware are removed unless they are in use.
func TestMissingHardwareRemovedUnlessInUse(t *testing.T) {
	n := clienttest.New(t)
	c, ctx := connect(t, n), t.Context()
	o := hardware.Options{Identity: "one"}
	expectPublish(t, c, machine(), o, numProviders, 0, 0)
	consumer := "00000000-0000-4000-8000-0000000000c1"
	must(c.Claim(ctx, wire.ConsumerClaim{UUID: consumer, Allocations: []wire.Allocation{
		{Provider: "node1_pci_0000_3b_00_0", Resources: map[string]int64{"PGPU": 1}},
		{Provider: "node1_NUMA0", Resources: map[string]int64{"CUSTOM_HUGEPAGES_2048KB": 2}},
	}}))(t)

	less := machine()
	less.PCI, less.Disks = nil, nil
	less.Nodes[0].HugePages, less.Nodes[1].HugePages = nil, nil
	report := expectPublish(t, c, less, o, 0, 3, 2) // the GPU is taken out of service
	if len(report.Notes) != 2 || !strings.Contains(report.Notes[0], "CUSTOM_HUGEPAGES_2048KB of node1_NUMA0") ||
		!strings.Contains(report.Notes[1], "node1_pci_0000_3b_00_0") {
		t.Errorf("notes %q", report.Notes)
	}
	if again := expectPublish(t, c, less, o, 0, 0, 0); len(again.Notes) != 2 {
		t.Errorf("notes %q", again.Notes)
	}
	expectPublish(t, c, less, hardware.Options{HostName: "new", Identity: "one", Adopt: true}, 0, 4, 0)
	expectPublish(t, c, less, hardware.Options{Identity: "one", Adopt: true}, 0, 4, 0)
	must(c.DeleteConsumer(ctx, consumer))(t)
	expectPublish(t, c, less, o, 0, 1, 1)
	tree := must(c.Tree(ctx, "node1"))(t)
	if len(tree.Providers) != 3 {
		t.Errorf("%d providers, want 3", len(tree.Providers))
	}

	// An operator's provider keeps its parent from being removed.
	must(c.CreateProvider(ctx, wire.CreateProvider{Name: "mine", Parent: "node1_NUMA1"}))(t)
	flat := machine()
	flat.PCI, flat.Disks, flat.Nodes = nil, nil, nil
	report = expectPublish(t, c, flat, o, 0, 2, 1) // the host, and the node taken out of service
	if len(report.Notes) != 1 || !strings.Contains(report.Notes[0], "node1_NUMA1") {
		t.Errorf("notes %q", report.Notes)
	}
}

// A cordoned card that is removed, or lost by its driver, is still cordoned when it
// returns.
func TestCordonedDeviceStays(t *testing.T) {
	n := clienttest.New(t)
	c, ctx := connect(t, n), t.Context()
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	must(c.Cordon(ctx, gpuName, "fan broken"))(t)
	without := machine()
	without.PCI = slices.DeleteFunc(slices.Clone(without.PCI), func(d hardware.PCIDevice) bool {
		return strings.HasSuffix(gpuName, strings.NewReplacer(":", "_", ".", "_").Replace(d.Address))
	})
	report, err := Publish(ctx, c, without, hardware.Options{})
	noError(t, err)
	if report.Removed != 0 || len(report.Notes) != 1 || !strings.Contains(report.Notes[0], "stays while it is cordoned") {
		t.Errorf("got report %+v, want nothing removed, and one note that the cordoned GPU stays", report)
	}
	expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
	if p := must(c.Provider(ctx, gpuName))(t); p.Cordon == nil || p.Cordon.Reason != "fan broken" || p.Inventories["PGPU"].Capacity == 0 {
		t.Errorf("back again it is %+v", p)
	}
	must(c.Uncordon(ctx, gpuName))(t)
	if report, err = Publish(ctx, c, without, hardware.Options{}); err != nil || report.Removed != 1 {
		t.Errorf("without a cordon: %+v, %v", report, err)
	}
}

// The host moves to the configured parent from any previous one, and renames take
// effect.
func TestParentAndName(t *testing.T) {
	n := clienttest.New(t)
	c, ctx := connect(t, n), t.Context()
	for _, name := range []string{"rack1", "rack2"} {
		must(c.CreateProvider(ctx, wire.CreateProvider{Name: name}))(t)
	}
	o := hardware.Options{Parent: "rack1", Identity: "one"}
	expectPublish(t, c, machine(), o, numProviders, 0, 0)
	expectPublish(t, c, machine(), o, 0, 0, 0)
	o.Parent = "rack2"
	expectPublish(t, c, machine(), o, 0, 1, 0)
	must(c.MoveProvider(ctx, "rack2", "rack1"))(t)
	o.Parent = "rack1"
	expectPublish(t, c, machine(), o, 0, 1, 0)
	o.Parent, o.HostName, o.Adopt = "", "other", true
	expectPublish(t, c, machine(), o, 0, numProviders, 0)
	host1 := must(c.Provider(ctx, "other"))(t)
	rack1 := must(c.Provider(ctx, "rack1"))(t)
	if host1.Parent != rack1.UUID {
		t.Errorf("the host is below %s, want rack1", host1.Parent)
	}
	o.Parent = "nowhere"
	if _, err := Publish(ctx, c, machine(), o); client.CodeOf(err) != wire.CodeProviderNotFound {
		t.Errorf("error %v, want provider_not_found", err)
	}
}

// Publish retries after a conflict, a limited number of times.
func TestRetriesOnConflict(t *testing.T) {
	n := clienttest.New(t)
	c, ctx := connect(t, n), t.Context()
	other := connect(t, n)
	expectPublish(t, c, machine(), hardware.Options{}, numProviders, 0, 0)
	must(c.CreateTrait(ctx, "CUSTOM_GOLD"))(t)
	var times, races atomic.Int64
	times.Store(2)
	var busy atomic.Bool
	n.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/txn" || !busy.CompareAndSwap(false, true) {
			store.ServeHTTP(w, r)
			return
		}
		defer busy.Store(false)
		if races.Add(1) <= times.Load() {
			change := other.AddTraits
			if races.Load()%2 == 0 {
				change = other.RemoveTraits
			}
			if _, err := change(context.WithoutCancel(ctx), "node1_NUMA0", []string{"CUSTOM_GOLD"}); err != nil {
				t.Error(err)
			}
		}
		store.ServeHTTP(w, r)
	})
	more := machine()
	more.Nodes[0].MemoryKB *= 2
	if r := expectPublish(t, c, more, hardware.Options{}, 0, 1, 0); r.Attempts != 3 {
		t.Errorf("%d attempts, want 3", r.Attempts)
	}
	races.Store(0)
	times.Store(1 << 30)
	if _, err := Publish(ctx, c, machine(), hardware.Options{}); client.CodeOf(err) != wire.CodeConflict {
		t.Errorf("error %v, want a conflict", err)
	}
	if races.Load() != maxAttempts {
		t.Errorf("%d attempts, want %d", races.Load(), maxAttempts)
	}
}

// If another provider has the host's name, the error explains that.
func TestNameTaken(t *testing.T) {
	n := clienttest.New(t)
	c := connect(t, n)
	must(c.CreateProvider(t.Context(), wire.CreateProvider{Name: "node1"}))(t)
	expectHostError(t, c, machine(), hardware.Options{}, "has this host's name")
	expectPublish(t, c, machine(), hardware.Options{Adopt: true}, numProviders-1, 1, 0)
	expectPublish(t, c, machine(), hardware.Options{}, 0, 0, 0)
	if _, err := Publish(t.Context(), c, machine(), hardware.Options{HostName: "a b"}); err == nil || !strings.Contains(err.Error(), "host name") {
		t.Errorf("error %v, want one about the host name", err)
	}
}
