package tree

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/testing/testseed"
)

func TestMovesThatStrandAClaimAreRefused(t *testing.T) {
	const watts, bench = "DISK_GB", "MEMORY_MB" // any counted classes
	s := mustApply(t, twoRacks(t), setInventories("rack0", inv(watts, 9)), setInventories("rack1", inv(watts, 9)), withIDs("net", "10.0.0.0/24"),
		create(540, "numa", "host0"), create(541, "gpu", "host0"), setInventories("gpu", inv("PGPU", 1)),
		create(550, "labs", ""), create(551, "lab0", "labs"), create(552, "lab1", "labs"), create(553, "bench", "lab0"), create(554, "vlans", "lab0"),
		setInventories("bench", inv(bench, 1)), withIDs("vlans", "100-199"),
		create(555, "pc0", "lab0"), create(556, "pc1", "lab0"), setInventories("pc0", inv("VCPU", 1)), setInventories("pc1", inv("VCPU", 1)))
	cpu, power := alloc("host0", "VCPU", 1), alloc("rack0", watts, 1)
	test := claimOp(1, alloc("bench", bench, 1), on("vlans", 1))
	for name, c := range map[string]struct {
		claim   Claim
		ops     []Op
		refused bool
	}{
		"a host leaves its rack's power":   {claimOp(1, cpu, power), []Op{moveBelow("host0", "rack1")}, true},
		"the claim is rewritten too":       {claimOp(1, cpu, power), []Op{moveBelow("host0", "rack1"), claimOp(1, cpu, alloc("rack1", watts, 1))}, false},
		"the rack moves with its host":     {claimOp(1, cpu, power), []Op{moveBelow("rack0", "")}, false},
		"a host stays in the aggregate":    {claimOp(1, cpu, on("net", 1)), []Op{moveBelow("host0", "rack1")}, false},
		"a rack leaves the aggregate":      {claimOp(1, cpu, on("net", 1)), []Op{moveBelow("rack0", "")}, true},
		"a shared pool moves":              {claimOp(1, cpu, on("net", 1)), []Op{moveBelow("net", "labs")}, false},
		"a GPU stays in its machine":       {claimOp(1, cpu, alloc("gpu", "PGPU", 1)), []Op{moveBelow("gpu", "numa")}, false},
		"a GPU leaves its machine":         {claimOp(1, cpu, alloc("gpu", "PGPU", 1)), []Op{moveBelow("gpu", "host1")}, true},
		"two machines part":                {claimOp(1, cpu, alloc("host1", "VCPU", 1)), []Op{moveBelow("host0", "")}, false},
		"two unmarked computers part":      {claimOp(1, alloc("pc0", "VCPU", 1), alloc("pc1", "VCPU", 1)), []Op{moveBelow("pc0", "lab1")}, false},
		"one leaves its lab's VLANs":       {claimOp(1, alloc("pc0", "VCPU", 1), on("vlans", 1)), []Op{moveBelow("pc0", "lab1")}, true},
		"it was out of reach before":       {claimOp(1, alloc("host1", "VCPU", 1), power), []Op{moveBelow("host1", "")}, false},
		"a bench leaves its lab's VLANs":   {test, []Op{moveBelow("bench", "lab1")}, true},
		"the VLANs leave the bench":        {test, []Op{moveBelow("vlans", "lab1")}, true},
		"bench and VLANs move together":    {test, []Op{moveBelow("bench", "lab1"), moveBelow("vlans", "lab1")}, false},
		"the VLANs rise to serve all labs": {test, []Op{moveBelow("vlans", "labs")}, false},
	} {
		claimed := mustApply(t, s, c.claim)
		if _, _, err := claimed.Apply(now, Txn{Ops: c.ops}, nil); (err != nil) != c.refused {
			t.Errorf("%s: got %s, want refused = %t", name, describe(err), c.refused)
		}
		if _, _, err := claimed.Apply(now, Txn{Ops: c.ops, Caller: &Caller{Action: "placement:resource_providers:update"}}, nil); err != nil {
			t.Errorf("%s through Placement: got %s, want no error", name, describe(err))
		}
	}
}

func TestEveryHostOfALargeClaimIsCompared(t *testing.T) {
	const hosts = 300
	ops, allocations := []Op{withIDs("rack0", "10.0.0.0/24")}, []AllocationOf{on("rack0", 1)}
	for i := range hosts {
		name := fmt.Sprint("node", i)
		ops = append(ops, create(1000+i, name, "rack0"), ChangeTraits{Set, ByName(name), []string{machineTrait}}, setInventories(name, inv("VCPU", 1)))
		allocations = append(allocations, alloc(name, "VCPU", 1))
	}
	s := mustApply(t, twoRacks(t), append(ops, claimOp(1, allocations...), SetName{Of: OfConsumer, UUID: testUUID(1), Name: "mpi"})...)
	mustApply(t, s, moveBelow("rack0", ""))
	e := mustReject(t, s, moveBelow("node299", "rack1"))
	if want := "consumer mpi is on node299"; !strings.Contains(e.Message, want) {
		t.Errorf("got %q, want %q", e.Message, want)
	}
}

func TestLinkIndexAgreesWithAllPairs(t *testing.T) {
	const providers = 12
	random, verdicts := rand.New(rand.NewPCG(testseed.Get(t), 0)), map[bool]int{}
	parentOf := func(i int) string {
		if i == 0 || random.IntN(6) == 0 {
			return ""
		}
		return poolName(random.IntN(i))
	}
	for round := range 300 {
		var ops []Op
		var c consumer
		for i := range providers {
			name := poolName(i)
			traits := [][]string{nil, nil, {machineTrait}, {sharingTrait}}[random.IntN(4)]
			ops = append(ops, create(1+i, name, parentOf(i)), ChangeTraits{Set, ByName(name), traits},
				ChangeAggregates{Mode: Set, Provider: ByName(name), Aggregates: []UUID{testUUID(900 + random.IntN(6))}})
			if random.IntN(2) == 0 {
				c.allocations = append(c.allocations, allocation{provider: uint32(1 + i)}) //nolint:gosec // small
			}
		}
		before, _, errBefore := New().Apply(now, Txn{Ops: ops}, nil)
		if errBefore != nil {
			t.Fatal(errBefore)
		}
		moved := random.IntN(providers)
		after, _, err := before.Apply(now, Txn{Ops: []Op{moveBelow(poolName(moved), parentOf(moved))}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var parts []claimPart
		for j, a := range c.allocations {
			parts = append(parts, newTopology(before, after).partOf(&c, j, a.provider))
		}
		want, _ := findStranded(parts)
		if got, _ := findStrandedByLinks(parts); (got != nil) != (want != nil) {
			t.Fatalf("round %d: got the stranding part %v, want %v", round, got, want)
		}
		verdicts[want != nil]++
	}
	if verdicts[true] < 10 || verdicts[false] < 10 {
		t.Errorf("got the verdicts %v, want at least 10 of each", verdicts)
	}
}
