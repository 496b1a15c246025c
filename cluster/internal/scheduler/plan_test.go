package scheduler

import (
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

func (f *farm) provider(name string) tree.Provider {
	p, _ := f.state.Find(tree.ByName(name))
	return p
}

// newRackedFarm has the machine "host" in a rack, beside a pool with a shelf.
func newRackedFarm(t *testing.T) *farm {
	f := newFarm(t, 1, 2)
	for i, p := range [][2]string{{"room", ""}, {"rack", "room"}, {"host", "rack"}, {"node", "host"}, {"card", "node"}, {"pool", "rack"}, {"shelf", "pool"}} {
		f.apply(tree.CreateProvider{UUID: num(50 + i), Name: p[0], Parent: tree.ByName(p[1])})
	}
	for _, name := range []string{"host", "node"} {
		f.apply(tree.ChangeTraits{Provider: tree.ByName(name), Traits: []string{"COMPUTE_NODE"}})
	}
	f.apply(tree.SetInventories{Provider: tree.ByName("card"), Inventories: inventory(gpu, 1)},
		tree.SetInventories{Provider: tree.ByName("room"), Inventories: inventory("DISK_GB", 9)})
	return f
}

func TestMachineAndScopeOfAProvider(t *testing.T) {
	f := newRackedFarm(t)
	for _, c := range []struct{ provider, below, want string }{
		{"card", "m1", "host host"}, {"card", "node", "host node"}, {"card", "rack", "host host"},
		{"shelf", "m1", "pool pool"}, {"shelf", "shelf", "pool shelf"}, {"rack", "m1", "rack rack"},
	} {
		machine, scope := machineOf(f.provider(c.provider), f.provider(c.below).UUID())
		f.want("the machine and scope of "+c.provider+" below "+c.below, machine.Name()+" "+scope.Name(), c.want)
	}
}

func TestInterchangeableProviders(t *testing.T) {
	f := newFarm(t, 1, 2)
	const has, lacks = "HW_CPU_X86_AVX", "HW_CPU_X86_SSE"
	in, out := num(70), num(71)
	f.apply(tree.ChangeTraits{Provider: tree.ByName("m1-gpu0"), Traits: []string{has}}, tree.ChangeAggregates{Provider: tree.ByName("m1-gpu0"), Aggregates: []tree.UUID{in}})
	a, b := f.provider("m1-gpu0"), f.provider("m1-gpu1")
	same := candidates.Group{Forbidden: []string{lacks}, NotMember: []tree.UUID{out}}
	for _, c := range []struct {
		group candidates.Group
		want  bool
	}{
		{same, true},
		{candidates.Group{Required: [][]string{{lacks}, {lacks, has}}}, false}, {candidates.Group{Forbidden: []string{lacks, has}}, false},
		{candidates.Group{MemberOf: [][]tree.UUID{{out}, {out, in}}}, false}, {candidates.Group{NotMember: []tree.UUID{out, in}}, false},
	} {
		r := &candidates.Request{Groups: []candidates.Group{same, c.group}}
		if one, other := interchangeable(a, b, r), interchangeable(b, a, r); one != c.want || other != c.want {
			t.Errorf("%+v: got %t, and %t in reverse; want %t", c.group, one, other, c.want)
		}
	}
	if interchangeable(a, b, &candidates.Request{Avoid: []tree.UUID{out, b.UUID()}}) {
		t.Error("got an avoided provider as a substitute, want none")
	}
}

func TestPlanAddsUpAllConsumers(t *testing.T) {
	f := newFarm(t, 2, 1)
	var placed tree.Claim
	for _, name := range []string{"m1", "m2"} {
		f.apply(tree.SetInventories{Provider: tree.ByName(name), Inventories: inventory("VCPU", 4)})
	}
	for _, name := range []string{"m1", "m2", "m2"} {
		placed.Consumers = append(placed.Consumers, tree.ConsumerClaim{Allocations: []tree.AllocationOf{{Provider: tree.ByName(name), Class: "VCPU", Amount: 2}}})
	}
	f.join("running", 0, also("VCPU", 1), below(2))
	f.serve()
	pl := newPlan(f.state, NewClaim(&f.newClaim("three", 0, also("VCPU", 2), count(3)).choice), placed, false)
	var amounts []int64
	for _, p := range pl.parts {
		amounts = append(amounts, p.amounts...)
	}
	if want := []int64{2, 4}; !slices.Equal(amounts, want) || pl.machine != num(2) {
		t.Errorf("got the amounts %v and a wait for %v, want %v and m2", amounts, pl.machine, want)
	}
	if awaited := slices.Collect(pl.awaited(f.state)); !slices.Equal(awaited, []tree.UUID{f.consumer("running")}) {
		t.Errorf("got the awaited consumers %v, want only the one on m2", awaited)
	}
}

// A cached plan must be dropped after any change that its claim could notice.
func TestPlanVersionFollowsTheMachineAndItsAncestors(t *testing.T) {
	disk := tree.SetInventories{Provider: tree.ByName("room"), Inventories: inventory("DISK_GB", 8)}
	for name, c := range map[string]struct {
		op      tree.Op
		changes bool
	}{
		"the top ancestor's inventory": {disk, true},
		"a cordon of the rack":         {tree.CordonProvider{Provider: tree.ByName("rack")}, true},
		"a cordon of a GPU":            {tree.CordonProvider{Provider: tree.ByName("card")}, true},
		"a trait of a GPU":             {tree.ChangeTraits{Provider: tree.ByName("card"), Traits: []string{"HW_CPU_X86_AVX"}}, true},
		"another machine":              {tree.CordonProvider{Provider: tree.ByName("m1")}, false},
	} {
		f := newRackedFarm(t)
		claim := NewClaim(&f.newClaim("", 1, below(52), also("DISK_GB", 1), lasts(time.Hour)).choice)
		f.join("waits", 2, below(52))
		f.serve()
		before := f.last.planVersion(claim)
		f.apply(c.op)
		f.join("waits too", 2, below(52))
		f.serve()
		if got := f.last.planVersion(claim) != before; got != c.changes {
			t.Errorf("%s changes the version: %t, want %t", name, got, c.changes)
		}
	}
}

func TestDigestTellsAmountsApart(t *testing.T) {
	first, seen := Amount{num(1), "VCPU", 1}, map[digest]bool{}
	for _, a := range []Amount{first, {num(2), "VCPU", 1}, {tree.UUID{0: 1, 15: 1}, "VCPU", 1}, {num(1), "VGPU", 1}, {num(1), "VCPU", 2}} {
		var d digest
		d.addAmounts([]Amount{first, a, first})
		if seen[d] {
			t.Errorf("got an earlier digest for %v, want a new one", a)
		}
		seen[d] = true
	}
}

func TestAheadAgreesWithIsAhead(t *testing.T) {
	f := newFarm(t, 2, 1)
	f.join("running", 1, count(2), lasts(time.Hour))
	f.serve()
	entries := []*Entry{f.join("a", 1, below(1)), f.join("b", 1, below(2)), f.join("c", 1, below(1)), f.join("anywhere", 1)}
	f.serve()
	forecast, late := f.forecast(), f.join("late", 1)
	for i, want := range []string{"", "", "a", "abc"} {
		var got string
		for _, other := range append(entries, late) {
			if forecast.IsAhead(other, entries[i]) {
				got += f.claims[other].name
			}
		}
		if n := forecast.Ahead(entries[i]); got != want || n != len(want) {
			t.Errorf("claim %d has %d ahead, namely %q; want %q", i, n, got, want)
		}
	}
}
