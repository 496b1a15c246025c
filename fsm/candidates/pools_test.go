package candidates

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// sharedPoolsOf returns a state with a sharing root in one aggregate for each list of inventories.
func sharedPoolsOf(t testing.TB, pools ...[]tree.InventoryOf) *tree.State {
	t.Helper()
	s := tree.New().WithRules(tree.RulesNewest)
	for i, inventories := range pools {
		name := fmt.Sprint("pool", i)
		ref := tree.ByName(name)
		var err error
		s, _, err = s.Apply(1, tree.Txn{Ops: []tree.Op{
			tree.CreateProvider{UUID: tree.UUID{1, byte(i >> 8), byte(i)}, Name: name}, //nolint:gosec // cut into bytes
			tree.SetInventories{Provider: ref, Inventories: inventories},
			tree.ChangeTraits{Provider: ref, Traits: []string{sharingTrait}},
			tree.ChangeAggregates{Provider: ref, Aggregates: []tree.UUID{{9}}},
		}}, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func poolInventory(class string, total uint32, numbered bool) tree.InventoryOf {
	pool := tree.InventoryOf{Class: class, Total: int64(total), MinUnit: 1, MaxUnit: int64(total), StepSize: 1, Ratio: tree.One}
	if numbered {
		pool.IDs = idset.Ranges(idset.ListOf([]idset.ID{{Lo: 1}, {Lo: uint64(total)}}))
	}
	return pool
}

func TestSearchOffersNoMoreIDsThanAClaimCanHave(t *testing.T) {
	const address, disk = "IPV4_ADDRESS", "DISK_GB"
	numbered := []tree.InventoryOf{poolInventory(address, 5000, true), poolInventory(disk, 5000, true)}
	counted := []tree.InventoryOf{poolInventory(address, 5000, false)}
	small := []tree.InventoryOf{poolInventory(address, 10, false)}
	for name, c := range map[string]struct {
		state     *tree.State
		resources []Resource
		rejected  bool
		provider  string
	}{
		"the most":       {sharedPoolsOf(t, numbered), []Resource{{Class: address, Amount: 1000}}, false, "pool0"},
		"one more":       {sharedPoolsOf(t, numbered), []Resource{{Class: address, Amount: 1001}}, true, ""},
		"two classes":    {sharedPoolsOf(t, numbered), []Resource{{Class: address, Amount: 600}, {Class: disk, Amount: 600}}, true, ""},
		"a small first":  {sharedPoolsOf(t, small, numbered), []Resource{{Class: address, Amount: 2000}}, true, ""},
		"a small last":   {sharedPoolsOf(t, numbered, small), []Resource{{Class: address, Amount: 2000}}, true, ""},
		"a counted pool": {sharedPoolsOf(t, numbered, counted), []Resource{{Class: address, Amount: 1001}}, false, "pool1"},
	} {
		r := Request{Groups: []Group{{Resources: c.resources}}, Rules: OneMachine, Nested: true}
		if got := r.CheckIDLimits(c.state, 1); (got != nil) != c.rejected {
			t.Errorf("%s: got the rejection %v, want one = %t", name, got, c.rejected)
		}
		if c.rejected {
			continue
		}
		placed, _, err := Choose(c.state, 1, &Choice{Request: r, Consumers: []tree.ConsumerClaim{{Consumer: tree.UUID{7}}}})
		if err != nil {
			t.Fatalf("%s: got the error %v, want a claim", name, err)
		}
		if got, _ := c.state.Find(placed.Consumers[0].Allocations[0].Provider); got.Name() != c.provider {
			t.Errorf("%s: got %s, want %s", name, got.Name(), c.provider)
		}
	}
}

// Each pool is a machine, which all the others serve.
func TestMachineLoadsFewOfManyDifferentPools(t *testing.T) {
	const pools, maxNodes = 300, 20
	for name, parentOf := range map[string]func(int) string{"roots": func(int) string { return "" }, "children": func(i int) string { return fmt.Sprint("net", i) }} {
		var w world
		for i := range pools {
			addresses := []testInventory{{class: anAddress.Class, total: int64(10 + i), used: int64(i % 7)}}
			w = append(w, &testProvider{name: fmt.Sprint("net", i)})
			w = w.addLike(&testProvider{inventories: addresses, traits: []string{sharingTrait}, aggregates: []int{0}}, parentOf(i), 1)
		}
		for _, suffix := range []string{"", "_1"} {
			r := onMachine(newGroup(suffix, Resource{anAddress.Class, 1000}))
			e, err := newMachineExplainer(w.state(t), &r)
			if err != nil {
				t.Fatal(err)
			}
			for top := range e.all() {
				if e.examineMachine(top); len(e.view.nodes) > maxNodes {
					t.Fatalf("%s, group %q: got %d nodes for %s, want at most %d", name, suffix, len(e.view.nodes), top.Name(), maxNodes)
				}
			}
		}
	}
}

// The host's own pools come first, but its NUMA node can use only the one outside.
func TestOwnPoolsDoNotHideAnOutsideOne(t *testing.T) {
	pool := &testProvider{inventories: []testInventory{{class: anAddress.Class, total: 9}}, traits: []string{sharingTrait}, aggregates: []int{0}}
	w := world{
		{name: "host", traits: []string{computeNodeTrait}, aggregates: []int{0}},
		{name: "numa", parent: "host", inventories: one("VCPU")},
	}.addLike(pool, "host", 2*maxMisses).addLike(pool, "", 1)
	c := choiceOf(onMachine(newGroup("", Resource{"VCPU", 1}, anAddress)), 1)
	if difference := new(twinCounts).compare(w.state(t), c); difference != "" {
		t.Error(difference)
	}
}

// A count among many hosts and pools takes a fixed number of steps for each, whichever runs out first.
func TestFitAmongManyPools(t *testing.T) {
	const size, stepsEach = 600, 40
	for cpus, want := range map[int64]FitCount{
		2: {Times: 2 * size, Exact: true, Trees: size, Ends: "VCPU"},
		8: {Times: 3 * size, Exact: true, Trees: 3 * size / 8, Ends: anAddress.Class},
	} {
		w := world{}.addLike(&testProvider{inventories: []testInventory{{class: "VCPU", total: cpus}}, traits: []string{computeNodeTrait}, aggregates: []int{0}}, "", size)
		for i := range int64(size) {
			addresses := []testInventory{{class: anAddress.Class, total: 2 + i%3}}
			w = w.addLike(&testProvider{inventories: addresses, traits: []string{sharingTrait}, aggregates: []int{0}}, "", 1)
		}
		r := onMachine(newGroup("", Resource{"VCPU", 1}, anAddress))
		r.MaxSteps = stepsEach * size
		if got, err := Fit(w.state(t), &r); err != nil || *got != want {
			t.Errorf("%d CPUs: got %+v, %v; want %+v within %d steps", cpus, got, err, want, r.MaxSteps)
		}
	}
}

// One site's addresses run out. Another site's don't, so only a bound shows that the count is exact.
func TestFitAmongManyPoolsOfWhichSomeRunOut(t *testing.T) {
	const cpus, stepsEach = 64, 60
	host := func(site int) *testProvider {
		return &testProvider{inventories: []testInventory{{class: "VCPU", total: cpus}}, traits: []string{computeNodeTrait}, aggregates: []int{site}}
	}
	pool := func(site int, addresses int64) *testProvider {
		return &testProvider{inventories: []testInventory{{class: anAddress.Class, total: addresses}}, traits: []string{sharingTrait, "CUSTOM_A"}, aggregates: []int{site}}
	}
	for name, c := range map[string]struct {
		addresses int64
		elsewhere int64 // how many fit in the other site
		group     Group
	}{
		"a few pools fill a host": {13, cpus, newGroup("", Resource{"VCPU", 1}, anAddress)},
		"many pools fill a host":  {2, cpus, newGroup("", Resource{"VCPU", 1}, anAddress)},
		"only addresses":          {4, 250, newGroup("", anAddress)},
		"pairs of addresses":      {4, 250, newGroup("nic", Resource{anAddress.Class, 2})},
		"a required trait":        {13, cpus, Group{Resources: []Resource{{"VCPU", 1}, anAddress}, Required: [][]string{{"CUSTOM_A"}}}},
	} {
		var bytes [2]uint64
		for i, size := range []int{200, 1600} {
			s := world{}.addLike(host(0), "", size).addLike(pool(0, c.addresses), "", size).addLike(host(1), "", 1).addLike(pool(1, 250), "", 1).state(t)
			r := onMachine(c.group)
			r.MaxSteps = stepsEach * size
			bytes[i] = allocatedBy(func() {
				want := (c.addresses*int64(size) + c.elsewhere) / r.totalsByClass()[anAddress.Class]
				if got, err := Fit(s, &r); err != nil || got.Times != want || !got.Exact {
					t.Errorf("%s, size %d: got %+v, %v; want exactly %d within %d steps", name, size, got, err, want, r.MaxSteps)
				}
			})
		}
		if bytes[1] > 20*bytes[0] {
			t.Errorf("%s: got %d bytes for a size of 200 and %d for 1600, want at most 20 times as many", name, bytes[0], bytes[1])
		}
	}
}

// BenchmarkExplainAmongSharedPools measures the explanation for more than any of many different pools has.
func BenchmarkExplainAmongSharedPools(b *testing.B) {
	for _, n := range []uint32{400, 4000} {
		var pools [][]tree.InventoryOf
		for i := range n {
			pools = append(pools, []tree.InventoryOf{poolInventory("IPV4_ADDRESS", 10+i, false)})
		}
		s := sharedPoolsOf(b, pools...)
		for name, rules := range map[string]Rules{"machine": OneMachine, "placement": PerClass} {
			r := &Request{Groups: []Group{{Resources: []Resource{{Class: "IPV4_ADDRESS", Amount: 5000}}}}, Rules: rules, Nested: true}
			b.Run(fmt.Sprintf("%s/pools=%d", name, n), func(b *testing.B) {
				for b.Loop() {
					if _, err := Explain(s, r); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// The group needs both classes from one pool, so each pool serves one claim, although their sums suggest many more.
func TestFitReplacesThePoolsThatOneMachineUsesUp(t *testing.T) {
	const cpus, disk = 90, "DISK_GB"
	w := world{{name: "host", inventories: []testInventory{{class: "VCPU", total: cpus}}, traits: []string{computeNodeTrait}, aggregates: []int{0}}}
	for i := range int64(2 * cpus) {
		inventories := []testInventory{{class: anAddress.Class, total: 100, used: 99 * (i % 2)}, {class: disk, total: 100, used: 99 * (1 - i%2)}}
		w = w.addLike(&testProvider{inventories: inventories, traits: []string{sharingTrait}, aggregates: []int{0}}, "", 1)
	}
	r := onMachine(newGroup("", Resource{"VCPU", 1}), newGroup("_1", anAddress, Resource{disk, 1}))
	want := FitCount{Times: cpus, Exact: true, Trees: 1, Ends: "VCPU"}
	if got, err := Fit(w.state(t), &r); err != nil || *got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
