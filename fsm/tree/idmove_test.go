package tree

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// on returns an allocation of idClass that names the given ids.
func on(provider string, amount int64, named ...string) AllocationOf {
	var ids []idset.ID
	for _, text := range named {
		id, err := idset.Parse(text)
		if err != nil {
			panic(err)
		}
		ids = append(ids, id)
	}
	return AllocationOf{ByName(provider), idClass, amount, idset.ListOf(ids), ""}
}

// allHeldBy returns the ids of all allocations of a consumer.
func allHeldBy(s *State, consumer int) (all []string) {
	if c, ok := s.FindConsumer(testUUID(consumer)); ok {
		for j := range c.Allocations() {
			all = append(all, c.IDs(j).Strings()...)
		}
	}
	return all
}

func TestMovedClaimKeepsItsIDsOrIsRefused(t *testing.T) {
	s := mustApply(t, New().WithRules(RulesNewest), CreateResourceClass{Class: "CUSTOM_IP"},
		create(501, "net", ""), create(502, "low", ""), create(503, "high", ""), create(504, "host1", ""), create(505, "host2", ""),
		setInventories("net", numberedInv("10.0.0.0/24")), claimOp(1, on("net", 2, "10.0.0.200", "10.0.0.128")),
		setInventories("host1", numberedInv("5900-5999")), setInventories("host2", numberedInv("5900-5999")),
		claimOp(2, on("host1", 1, "5900")), claimOp(3, on("host2", 1, "5900")), claimOp(4, on("host1", 1, "5950")))
	ranges := func(provider, text string) ReshapeInventories {
		if text == "" {
			return ReshapeInventories{Provider: ByName(provider)}
		}
		return ReshapeInventories{ByName(provider), invs(numberedInv(text))}
	}
	reshape := func(claim ConsumerClaim, all ...ReshapeInventories) []Op {
		return []Op{Reshape{all, []ConsumerClaim{claim}}}
	}
	halves := []ReshapeInventories{ranges("net", ""), ranges("low", "10.0.0.0/25"), ranges("high", "10.0.0.128/25")}
	otherClass := numberedInv("10.0.0.0/24")
	otherClass.Class = "CUSTOM_IP"
	for name, c := range map[string]struct {
		ops      []Op
		consumer int
		want     string // the ids, or a part of the message
	}{
		"a split": {
			reshape(consumerClaim(1, on("low", 1), on("high", 1)), ranges("net", ""), ranges("low", "10.0.0.2-10.0.0.150"), ranges("high", "10.0.0.151-10.0.0.254")),
			1, "[10.0.0.128 10.0.0.200]",
		},
		"a split that keeps the pool": {
			reshape(consumerClaim(1, on("net", 1), on("high", 1)), ranges("net", "10.0.0.2-10.0.0.150"), ranges("high", "10.0.0.151-10.0.0.254")),
			1, "[10.0.0.128 10.0.0.200]",
		},
		"an id between the halves": {reshape(consumerClaim(1, on("high", 2)), halves...), 1, "in place of 10.0.0.128, which leaves its pool, because this inventory does not list it"},
		"the new id is named":      {reshape(consumerClaim(1, on("high", 2, "10.0.0.140")), halves...), 1, "[10.0.0.200 10.0.0.140]"},
		"named, and one more":      {reshape(consumerClaim(1, on("high", 3, "10.0.0.140")), halves...), 1, "[10.0.0.200 10.0.0.140 10.0.0.130]"},
		"the claim shrinks":        {reshape(consumerClaim(1, on("high", 1)), halves...), 1, "[10.0.0.200]"},
		"the pool shrinks":         {reshape(consumerClaim(1, on("net", 2)), ranges("net", "10.0.0.128/25")), 1, "in place of 10.0.0.128"},
		"another class": {
			reshape(consumerClaim(1, alloc("net", "CUSTOM_IP", 2)), ReshapeInventories{ByName("net"), invs(otherClass)}), 1, "is of another class",
		},
		"a split in several operations": {
			[]Op{setInventories("high", numberedInv("10.0.0.128/25")), claimOp(1, on("high", 2)), RemoveProvider{Provider: ByName("net")}}, 1, "in place of 10.0.0.128",
		},
		"the split of another class": {
			[]Op{PutInventories{Provider: ByName("net"), Inventories: invs(otherClass)}, setInventories("high", numberedInv("10.0.1.0/24")), claimOp(1, on("high", 2))},
			1, "whose provider's ranges change",
		},
		"another subnet":      {[]Op{setInventories("high", numberedInv("10.0.1.0/24")), claimOp(1, on("high", 1))}, 1, "[10.0.1.2]"},
		"a free port":         {[]Op{claimOp(4, on("host2", 1))}, 4, "[5950]"},
		"a port that is held": {[]Op{claimOp(2, on("host2", 1))}, 2, "[5901]"},
		"a merge": {
			[]Op{Reshape{[]ReshapeInventories{ranges("host1", "")}, []ConsumerClaim{consumerClaim(4, on("host2", 1)), consumerClaim(2, on("host2", 1))}}},
			2, "has given it to another claim",
		},
	} {
		next, _, err := s.Apply(now, Txn{Ops: c.ops}, nil)
		if e, refused := err.(*Error); refused && (e.Code != CodeInventoryInUse || !strings.Contains(e.Message, c.want)) { //nolint:errorlint // never wrapped
			t.Errorf("%s: got %s, want %q", name, describe(e), c.want)
		} else if !refused {
			equal(t, name, fmt.Sprint(allHeldBy(next, c.consumer)), c.want)
		}
	}
}

// subnets is a network of the addresses 10.0.0.0 to 10.0.0.39, which an operator cuts into pools at random.
type subnets struct {
	*rand.Rand
	s *State
	// poolOf has the pool of each address, or "". held has each consumer's addresses, sorted.
	poolOf [40]string
	held   map[int][]string
}

const subnetPools = 4

// recut gives a stretch of addresses to a pool, or to none. That splits, merges, grows and shrinks pools. Claims get
// amounts of the pools that have their addresses. If none has, they get one of any pool. That must be refused, as must
// an address that leaves a cordon.
func (n *subnets) recut() (op Reshape, poolOf [40]string, refused bool) {
	isCordoned := func(pool string) bool {
		p, exists := n.s.Find(ByName(pool))
		return exists && p.Cordon() != nil
	}
	poolOf = n.poolOf
	first, to := n.IntN(len(poolOf)), poolName(n.IntN(subnetPools))
	last := first + n.IntN(len(poolOf)-first)
	if n.IntN(4) == 0 {
		to, last = "", first
	}
	entries, poolOfID := map[string][]string{}, map[string]string{}
	for i := range poolOf {
		if first <= i && i <= last {
			refused = refused || (to != "" && isCordoned(poolOf[i]) && !isCordoned(to))
			poolOf[i] = to
		}
		id := fmt.Sprint("10.0.0.", i)
		entries[poolOf[i]], poolOfID[id] = append(entries[poolOf[i]], id), poolOf[i]
	}
	someone := ""
	for pool := range subnetPools {
		r := ReshapeInventories{Provider: ByName(poolName(pool))}
		if ids := entries[poolName(pool)]; ids != nil {
			r.Inventories, someone = invs(numberedInv(strings.Join(ids, ","))), poolName(pool)
		}
		op.Inventories = append(op.Inventories, r)
	}
	for _, consumer := range slices.Sorted(maps.Keys(n.held)) {
		amounts, claim := map[string]int64{}, consumerClaim(consumer)
		for _, id := range n.held[consumer] {
			pool := poolOfID[id]
			if pool == "" {
				pool, refused = someone, true
			}
			amounts[pool]++
		}
		for _, pool := range slices.Sorted(maps.Keys(amounts)) {
			claim.Allocations = append(claim.Allocations, on(pool, amounts[pool]))
		}
		op.Consumers = append(op.Consumers, claim)
	}
	return op, poolOf, refused
}

// step makes one random change, and returns its name if it was accepted.
func (n *subnets) step(t *testing.T) string {
	apply := func(op Op) error {
		next, _, err := n.s.Apply(now, Txn{Ops: []Op{op}}, nil)
		if err == nil {
			n.s = next
		}
		return err
	}
	pool, consumer := poolName(n.IntN(subnetPools)), 1+n.IntN(10)
	p, _ := n.s.Find(ByName(pool))
	cordoned := p.r.cordon != nil
	switch n.IntN(12) {
	case 0:
		var op Op = CordonProvider{Provider: ByName(pool)}
		if cordoned {
			op = UncordonProvider{Provider: ByName(pool)}
		}
		n.s = mustApply(t, n.s, op)
		return "cordon"
	case 1:
		restored, err := recordsOf(n.s).build()
		if err != nil {
			t.Fatal(err)
		}
		n.s = restored
		return "restore"
	case 2, 3, 4:
		op, poolOf, refused := n.recut()
		if err := apply(op); (err != nil) != refused {
			t.Fatalf("pools %q, claims %v: got %v, want refused = %v", poolOf, n.held, err, refused)
		}
		if refused {
			return "refused recut"
		}
		n.poolOf = poolOf
		return "recut"
	}
	if n.held[consumer] != nil {
		n.s = mustApply(t, n.s, Release{[]UUID{testUUID(consumer)}})
		delete(n.held, consumer)
		return "release"
	}
	if apply(claimOp(consumer, on(pool, 1+n.Int64N(3)))) != nil {
		return ""
	}
	if cordoned {
		t.Fatalf("the cordoned pool %s gave out %v", pool, allHeldBy(n.s, consumer))
	}
	n.held[consumer] = slices.Sorted(slices.Values(allHeldBy(n.s, consumer)))
	return "claim"
}

func TestAddressesAreNeverDoubledChangedOrLost(t *testing.T) {
	n := subnets{Rand: rand.New(rand.NewPCG(testseed.Get(t), 0)), s: New().WithRules(RulesNewest), held: map[int][]string{}}
	for pool := range subnetPools {
		n.s = mustApply(t, n.s, create(100+pool, poolName(pool), ""))
	}
	steps := map[string]int{}
	for round := 0; round < 1000 && !t.Failed(); round++ {
		step := n.step(t)
		steps[step]++
		holders := map[string]int{}
		for consumer, want := range n.held {
			equal(t, fmt.Sprintf("round %d, %s: the ids of consumer %d", round, step, consumer), slices.Sorted(slices.Values(allHeldBy(n.s, consumer))), want)
			for _, id := range want {
				if holders[id]++; holders[id] > 1 {
					t.Errorf("round %d, %s: %s has two holders", round, step, id)
				}
			}
		}
		if err := n.s.Check(); err != nil {
			t.Errorf("round %d, %s: %v", round, step, err)
		}
	}
	for _, step := range []string{"cordon", "restore", "recut", "refused recut", "release", "claim"} {
		if steps[step] < 3 {
			t.Errorf("got %d steps of the kind %q, want at least 3", steps[step], step)
		}
	}
}
