package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

// A claim that waits for the benches of lab 1 reserves the free one there, and none of lab 2.
func TestWaitingClaimReservesOnlyThingsThatItCouldUse(t *testing.T) {
	const bench = "CUSTOM_BENCH"
	together := func(c *testClaim) { c.choice.Level, c.choice.Together = "lab", true }
	for name, options := range map[string][]option{
		"an inherited trait": {also(bench, 2), trait("CUSTOM_LAB_1")},
		"in one lab":         {also(bench, 2), func(c *testClaim) { c.choice.Request.InOne = "lab" }},
		"together in a lab":  {also(bench, 1), count(2), together},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 0, 0)
			f.apply(tree.CreateResourceClass{Class: bench}, tree.CreateTrait{Trait: "CUSTOM_LAB"}, tree.CreateProvider{UUID: num(100), Name: "site"})
			for lab := 1; lab <= 2; lab++ {
				labName, own := fmt.Sprint("lab-", lab), fmt.Sprint("CUSTOM_LAB_", lab)
				f.apply(tree.CreateTrait{Trait: own}, tree.CreateProvider{UUID: num(lab), Name: labName, Parent: tree.ByName("site")},
					tree.ChangeTraits{Provider: tree.ByName(labName), Traits: []string{"CUSTOM_LAB", own}})
				for i := range 2 {
					benchName := fmt.Sprint(labName, "-bench-", i)
					f.apply(tree.CreateProvider{UUID: num(10*lab + i), Name: benchName, Parent: tree.ByName(labName)},
						tree.SetInventories{Provider: tree.ByName(benchName), Inventories: inventory(bench, 1)})
				}
			}
			f.join("short", 0, also(bench, 1), below(1), lasts(time.Hour))
			f.join("long", 0, also(bench, 1), below(2), lasts(2*time.Hour))
			f.want("at first", f.serve(), "short long")
			f.join("waiting", 0, options...)
			f.join("in lab 1", 0, also(bench, 1), below(1), lasts(5*time.Hour))
			f.join("in lab 2", 0, also(bench, 1), below(2), lasts(5*time.Hour))
			f.want("beside the waiting claim", f.serve(), "in lab 2")
		})
	}
}

// Whichever shared id becomes free is reserved, also if each is a root. Otherwise claims for one id would take them for ever.
func TestWaitingClaimReservesAnySharedID(t *testing.T) {
	const vlan = "CUSTOM_VLAN"
	for name, options := range map[string][]option{"two ids": {also(vlan, 2)}, "two consumers": {also(vlan, 1), count(2)}} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 0, 0)
			f.apply(tree.CreateResourceClass{Class: vlan})
			for i := range 4 {
				id := tree.ByUUID(num(1 + i))
				f.apply(tree.CreateProvider{UUID: num(1 + i), Name: fmt.Sprint("vlan-", i)}, tree.SetInventories{Provider: id, Inventories: inventory(vlan, 1)},
					tree.ChangeTraits{Provider: id, Traits: []string{machinemark.Sharing}}, tree.ChangeAggregates{Provider: id, Aggregates: []tree.UUID{num(100)}})
				f.join(fmt.Sprint("holder-", i), 0, also(vlan, 1))
			}
			f.serve()
			f.join("large", 0, options...)
			f.join("small", 0, also(vlan, 1))
			f.want("in a full pool", f.serve(), "")
			f.release("holder-3")
			f.want("with one free id", f.serve(), "")
			f.release("holder-2")
			f.want("with two free ids", f.serve(), "large")
		})
	}
}

func TestClaimThatDoesNotWaitGetsNoPlanInAFullPool(t *testing.T) {
	const vlan = "CUSTOM_VLAN"
	f := newFarm(t, 0, 0)
	f.apply(tree.CreateResourceClass{Class: vlan}, tree.CreateProvider{UUID: num(1), Name: "vlans"},
		tree.SetInventories{Provider: tree.ByName("vlans"), Inventories: inventory(vlan, 2)})
	f.join("holder", 0, also(vlan, 1))
	f.join("too large", 0, also(vlan, 2)).Transient = true
	f.join("waiting", 0, also(vlan, 2))
	f.join("behind a reservation", 0, also(vlan, 1)).Transient = true
	f.want("at first", f.serve(), "holder")
	f.want("once the holder's claim is applied", f.serve(), "-too large")
}
