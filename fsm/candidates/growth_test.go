package candidates

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

var (
	anAddress = Resource{"IPV4_ADDRESS", 1}
	aVLAN     = Resource{"CUSTOM_VLAN", 1}
	aBench    = Resource{"CUSTOM_BENCH", 1}
)

// withSharedIDs adds pools of addresses and VLANs that are shared with the first provider.
func (w world) withSharedIDs(size int) world {
	w[0].aggregates = []int{0}
	for _, class := range []string{anAddress.Class, aVLAN.Class} {
		id := &testProvider{inventories: one(class), traits: []string{sharingTrait}, aggregates: []int{0}}
		w = append(w, &testProvider{name: class}).addLike(id, class, size)
	}
	return w
}

// site returns labs that each have a bench with a scope, and a VLAN.
func site(labs int, benchUsed int64) world {
	w := world{{name: "site"}}
	for i := range labs {
		lab := fmt.Sprint("lab", i)
		w = append(w, &testProvider{name: lab, parent: "site", traits: []string{"CUSTOM_LAB"}},
			&testProvider{name: lab + ".bench", parent: lab, inventories: []testInventory{{class: aBench.Class, total: 1, used: benchUsed}}},
			&testProvider{name: lab + ".scope", parent: lab + ".bench", traits: []string{"CUSTOM_A"}},
			&testProvider{name: lab + ".vlan", parent: lab, inventories: one(aVLAN.Class)})
	}
	return w
}

func onMachine(groups ...Group) Request {
	return Request{Nested: true, Rules: OneMachine, Groups: groups}
}

// inOneLab returns a request for named groups in the same lab.
func inOneLab(rules Rules, resources ...Resource) Request {
	r := Request{Nested: true, Rules: rules, Groups: []Group{{Suffix: "lab", Required: [][]string{{"CUSTOM_LAB"}}}}, SameSubtree: [][]string{{"lab"}}}
	for i, res := range resources {
		r.Groups = append(r.Groups, newGroup(fmt.Sprint(i), res))
		r.SameSubtree[0] = append(r.SameSubtree[0], fmt.Sprint(i))
	}
	return r
}

func choiceOf(r Request, consumers int) *Choice {
	c := &Choice{Request: r}
	for i := range consumers {
		c.Consumers = append(c.Consumers, tree.ConsumerClaim{Consumer: testUUID(1<<22 + i), Project: "p", User: "u"})
	}
	return c
}

// A growthCase does its work within a number of steps, and returns how many results it has.
type growthCase func(s *tree.State, maxSteps int) (int, error)

func countFit(r Request) growthCase {
	return func(s *tree.State, maxSteps int) (int, error) {
		r.MaxSteps = maxSteps
		f, err := Fit(s, &r)
		if err != nil {
			return 0, err
		}
		return int(f.Times), nil
	}
}

func countCandidates(r Request) growthCase {
	return func(s *tree.State, maxSteps int) (int, error) {
		r.MaxSteps = maxSteps
		search, err := New(s, &r, nil)
		if err != nil {
			return 0, err
		}
		for c := new(Candidate); search.NextInto(c); {
			continue
		}
		if search.GaveUp() {
			return 0, ErrTooHard
		}
		return search.Stats().Generated, nil
	}
}

func countTogether(r Request, consumers int) growthCase {
	return func(s *tree.State, maxSteps int) (int, error) {
		c := choiceOf(r, consumers)
		c.Level, c.Together, c.Request.MaxSteps = "lab", true, maxSteps
		claim, _, err := Choose(s, 2, c)
		if _, noRoom := errors.AsType[*NoRoom](err); noRoom {
			return 0, nil
		}
		return len(claim.Consumers), err
	}
}

func allocatedBy(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Each case takes a fixed number of steps for each id or lab, and allocates in proportion to them.
func TestWorkGrowsLinearly(t *testing.T) {
	const stepsEach = 100
	pool := func(size int) world { return addressPool(size, 0) }
	freeLabs := func(size int) world { return site(size, 0) }
	fullLabs := func(size int) world { return site(size, 1) }
	sharingLabs := func(size int) world { return site(size, 0).withSharedIDs(size) }
	fullSharingLabs := func(size int) world { return site(size, 1).withSharedIDs(size) }
	withScope := Group{Resources: []Resource{aBench, aVLAN}, Required: [][]string{{"CUSTOM_A"}}}
	named := []Group{newGroup("b", aBench), newGroup("a", anAddress), newGroup("v", aVLAN)}
	for name, c := range map[string]struct {
		world   func(size int) world
		work    growthCase
		percent int // the number of results, for a size of 100
	}{
		"fit, a named group":               {pool, countFit(onMachine(newGroup("a", anAddress))), 100},
		"fit, two named groups":            {pool, countFit(onMachine(identicalGroups(2, anAddress)...)), 50},
		"fit, named and not":               {pool, countFit(onMachine(newGroup("", Resource{anAddress.Class, 3}), newGroup("a", anAddress))), 25},
		"fit, labs":                        {freeLabs, countFit(onMachine(newGroup("b", aBench), newGroup("v", aVLAN))), 100},
		"fit, same_subtree":                {freeLabs, countFit(inOneLab(OneMachine, aBench, aVLAN)), 100},
		"fit, shared ids":                  {sharingLabs, countFit(onMachine(named...)), 100},
		"fit, Placement":                   {pool, countFit(Request{Nested: true, Groups: identicalGroups(2, anAddress)}), 50},
		"candidates":                       {pool, countCandidates(Request{Nested: true, Groups: []Group{newGroup("", anAddress)}}), 100},
		"candidates, not nested":           {pool, countCandidates(Request{Groups: []Group{newGroup("", anAddress)}}), 100},
		"candidates, same_subtree":         {freeLabs, countCandidates(inOneLab(PerClass, aBench, aVLAN)), 100},
		"refusal, not nested":              {freeLabs, countCandidates(Request{Groups: []Group{newGroup("", aBench, aVLAN)}}), 0},
		"refusal, same_subtree":            {freeLabs, countCandidates(inOneLab(OneMachine, aBench, aBench)), 0},
		"refusal, together":                {fullLabs, countTogether(onMachine(withScope), 1), 0},
		"refusal, together for two":        {freeLabs, countTogether(onMachine(newGroup("", aBench, Resource{aVLAN.Class, 1})), 2), 0},
		"refusal, together for two things": {freeLabs, countTogether(onMachine(newGroup("", Resource{aBench.Class, 2})), 1), 0},
		"refusal, together, shared ids":    {fullSharingLabs, countTogether(onMachine(named...), 1), 0},
	} {
		t.Run(name, func(t *testing.T) {
			var bytes [2]uint64
			for i, size := range []int{100, 800} {
				s := c.world(size).state(t)
				bytes[i] = allocatedBy(func() {
					if got, err := c.work(s, stepsEach*size); err != nil || got != size*c.percent/100 {
						t.Errorf("size %d: got %d, %v; want %d within %d steps", size, got, err, size*c.percent/100, stepsEach*size)
					}
				})
			}
			if bytes[1] > 20*bytes[0] {
				t.Errorf("got %d bytes for a size of 100 and %d for 800, want at most 20 times as many", bytes[0], bytes[1])
			}
		})
	}
}

// A search must not try every combination of shared ids for a part of a host that can't serve it.
func TestHostWithNamedSharedIDs(t *testing.T) {
	cpus := func(n int64) []testInventory { return []testInventory{{class: "VCPU", total: n}} }
	s := world{
		{name: "host", traits: []string{computeNodeTrait}, inventories: one("DISK_GB")},
		{name: "gpu", parent: "host", inventories: one("PGPU")},
		{name: "disk", parent: "host", inventories: one("DISK_GB")},
		{name: "numa0", parent: "host", inventories: cpus(6)},
		{name: "numa1", parent: "host", inventories: cpus(6)},
	}.withSharedIDs(500).state(t)
	ids := []Group{newGroup("a", anAddress), newGroup("v", aVLAN)}
	for name, groups := range map[string][]Group{
		"an unwanted GPU":             {newGroup("", Resource{"VCPU", 4})},
		"a child that has too little": {newGroup("", Resource{"VCPU", 4}), newGroup("c", Resource{"VCPU", 4})},
		"a class at two levels":       {newGroup("d", Resource{"DISK_GB", 1})},
		"three addresses":             append(identicalGroups(2, anAddress), newGroup("", Resource{"VCPU", 4})),
	} {
		c := choiceOf(onMachine(slices.Concat(groups, ids)...), 1)
		c.Request.MaxSteps = 10_000
		if _, _, err := Choose(s, 2, c); err != nil {
			t.Errorf("%s: got %v, want a claim within %d steps", name, err, c.Request.MaxSteps)
		}
	}
}

func TestAvoidDoesNotLoadThePool(t *testing.T) {
	w := addressPool(4000, 0)
	c := choiceOf(onMachine(newGroup("", anAddress)), 20)
	for _, p := range w[1:41] {
		c.Request.Avoid = append(c.Request.Avoid, w.uuid(p.name))
	}
	c.Request.MaxSteps = 2000 // loading the pool takes 500
	claim, _, err := Choose(w.state(t), 2, c)
	if err != nil {
		t.Fatalf("got %v, want a claim within %d steps", err, c.Request.MaxSteps)
	}
	if got, want := claim.Consumers[0].Allocations[0].Provider, tree.ByUUID(w.uuid(w[41].name)); got != want {
		t.Errorf("got %v, want the first address that is not avoided, %v", got, want)
	}
}

// The index and the smaller problems change neither the candidates nor their order. Spaces
// with few targets use neither, so the candidates of a site are compared with those of its labs.
func TestIndexChangesNoCandidate(t *testing.T) {
	w := site(2*minIndexed, 0)
	s, r := w.state(t), inOneLab(PerClass, aBench, aVLAN)
	got, _ := searchAll(t, s, &r)
	r.InOne = "lab"
	want, _ := searchAll(t, s, &r)
	if len(want) != 2*minIndexed || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestConditionsAreLimited(t *testing.T) {
	for n, wantValid := range map[int]bool{maxConditions: true, maxConditions + 1: false} {
		r := onMachine(Group{Resources: []Resource{anAddress}, Required: slices.Repeat([][]string{{"CUSTOM_A"}}, n)})
		if err := r.check(); (err == nil) != wantValid {
			t.Errorf("%d conditions: got %v, want valid = %t", n, err, wantValid)
		}
	}
}

func TestNamesInConditionsAreLimited(t *testing.T) {
	for n, wantValid := range map[int]bool{maxNames: true, maxNames + 1: false} {
		traits, aggregates := slices.Repeat([]string{"CUSTOM_A"}, n), slices.Repeat([]tree.UUID{{1}}, n)
		for name, g := range map[string]Group{
			"any trait":            {Required: [][]string{traits}},
			"forbidden traits":     {Forbidden: traits},
			"any aggregate":        {MemberOf: [][]tree.UUID{aggregates}},
			"forbidden aggregates": {NotMember: aggregates},
		} {
			g.Resources = []Resource{anAddress}
			r := onMachine(g)
			if err := r.check(); (err == nil) != wantValid {
				t.Errorf("%s, %d names: got %v, want valid = %t", name, n, err, wantValid)
			}
		}
	}
}
