package candidates

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// A wideCase is a world in which some providers have many alike children, and a source
// of requests for it.
type wideCase struct {
	world   world
	request func() *Request
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// addLike appends n copies of a provider below parent.
func (w world) addLike(like *testProvider, parent string, n int) world {
	for range n {
		child := *like
		child.name, child.parent = fmt.Sprint("p", len(w)), parent
		w = append(w, &child)
	}
	return w
}

// randomWideCase has runs of a few kinds of random providers. Most of these worlds have
// only classes of things.
func randomWideCase(rng *rand.Rand) wideCase {
	w, kinds := randomWorld(rng, 5), randomWorld(rng, oneOf(rng, 3, 5, 5, 5, 50))
	things := rng.IntN(3) > 0
	rename := func(class *string) {
		if things && *class != "DISK_GB" {
			*class = "CUSTOM_" + *class
		}
	}
	for i, p := range slices.Concat(w, kinds) {
		if rng.IntN(2) == 0 {
			p.traits = slices.DeleteFunc(p.traits, func(t string) bool { return t == sharingTrait })
		}
		if rng.IntN(30) == 0 {
			p.traits = append(p.traits, computeNodeTrait)
		}
		if i < len(w) && rng.IntN(2) == 0 {
			p.inventories = nil
		} else if rng.IntN(3) > 0 {
			p.inventories = []testInventory{{class: oneOf(rng, someClasses...), total: oneOf[int64](rng, 1, 1, 1, 2, 3), used: rng.Int64N(2)}}
		}
		for k := range p.inventories {
			rename(&p.inventories[k].class)
		}
		p.cordoned = rng.IntN(15) == 0
	}
	parents := len(w)
	for range 1 + rng.IntN(3) {
		parent := w[rng.IntN(parents)].name
		size := oneOf(rng, 70, 100, 130, 400)
		switch rng.IntN(12) {
		case 0:
			parent = w[rng.IntN(len(w))].name
		case 1, 2:
			parent, size = "", 40
		}
		for end, run := len(w)+size, oneOf(rng, 1, 8, 60, 400); len(w) < end; {
			w = w.addLike(oneOf(rng, kinds...), parent, min(end-len(w), 1+rng.IntN(run)))
		}
	}
	return wideCase{w, func() *Request {
		r := randomWideRequest(rng, w, parents)
		for i := range r.Groups {
			g := &r.Groups[i]
			g.Resources = slices.Clone(g.Resources)
			for k := range g.Resources {
				rename(&g.Resources[k].Class)
			}
		}
		return r
	}}
}

func randomWideRequest(rng *rand.Rand, w world, parents int) *Request {
	r := randomRequest(rng, w[:parents])
	r.Nested, r.Rules = true, OneMachine
	if rng.IntN(2) == 0 {
		r.Groups, r.SameSubtree = r.Groups[:1], nil
		r.Groups[0].Suffix = oneOf(rng, "", "", "_0")
	}
	if rng.IntN(3) > 0 { // few conditions, so that many requests fit
		r.RootRequired, r.RootForbidden = nil, nil
		for i, g := range r.Groups {
			r.Groups[i] = Group{Suffix: g.Suffix, Resources: g.Resources[:min(len(g.Resources), 1+rng.IntN(2))], Required: oneOf(rng, nil, g.Required)}
		}
	}
	if g := &r.Groups[0]; g.Suffix == "" && len(g.Resources) > 0 {
		g.Resources[0].Amount += rng.Int64N(oneOf[int64](rng, 1, 6, 40, 300))
	} else if rng.IntN(2) == 0 {
		r.InOne = Tree
	}
	if rng.IntN(5) == 0 {
		r.InOne = oneOf(rng, Tree, "CUSTOM_A")
	}
	if rng.IntN(3) == 0 {
		r.Below = testUUID(1 + rng.IntN(parents))
	}
	if rng.IntN(4) == 0 {
		r.Prefer = oneOf(rng, Pack, Spread)
	}
	return r
}

// randomSubnetsCase has subnets of different sizes, and requests for addresses of several
// of them. A large subnet fills whole blocks of both sizes.
func randomSubnetsCase(rng *rand.Rand) wideCase {
	w := world{{name: "net"}}
	totals, large := oneOf(rng, []int64{1}, []int64{1, 2}), rng.IntN(3) == 0
	for s := range 2 + rng.IntN(2) {
		subnet := fmt.Sprint("s", s)
		w = append(w, &testProvider{name: subnet, parent: "net"})
		size := 64 + rng.IntN(60)
		if large && s == 0 {
			size = 2100
		}
		address := &testProvider{inventories: []testInventory{{class: "IPV4_ADDRESS", total: oneOf(rng, totals...)}}}
		w = w.addLike(address, subnet, size)
		// The second class is in none of the subnets, so that a claim looks at them all.
		w = append(w, &testProvider{name: subnet + "-disk", parent: "net", inventories: []testInventory{{class: "DISK_GB", total: 9}}})
	}
	return wideCase{w, func() *Request {
		g := newGroup("", Resource{"IPV4_ADDRESS", 1 + rng.Int64N(oneOf[int64](rng, 3, 20, 150))})
		if rng.IntN(2) == 0 {
			g.Resources = append(g.Resources, Resource{"DISK_GB", 1})
		}
		r := &Request{Nested: true, Rules: OneMachine, Groups: []Group{g}}
		if rng.IntN(8) == 0 { // more than a search loads of one kind
			for i := range 40 {
				r.Avoid = append(r.Avoid, testUUID(3+i))
			}
		}
		return r
	}}
}

// randomPackingCase has named groups of different amounts that compete for the first
// providers. The number of their other targets decides which group is placed first.
func randomPackingCase(rng *rand.Rand) wideCase {
	w := world{{name: "net", aggregates: []int{0}}}
	shared := rng.IntN(4) == 0
	for _, traits := range [][]string{{"CUSTOM_A", "CUSTOM_B"}, {"CUSTOM_A"}, {"CUSTOM_B"}} {
		port, parent := &testProvider{inventories: []testInventory{{class: "CUSTOM_GBPS", total: 3}}, traits: traits}, "net"
		if shared {
			port.traits, port.aggregates, parent = append(traits, sharingTrait), []int{0}, ""
		}
		w = w.addLike(port, parent, 22+rng.IntN(20))
	}
	return wideCase{w, func() *Request {
		r := &Request{Nested: true, Rules: OneMachine}
		for i, amount := range []int64{2, 2, 1} {
			g := newGroup(fmt.Sprint("_", i), Resource{"CUSTOM_GBPS", amount})
			g.Required = [][]string{{oneOf(rng, "CUSTOM_A", "CUSTOM_B")}}
			r.Groups = append(r.Groups, g)
		}
		return r
	}}
}

// randomPoolsCase has shared pools of different sizes and use, and machines that they serve. A pool may be part of a machine.
func randomPoolsCase(rng *rand.Rand) wideCase {
	classes := []string{"IPV4_ADDRESS", "DISK_GB", "CUSTOM_SEAT"}
	some := func(chance int, traits ...string) []string {
		return slices.DeleteFunc(traits, func(string) bool { return rng.IntN(chance) > 0 })
	}
	w := world{{name: "net"}}
	for i := range 3 {
		host, cpus := fmt.Sprint("h", i), []testInventory{{class: "VCPU", total: 8, used: rng.Int64N(9)}}
		w = append(w, &testProvider{name: host, aggregates: []int{i % 2}, traits: some(2, computeNodeTrait, "CUSTOM_A", "CUSTOM_B")},
			&testProvider{name: host + ".numa", parent: host, inventories: cpus})
	}
	parents, largest := oneOf(rng, []string{""}, []string{"net"}, []string{"", "net", "h0", "h0", "h0", "h1.numa"}), oneOf[int64](rng, 2, 12, 40)
	for range 30 + rng.IntN(90) {
		pool := &testProvider{traits: append(some(8, "CUSTOM_A"), sharingTrait), aggregates: oneOf(rng, []int{0}, []int{0}, []int{0, 1}), cordoned: rng.IntN(20) == 0}
		for _, class := range classes[:oneOf(rng, 1, 2, 2, 2, 3)] {
			total := 1 + rng.Int64N(largest)
			pool.inventories = append(pool.inventories, testInventory{class: class, total: total, used: rng.Int64N(total + 1)})
		}
		if first := &pool.inventories[0]; rng.IntN(15) == 0 && first.total > 1 {
			first.step, first.used = 2, first.used/2*2
		}
		w = w.addLike(pool, oneOf(rng, parents...), 1)
	}
	return wideCase{w, func() *Request {
		r := &Request{Nested: true, Rules: OneMachine, Prefer: oneOf(rng, Any, Any, Pack, Spread)}
		for _, suffix := range oneOf(rng, []string{""}, []string{""}, []string{"", "_1"}, []string{"_1"}, []string{"", "_1", "_2"}) {
			g := Group{Suffix: suffix, Required: oneOf(rng, nil, nil, [][]string{{"CUSTOM_A"}}, [][]string{{"CUSTOM_A", "CUSTOM_B"}})}
			for _, class := range classes[:oneOf(rng, 1, 1, 2, 3)] {
				g.Resources = append(g.Resources, Resource{class, 1 + rng.Int64N(oneOf(rng, 2, largest, 2*largest))})
			}
			if suffix == "" && rng.IntN(2) == 0 {
				g.Resources = append(g.Resources, Resource{"VCPU", 2})
			}
			r.Groups = append(r.Groups, g)
		}
		if len(r.Groups) > 2 {
			r.Policy = oneOf(rng, None, Isolate)
		}
		return r
	}}
}

// randomChange returns an operation that makes some twins differ, or alike again. The
// state may reject it.
func randomChange(rng *rand.Rand, w world, claims []tree.UUID) tree.Op {
	at := rng.IntN(len(w))
	some := tree.ByUUID(testUUID(1 + at))
	var silent tree.SetHeartbeats
	for i := range oneOf(rng, 1, 30) {
		silent.Heartbeats = append(silent.Heartbeats, tree.HeartbeatOf{Provider: testUUID(1 + (at+i)%len(w)), Every: 5, SilentSince: 1})
	}
	return oneOf[tree.Op](rng,
		silent,
		tree.CordonProvider{Provider: some, Reason: "a fan"},
		tree.ChangeTraits{Provider: some, Traits: someTraits[:1]},
		tree.RemoveProvider{Provider: some},
		tree.MoveProvider{Provider: some, Parent: tree.ByUUID(testUUID(1 + rng.IntN(len(w))))},
		tree.Release{Consumers: []tree.UUID{oneOf(rng, append(claims, holder)...)}},
	)
}
