package status

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/treetime"
	"github.com/treenode/treenode/transport/wire"
)

const board = "CUSTOM_BOARD"

// addThing adds a provider with one unit of a class.
func (f *farm) addThing(name, parent, class, afterUse string) {
	f.Helper()
	f.add(name, parent, "", 0)
	one := tree.InventoryOf{Class: class, AfterUse: afterUse, Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	f.apply(tree.SetInventories{Provider: tree.ByName(name), Inventories: []tree.InventoryOf{one}})
}

// leave uses a board and releases it.
func (f *farm) leave(name string) {
	f.Helper()
	f.apply(tree.Release{Consumers: []tree.UUID{f.claim("ann", name, board, 1)}})
}

// beginCleaning passes a dirty board to a cleaner.
func (f *farm) beginCleaning(name string) tree.UUID {
	f.Helper()
	cleaner := tree.ConsumerClaim{
		Consumer: idOf("cleaner of " + name), Type: tree.TypeCleaning, Allocations: []tree.AllocationOf{{Provider: tree.ByName(name), Class: board, Amount: 1}},
	}
	for left := range f.provider(name).Claims(tree.UUID{}) {
		f.apply(tree.Claim{Consumers: []tree.ConsumerClaim{cleaner, {Consumer: left.UUID()}}})
	}
	return cleaner.Consumer
}

// newBoardLab has a board in each state, named after it. They are children of "lab".
func newBoardLab(t testing.TB) *farm {
	f := newFarm(t)
	f.apply(tree.CreateResourceClass{Class: board})
	f.add("lab", "", "", 0)
	for _, name := range []string{"free", "reserved", "used", "dirty", "cleaning", "failed", "cordoned", "cordoned-dirty"} {
		f.addThing(name, "lab", board, "clean")
	}
	f.addThing("resting", "lab", board, "5m")
	f.claim("bob", "used", board, 1)
	for _, name := range []string{"dirty", "cleaning", "failed", "resting", "cordoned-dirty"} {
		f.leave(name)
	}
	f.beginCleaning("cleaning")
	f.apply(tree.Release{Consumers: []tree.UUID{f.beginCleaning("failed")}},
		tree.CordonProvider{Provider: tree.ByName("cordoned")}, tree.CordonProvider{Provider: tree.ByName("cordoned-dirty")})
	return f
}

func TestThingsAreCountedByState(t *testing.T) {
	f := newBoardLab(t)
	reserved := []cluster.Reserved{{Provider: idOf("reserved"), Class: board, Amount: 1}}
	all := []wire.ThingCount{{
		ResourceClass: board, Total: 9, Free: 1, Reserved: 1, InUse: 1, Dirty: 1, Cleaning: 1, Failed: 1, Resting: 1, OutOfService: 2,
		DirtySince: new(treetime.UTC(start)), DirtyOn: "dirty", FailedOn: []string{"failed"},
	}}
	for name, c := range map[string]struct {
		filter Filter
		want   []wire.ThingCount
	}{
		"no filter":     {Filter{}, all},
		"the whole lab": {Filter{Below: []tree.Provider{f.provider("lab")}}, all},
		"a pattern":     {Filter{Patterns: []string{"rest*"}}, []wire.ThingCount{{ResourceClass: board, Total: 1, Resting: 1}}},
		"no match":      {Filter{Patterns: []string{"gpu-*"}}, nil},
		"a person":      {Filter{Owner: cluster.Owner{User: "bob"}}, nil},
	} {
		c.filter.Reserved = reserved
		if diff := cmp.Diff(c.want, Build(f.state, c.filter).Things); diff != "" {
			t.Errorf("%s: (-want +got):\n%s", name, diff)
		}
	}
}

func TestClassesOfThings(t *testing.T) {
	f := newFarm(t)
	for _, class := range []string{"CUSTOM_BENCH", "CUSTOM_FPGA", "CUSTOM_LICENCE", "CUSTOM_PROJECT"} {
		f.apply(tree.CreateResourceClass{Class: class})
	}
	f.add("host", "", "VCPU", 8, "COMPUTE_NODE")
	f.add("fpga", "host", "CUSTOM_FPGA", 1)
	f.add("licences", "", "CUSTOM_LICENCE", 5)
	f.add("lab", "", "", 0)
	f.add("bench", "lab", "CUSTOM_BENCH", 1)
	f.addThing("project", "", "CUSTOM_PROJECT", "clean")
	var got []string
	for _, count := range Things(f.state) {
		got = append(got, count.ResourceClass)
	}
	if diff := cmp.Diff([]string{"CUSTOM_PROJECT", "CUSTOM_BENCH"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	for i := range maxThingClasses {
		class := fmt.Sprint("CUSTOM_A", i)
		f.apply(tree.CreateResourceClass{Class: class})
		f.add(class, "lab", class, 1)
	}
	if s := Build(f.state, Filter{}); len(s.Things) != maxThingClasses || s.OmittedThings != 2 || s.Things[0].ResourceClass != "CUSTOM_PROJECT" {
		t.Errorf("got %d classes from %s on, and %d omitted; want %d from CUSTOM_PROJECT on, and 2", len(s.Things), s.Things[0].ResourceClass, s.OmittedThings, maxThingClasses)
	}
}

func TestJobIsListedWithItsBoard(t *testing.T) {
	f := newBoardLab(t)
	job := idOf("job")
	f.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: job, Allocations: []tree.AllocationOf{{Provider: tree.ByName("free"), Class: board, Amount: 1}}}}},
		tree.SetHold{Consumer: job, Lease: 30}, tree.SetDetails{Consumer: job, PID: 42})
	if got := Build(f.state, Filter{}).Others; len(got) != 1 || got[0].Host != "free" {
		t.Errorf("got %+v, want one job on the board \"free\"", got)
	}
}

func TestTypeCleaningCountsAsUseOfOtherThings(t *testing.T) {
	f := newFarm(t)
	f.apply(tree.CreateResourceClass{Class: board})
	f.addThing("resting", "", board, "5m")
	f.apply(tree.Claim{Consumers: []tree.ConsumerClaim{{
		Consumer: idOf("job"), Type: tree.TypeCleaning, Allocations: []tree.AllocationOf{{Provider: tree.ByName("resting"), Class: board, Amount: 1}},
	}}})
	if diff := cmp.Diff([]wire.ThingCount{{ResourceClass: board, Total: 1, InUse: 1}}, Things(f.state)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
