package scheduler

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
)

// newLicensedFarm has machines with two GPUs each, and one shared licence, which the job "seat" has.
func newLicensedFarm(t *testing.T, machines int, fair bool, seat ...option) *farm {
	t.Helper()
	f := newFarm(t, machines, 2)
	f.fair = fair
	pool := tree.ByName("pool")
	f.apply(tree.CreateResourceClass{Class: licence}, tree.CreateProvider{UUID: num(99), Name: "pool"},
		tree.SetInventories{Provider: pool, Inventories: inventory(licence, 1)},
		tree.ChangeTraits{Provider: pool, Traits: []string{machinemark.Sharing}},
		tree.ChangeAggregates{Provider: pool, Aggregates: []tree.UUID{num(98)}})
	for m := 1; m <= machines; m++ {
		f.apply(tree.ChangeAggregates{Provider: tree.ByUUID(num(m)), Aggregates: []tree.UUID{num(98)}})
	}
	f.join("seat", 0, append(seat, also(licence, 1))...)
	f.want("at first", f.serve(), "seat")
	return f
}

func orderings(names []string) (all [][]string) {
	if len(names) == 1 {
		return [][]string{names}
	}
	for i, name := range names {
		for _, rest := range orderings(slices.Concat(names[:i], names[i+1:])) {
			all = append(all, append([]string{name}, rest...))
		}
	}
	return all
}

// Neither the job that waits for a licence nor the large job after it waits for a later job, however the earlier ones end.
func TestWaitForLicenceDisplacesNoReservation(t *testing.T) {
	running := []string{"m1a", "m1b", "m2a", "m2b"}
	play := func(t *testing.T, fair, behind bool, ends []string) {
		f := newLicensedFarm(t, 2, fair)
		for i, name := range running {
			f.join(name, 1, below(1+i/2))
		}
		f.serve()
		if behind {
			f.join("next seat", 0, also(licence, 1))
		}
		f.join("licensed", 1, also(licence, 1))
		f.join("large", 2)
		for i := range 4 {
			f.join(fmt.Sprint("later", i), 1)
		}
		f.serve()
		for _, name := range ends {
			f.release(name)
			f.serve()
		}
		if !slices.Contains(f.order, "large") {
			t.Errorf("got the starts %q, want the large job among them", f.order)
		}
		f.release("seat")
		if behind {
			f.want("with the licence", f.serve(), "next seat")
			f.release("next seat")
		}
		f.want("with the licence", f.serve(), "licensed")
	}
	for _, fair := range []bool{false, true} {
		for _, behind := range []bool{false, true} {
			for _, ends := range orderings(running) {
				t.Run(fmt.Sprintf("fair=%v,behind=%v,%v", fair, behind, ends), func(t *testing.T) { play(t, fair, behind, ends) })
			}
		}
	}
}

func TestWaitForLicenceMovesIfThatIsCertainlySooner(t *testing.T) {
	for _, fair := range []bool{false, true} {
		f := newLicensedFarm(t, 2, fair, lasts(time.Hour))
		f.join("day", 2, below(1), lasts(24*time.Hour))
		f.join("week", 2, below(2), lasts(7*24*time.Hour))
		f.serve()
		f.join("licensed", 1, also(licence, 1))
		f.join("later", 2)
		f.serve()
		f.release("week")
		f.want("after the early end", f.serve(), "")
		f.release("seat")
		f.want("with the licence", f.serve(), "licensed")
	}
}

// A reservation covers every GPU that its owner could use, and no other.
func TestReservationFollowsAggregates(t *testing.T) {
	inside := []tree.UUID{num(98)}
	for name, test := range map[string]struct {
		members []string
		filter  option
	}{
		"required":  {[]string{"m1-gpu0", "m1-gpu1"}, func(c *testClaim) { c.choice.Request.Groups[0].MemberOf = [][]tree.UUID{inside} }},
		"forbidden": {[]string{"m1-gpu2"}, func(c *testClaim) { c.choice.Request.Groups[0].NotMember = inside }},
	} {
		f := newFarm(t, 1, 3)
		for _, card := range test.members {
			f.apply(tree.ChangeAggregates{Provider: tree.ByName(card), Aggregates: inside})
		}
		f.join("running", 1, test.filter)
		f.join("pair", 2, test.filter)
		f.join("a", 1)
		f.join("b", 1)
		f.want("with an aggregate that is "+name, f.serve(), "running a")
		f.release("running")
		f.want("after the first job", f.serve(), "pair")
	}
}

// Without marks, a tree counts as one machine. So the claim takes the first two GPUs that become free.
func TestReservationCoversUnmarkedMachine(t *testing.T) {
	for _, ends := range orderings([]string{"a", "b", "c"}) {
		f := newFarm(t, 1, 3)
		f.apply(tree.ChangeTraits{Provider: tree.ByName("m1"), Mode: tree.Remove, Traits: []string{"COMPUTE_NODE"}})
		for _, name := range []string{"a", "b", "c"} {
			f.join(name, 1)
		}
		f.join("pair", 2)
		f.join("late", 1)
		f.want("at first", f.serve(), "a b c")
		f.release(ends[0])
		f.want("after "+ends[0], f.serve(), "")
		f.release(ends[1])
		f.want("after "+ends[1], f.serve(), "pair")
	}
}
