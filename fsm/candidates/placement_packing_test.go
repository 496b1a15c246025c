package candidates

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testseed"
)

// The small device makes each request a bin-packing problem. The large ones have room for everything, so they differ
// only in their traits, and in whether an isolated group has taken them.
func TestPackingTellsLargeDevicesApart(t *testing.T) {
	w := world{
		{name: "host"},
		{name: "a", parent: "host", inventories: []testInventory{{class: "VGPU", total: 20}}, traits: []string{"CUSTOM_A"}},
		{name: "b", parent: "host", inventories: []testInventory{{class: "VGPU", total: 20}}, traits: []string{"CUSTOM_B"}},
		{name: "small", parent: "host", inventories: []testInventory{{class: "VGPU", total: 3}}},
	}
	s := w.state(t)
	required := [][][]string{nil, {{"CUSTOM_A"}}, {{"CUSTOM_B"}}, {{"CUSTOM_A", "CUSTOM_B"}}}
	for _, policy := range []Policy{None, Isolate} {
		for n := range 4 * 4 * 4 {
			r := &Request{Nested: true, Policy: policy, Groups: []Group{newGroup("", Resource{"VGPU", 1})}}
			for i, traits := range []int{n % 4, n / 4 % 4, n / 16} {
				r.Groups = append(r.Groups, Group{Suffix: fmt.Sprint("_", i), Resources: []Resource{{"VGPU", int64(3 - i)}}, Required: required[traits]})
			}
			if got, want := slices.Sorted(slices.Values(collect(t, s, r))), bruteForce(w, r); !slices.Equal(got, want) {
				t.Fatalf("%+v: got the candidates %q, want %q", r, got, want)
			}
		}
	}
}

// fewestOffers returns the least number of offers that add up to amount, or more than there are.
func fewestOffers(offers []offer, amount int64) int {
	if amount == 0 {
		return 0
	}
	if len(offers) == 0 {
		return 100
	}
	o, least := offers[0], fewestOffers(offers[1:], amount)
	for part := o.minAmount; part <= min(o.maxAmount, amount); part += o.step {
		least = min(least, 1+fewestOffers(offers[1:], amount-part))
	}
	return least
}

func TestExactSumUsesFewestOffers(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 3000 {
		offers := make([]offer, 1+rng.IntN(4))
		for i := range offers {
			step, least := 1+rng.Int64N(5), 1+rng.Int64N(3)
			offers[i] = offer{nodeIdx: int32(i), supply: supply{minAmount: least * step, maxAmount: (least + rng.Int64N(4)) * step, step: step}}
		}
		amount := 1 + rng.Int64N(40)
		got, want := findExactSum(offers, amount, &stepBudget{}), fewestOffers(offers, amount)
		if want > len(offers) {
			want = 0
		}
		rest, taken := amount, map[int32]bool{}
		for _, o := range got {
			if offers[o.nodeIdx].allows(o.maxAmount) {
				rest, taken[o.nodeIdx] = rest-o.maxAmount, true
			}
		}
		if len(got) != want || want > 0 && (rest != 0 || len(taken) != want) {
			t.Fatalf("seed %d: %d of %+v: got %+v, want %d valid parts with that sum", seed, amount, offers, got, want)
		}
	}
}

func TestLimitsCountAllGroupsAndCopies(t *testing.T) {
	w := world{{name: "host", inventories: []testInventory{{class: "VCPU", total: 64}, {class: "VGPU", total: 64, used: 2}}}}
	s, _, err := w.state(t).WithRules(tree.RulesNewest).Apply(2, tree.Txn{Ops: []tree.Op{
		tree.SetLimit{Project: "p", Class: "VCPU", Amount: 20}, tree.SetLimit{Project: "p", Class: "VGPU", Amount: 11},
		tree.SetLimit{Project: "p", Class: "DISK_GB", Amount: 0}, tree.SetUserLimit{User: "u", Class: "VGPU", Amount: 11},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := &Request{Groups: []Group{newGroup("", Resource{"VCPU", 1}), newGroup("a", Resource{"VCPU", 1}, Resource{"VGPU", 1}), newGroup("b", Resource{"VCPU", 1}, Resource{"VGPU", 2})}}
	for times, want := range map[int64]bool{3: false, 4: true} {
		if project, user := Beyond(s, "p", r, times) != nil, beyondUser(s, "u", r, times) != nil; project != want || user != want {
			t.Errorf("%d copies exceed the project's limit: %t, and the user's: %t; want %t", times, project, user, want)
		}
	}
	if times, limit := Allowed(s, "p", r); times != 3 || limit == nil || limit.Class != "VGPU" {
		t.Errorf("Allowed() = %d, %+v; want 3 and the limit on VGPU", times, limit)
	}
}

func TestMentionsTrait(t *testing.T) {
	both := []string{"CUSTOM_B", "CUSTOM_A"}
	for _, r := range []Request{
		{RootRequired: both}, {RootForbidden: both}, {Groups: []Group{{}, {Forbidden: both}}}, {Groups: []Group{{}, {Required: [][]string{{"CUSTOM_B"}, both}}}},
	} {
		if named, other := r.mentionsTrait("CUSTOM_A"), r.mentionsTrait("CUSTOM_C"); !named || other {
			t.Errorf("%+v mentions CUSTOM_A: %t, and CUSTOM_C: %t; want only the first", r, named, other)
		}
	}
}

func TestApartOnlyWithoutSignsOfAMachine(t *testing.T) {
	cpu := []testInventory{{class: "VCPU", total: 1}}
	for name, c := range map[string]struct {
		provider    string
		traits      []string
		inventories []testInventory
		want        int
	}{
		"no sign": {"top", nil, nil, 2}, "a mark above": {"top", []string{computeNodeTrait}, nil, 0}, "a mark below": {"b", []string{customHostTrait}, nil, 0},
		"processors above": {"top", nil, cpu, 0}, "processors at the fork": {"fork", nil, cpu, 0}, "a NUMA node": {"b", []string{"HW_NUMA_ROOT"}, nil, 0},
	} {
		w := world{{name: "top"}, {name: "fork", parent: "top"}, {name: "a", parent: "fork"}, {name: "b", parent: "fork"}}
		w.find(c.provider).traits, w.find(c.provider).inventories = c.traits, c.inventories
		s := w.state(t)
		a, _ := s.Find(tree.ByName("a"))
		b, _ := s.Find(tree.ByName("b"))
		if got := len(ApartOf(s, []tree.Provider{a, b}).Branches); got != c.want {
			t.Errorf("%s: got %d separate branches, want %d", name, got, c.want)
		}
	}
}
