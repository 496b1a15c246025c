package agent

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

const cardModel = "CUSTOM_PCI_10DE_20B5"

// offlinePlan returns a plan that needs no cluster.
func offlinePlan() *plan {
	return &plan{
		system: System{Locks: &fakeSystem{}}, used: map[string]map[string]int64{}, displaced: map[string]int64{},
		settings: map[string]map[string]operatorSettings{},
	}
}

func oneUnit(reserved int64) wire.Inventory {
	return wire.Inventory{Total: 1, Reserved: reserved, MinUnit: 1, MaxUnit: 1, StepSize: 1, AllocationRatio: 1}
}

func withIDs(ids ...string) map[string][]wire.Device {
	resources := map[string][]wire.Device{}
	for _, id := range ids {
		resources[hardware.ClassID] = append(resources[hardware.ClassID], wire.Device{Identifier: id})
	}
	return resources
}

// storedCard returns a GPU's provider as an agent has published it.
func storedCard(id string) *storedProvider {
	return &storedProvider{part: "pci_0000_3b_00_0", ProviderData: client.ProviderData{
		UUID: id, Name: id, Traits: []string{cardModel}, Resources: withIDs(), Inventories: map[string]wire.Inventory{gpu.Class: oneUnit(0)},
	}}
}

func detectedCard(id string) *component {
	return &component{part: "pci_0000_3c_00_0", PopulateProvider: wire.PopulateProvider{UUID: id, Name: id, Traits: []string{cardModel}}}
}

// The class changes, for example, if a GPU is split into virtual functions.
func TestDeviceWithANewClassIsNotOfferedTwice(t *testing.T) {
	const newClass = "VGPU"
	for name, test := range map[string]struct {
		used, reserved int64
		isNode         bool
		want           map[string]int64 // reserved, by class
	}{
		"free":           {want: map[string]int64{newClass: 0}},
		"claimed":        {used: 1, want: map[string]int64{gpu.Class: 1, newClass: 4}},
		"out of service": {reserved: 1, want: map[string]int64{gpu.Class: 1, newClass: 4}},
		"not a device":   {used: 1, isNode: true, want: map[string]int64{gpu.Class: 1, newClass: 0}},
	} {
		p, k, w := offlinePlan(), storedCard("card"), detectedCard("card")
		p.used["card"], k.Inventories[gpu.Class] = map[string]int64{gpu.Class: test.used}, oneUnit(test.reserved)
		w.Inventories = map[string]wire.Inventory{newClass: {Total: 4}}
		if test.isNode {
			w.Traits = nil
		}
		got := map[string]int64{}
		for class, i := range must(p.mergeInventories(w.PopulateProvider, k.ProviderData))(t) {
			got[class] = i.Reserved
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: got the reservations %v, want %v", name, got, test.want)
		}
	}
}

func TestClaimsOnVanishedNodesAreReservedOnce(t *testing.T) {
	withNodes := func(count int) *hardware.Machine {
		m := &hardware.Machine{HostName: "node1", Arch: "x86_64", MemoryKB: 64 << 20}
		for id := range 4 {
			n := hardware.Node{ID: id, MemoryKB: 16 << 20}
			for cpu := 4 * id; cpu < 4*id+4; cpu++ {
				m.CPUs, n.CPUs = append(m.CPUs, hardware.CPU{ID: cpu}), append(n.CPUs, cpu)
			}
			m.Nodes = append(m.Nodes, n)
		}
		m.Nodes = m.Nodes[:count]
		return m
	}
	for name, test := range map[string]struct {
		before, after int
		// claims and want are amounts by provider. CPUs are shared fourfold on NUMA3.
		class        string
		claims, want map[string]int64
	}{
		"no node is left":          {4, 0, "VCPU", map[string]int64{"_NUMA0": 1, "_NUMA1": 2, "_NUMA3": 5}, map[string]int64{"": 1 + 2 + 2}},
		"memory":                   {2, 0, "MEMORY_MB", map[string]int64{"_NUMA0": 100, "_NUMA1": 200}, map[string]int64{"": 300}},
		"the first nodes appear":   {0, 3, "VCPU", map[string]int64{"": 6}, map[string]int64{"_NUMA0": 4, "_NUMA1": 2, "_NUMA2": 0}},
		"a remaining node is busy": {3, 2, "VCPU", map[string]int64{"_NUMA0": 3, "_NUMA2": 3}, map[string]int64{"_NUMA0": 1, "_NUMA1": 2}},
	} {
		c := newLab(t).admin
		must(Publish(t.Context(), c, withNodes(test.before), hardware.Options{}))(t)
		if test.before > 3 {
			put(t, c, "node1_NUMA3", "VCPU", wire.Inventory{Total: 4, MaxUnit: 16, AllocationRatio: 4})
		}
		for i, part := range slices.Sorted(maps.Keys(test.claims)) {
			noError(t, claim(t, c, '1'+byte(i), "node1"+part, test.class, test.claims[part]))
		}
		for pass := range 2 {
			must(Publish(t.Context(), c, withNodes(test.after), hardware.Options{}))(t)
			for part, want := range test.want {
				if got := inventory(t, c, "node1"+part, test.class).Reserved; got != want {
					t.Errorf("%s, pass %d: got %d reserved on node1%s, want %d", name, pass, got, part, want)
				}
			}
		}
	}
}

func TestReasonsToRetainAMissingDevice(t *testing.T) {
	type change func(*plan, *storedProvider)
	lockedBy := func(holders ...LockHolder) change {
		return func(p *plan, _ *storedProvider) { p.system.Locks = &fakeSystem{holders: holders} }
	}
	job := func(devices ...string) LockHolder { return LockHolder{Job: true, Providers: devices} }
	set := func(class string, i wire.Inventory) change {
		return func(_ *plan, k *storedProvider) { k.Inventories[class] = i }
	}
	cordonedAbove := func(reasons ...string) change {
		return func(p *plan, _ *storedProvider) {
			p.below = map[string]client.ProviderData{"b": {Parent: "0"}}
			for i, reason := range reasons {
				p.below[fmt.Sprint(i)] = client.ProviderData{Name: "above", Parent: fmt.Sprint(i + 1), Cordon: &wire.Cordon{Reason: reason}}
			}
		}
	}
	for want, changes := range map[bool]map[string]change{
		true: {
			"a job's first device":    lockedBy(job("b", "c")),
			"a job's last device":     lockedBy(job("a", "b")),
			"a device of a later job": lockedBy(job("x"), job("a", "b", "c"), job("y")),
			"a job without a device":  lockedBy(job("x"), job(), job("y")),
			"an operator's devices":   func(_ *plan, k *storedProvider) { k.Resources["CUSTOM_KEY"] = []wire.Device{{Identifier: "1"}} },
			"an operator's class":     set("CUSTOM_KEY", oneUnit(0)),
			"a reservation":           set("VGPU", wire.Inventory{Total: 4, MaxUnit: 4, AllocationRatio: 1, Reserved: 1}),
			"a maximum":               set("VGPU", wire.Inventory{Total: 4, MaxUnit: 3, AllocationRatio: 1}),
			"a minimum":               set("VGPU", wire.Inventory{Total: 4, MaxUnit: 4, AllocationRatio: 1, MinUnit: 2}),
			"a step":                  set("VGPU", wire.Inventory{Total: 4, MaxUnit: 4, AllocationRatio: 1, StepSize: 2}),
			"a ratio below 1":         set("VGPU", wire.Inventory{Total: 4, MaxUnit: 4, AllocationRatio: 0.5}),
			"a cordon two levels up":  cordonedAbove(reasonMissing, "repair"),
		},
		false: {
			"jobs on other devices":       lockedBy(job("a"), job("c")),
			"a lock that is not a job's":  lockedBy(LockHolder{Providers: []string{"b"}}),
			"the agent's cordon above it": cordonedAbove(reasonMissing),
		},
	} {
		for name, change := range changes {
			p, k := offlinePlan(), storedCard("b")
			change(p, k)
			if got := must(p.shouldRetain(k, false))(t); got != want {
				t.Errorf("%s: got retained = %t, want %t", name, got, want)
			}
		}
	}
}

// A new card takes over a missing card's provider only if a wrong guess does no harm. Otherwise it must wait.
func TestNewCardsNextToAMissingOne(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*plan, *storedProvider)
		matched bool
		offered int // of two
	}{
		"free":          {func(*plan, *storedProvider) {}, true, 2},
		"claimed":       {func(p *plan, k *storedProvider) { p.used[k.UUID] = map[string]int64{gpu.Class: 1} }, false, 0},
		"reserved":      {func(_ *plan, k *storedProvider) { k.Inventories[gpu.Class] = oneUnit(1) }, false, 0},
		"cordoned":      {func(_ *plan, k *storedProvider) { k.Cordon = &wire.Cordon{Reason: "fan broken"} }, false, 0},
		"another model": {func(_ *plan, k *storedProvider) { k.Traits = []string{"CUSTOM_PCI_10DE_1111"} }, false, 2},
		"another ID":    {func(_ *plan, k *storedProvider) { k.Resources = withIDs("pci:x", "gpu:x") }, false, 2},
	} {
		p, k := offlinePlan(), storedCard("missing")
		k.renamed = true
		test.change(p, k)
		p.stored = []*storedProvider{storedCard("before"), k, storedCard("after")}
		for _, other := range []*storedProvider{p.stored[0], p.stored[2]} {
			other.renamed, other.Resources = true, withIDs("gpu:"+other.UUID)
		}
		p.components = []*component{detectedCard("a"), detectedCard("b")}
		for _, w := range p.components {
			w.Resources = withIDs("serial:"+w.UUID, "gpu:"+w.UUID)
		}
		noError(t, p.matchMovedDevices())
		if matched := k.component != nil; matched != test.matched || p.components[1].stored != nil {
			t.Errorf("%s: got matched = %t, and %v for the second card; want %t and nil", name, matched, p.components[1].stored, test.matched)
		}
		retained := []wire.PopulateProvider{{UUID: "before"}, {UUID: "after"}}
		if !test.matched {
			retained = append(retained, wire.PopulateProvider{UUID: k.UUID})
		}
		noError(t, p.withholdAmbiguous(retained))
		if got := len(p.components); got != test.offered {
			t.Errorf("%s: got %d cards on offer, want %d", name, got, test.offered)
		}
	}
}

func TestAnyFormerInstanceHoldsBackItsOwnCard(t *testing.T) {
	for busy := range 3 {
		for _, reserved := range []int64{0, 1} {
			p := offlinePlan()
			for _, id := range []string{"a", "b", "c"} {
				card := detectedCard(id)
				card.stored, card.gpu, card.Inventories = storedCard(id), &hardware.GPUDevice{}, map[string]wire.Inventory{gpu.Class: oneUnit(0)}
				p.components = append(p.components, card)
			}
			for i := range 3 {
				k := storedCard(fmt.Sprint("mig", i))
				k.Parent, k.part = "b", k.part+"_"+k.UUID
				if i == busy {
					p.used[k.UUID], k.Inventories[gpu.Class] = map[string]int64{gpu.Class: 1 - reserved}, oneUnit(reserved)
				}
				p.stored = append(p.stored, k)
			}
			noError(t, p.withholdRepartitioned())
			for _, w := range p.components {
				if got, want := w.outOfService != "", w.UUID == "b"; got != want {
					t.Errorf("instance %d with %d reserved, card %s: got out of service = %t, want %t", busy, reserved, w.UUID, got, want)
				}
			}
		}
	}
}

func TestAllCordonsOfAPassAreApplied(t *testing.T) {
	l := newLab(t)
	for _, step := range []struct {
		fault gpu.Fault
		want  int64
	}{{needsReset, 0}, {gpu.Fault{}, 3}, {needsReset, 0}} {
		m := gpuMachine("a", "b", "c")
		for _, part := range m.PCI[0].Parts {
			part.Unusable, part.Fault = step.fault.Problem, step.fault
		}
		expectOffered(t, l.admin, m, hardware.Options{}, step.want)
	}
}

func TestRemovedInstanceDoesNotReturnWhileSMIFails(t *testing.T) {
	c, o := newLab(t).admin, hardware.Options{}
	expectOffered(t, c, gpuMachine("a", "b"), o, 2)
	must(c.RenameProvider(t.Context(), cardName+"_mig1", "mine"))(t) // so that its provider stays
	must(Publish(t.Context(), c, gpuMachine("a", "b"), o))(t)
	expectOffered(t, c, gpuMachine("a"), o, 1)
	expectOffered(t, c, withoutSMI(), o, 1)
}

func TestOnlyUnchangedLocksAreStillHeld(t *testing.T) {
	holder := func(pid int, devices ...string) LockHolder {
		return LockHolder{Process: gpu.Process{PID: pid}, Providers: devices}
	}
	got := stillHeld(
		[]LockHolder{holder(1, "a"), holder(2, "b", "c"), holder(3, "d"), holder(4, "e")},
		[]LockHolder{holder(9, "a"), holder(2, "b"), holder(3, "d")})
	if len(got) != 1 || got[0].PID != 3 {
		t.Errorf("got %+v, want only process 3", got)
	}
}
