package agent

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

var needsReset = gpu.Fault{Problem: "it requires a reset", Remedy: "reset it"}

// withDriverFault returns withoutSMI() for a known cause.
func withDriverFault(fault gpu.Fault) *hardware.Machine {
	m := withoutSMI()
	m.PCI[0].GPU.Fault = fault
	return m
}

func withBrokenCard() *hardware.Machine {
	m := gpuMachine()
	m.PCI[0].GPU.Unusable, m.PCI[0].GPU.Fault = needsReset.Problem, needsReset
	return m
}

func withCard(g hardware.GPUDevice) *hardware.Machine {
	m := gpuMachine()
	m.PCI[0].GPU = &g
	return m
}

// stateOf returns the reason of a provider's cordon, followed by "unusable" if it has that trait.
func stateOf(t *testing.T, c *client.Client, name string) (state string) {
	t.Helper()
	p := must(c.Provider(t.Context(), name))(t)
	if p.Cordon != nil {
		state = p.Cordon.Reason
	}
	if slices.Contains(p.Traits, gpu.TraitUnusable) {
		state += "unusable"
	}
	return state
}

func TestFaultsAreCordons(t *testing.T) {
	t.Parallel()
	type step struct {
		machine *hardware.Machine
		want    string
	}
	cordon := func(f gpu.Fault) string { return wire.AgentReason + f.Reason() }
	healthy := step{gpuMachine(), ""}
	broken := step{withBrokenCard(), cordon(needsReset)}
	mismatch := step{withDriverFault(nvsmi.Mismatch), cordon(nvsmi.Mismatch)}
	unread := withDriverFault(gpu.Unread)
	driverless := withCard(hardware.GPUDevice{Unusable: "no driver", Driverless: true})
	gone := step{driverless, cordon(hardware.DriverGone)}
	vfio := step{withCard(hardware.GPUDevice{Unusable: "vfio"}), "unusable"}
	prohibited := step{withCard(hardware.GPUDevice{Index: "0", Unusable: "Prohibited"}), "unusable"}
	for name, steps := range map[string][]step{
		"an update and a reboot":  {healthy, mismatch, {unread, mismatch.want}, healthy},
		"mismatch from the start": {mismatch, healthy},
		"broken from the start":   {broken, {withoutSMI(), broken.want}, healthy},
		"a slow first reading":    {{unread, cordon(gpu.Unread)}, healthy, {unread, ""}},
		"no first reading":        {{unread, cordon(gpu.Unread)}, {withoutSMI(), ""}},
		"the driver is unloaded":  {healthy, gone, healthy, gone, vfio, {driverless, "unusable"}},
		"never a driver":          {{driverless, "unusable"}},
		"unusable anyway":         {prohibited, {mismatch.machine, "unusable"}},
	} {
		c, system := connect(t, clienttest.New(t)), LocalSystem("/", "", 0)
		for i, s := range steps {
			must(publish(t.Context(), c, s.machine, Config{}, system, func(Report) {}))(t)
			if got := stateOf(t, c, cardName); got != s.want {
				t.Errorf("%s, step %d: got %q, want %q", name, i, got, s.want)
			}
			if again := must(publish(t.Context(), c, s.machine, Config{}, system, func(Report) {}))(t); !again.Nothing() {
				t.Errorf("%s, step %d, repeated: got %v, want no change", name, i, again)
			}
		}
	}
}

func TestSinglePassCordonsNewCardsWithoutDriver(t *testing.T) {
	t.Parallel()
	c := connect(t, clienttest.New(t))
	must(Publish(t.Context(), c, withDriverFault(nvsmi.Mismatch), hardware.Options{}))(t)
	if got, want := stateOf(t, c, cardName), wire.AgentReason+nvsmi.Mismatch.Reason(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	must(Publish(t.Context(), c, gpuMachine(), hardware.Options{}))(t)
	if got := stateOf(t, c, cardName); got != "" {
		t.Errorf("after the next pass: got %q, want a GPU in service", got)
	}
}

func TestInstancesShareFault(t *testing.T) {
	t.Parallel()
	c, o := connect(t, clienttest.New(t)), hardware.Options{}
	for fault, m := range map[gpu.Fault]*hardware.Machine{nvsmi.Mismatch: withDriverFault(nvsmi.Mismatch), needsReset: withBrokenCard()} {
		expectOffered(t, c, gpuMachine("a", "b"), o, 2)
		expectOffered(t, c, m, o, 0)
		if got, want := stateOf(t, c, cardName+"_mig1"), wire.AgentReason+fault.Reason(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestFaultOnNovasHost(t *testing.T) {
	t.Parallel()
	c, o := connect(t, clienttest.New(t)), hardware.Options{}
	must(Publish(t.Context(), c, gpuMachine(), o))(t)
	must(c.AddTraits(t.Context(), "node1", []string{"OWNER_NOVA"}))(t)
	for i, m := range []*hardware.Machine{withBrokenCard(), withoutSMI(), gpuMachine()} {
		must(Publish(t.Context(), c, m, o))(t)
		if got, want := stateOf(t, c, cardName), []string{"unusable", "unusable", ""}[i]; got != want {
			t.Errorf("reading %d: got %q, want %q", i, got, want)
		}
	}
}
