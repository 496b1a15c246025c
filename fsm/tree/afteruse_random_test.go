package tree

import (
	"math/rand/v2"
	"testing"
)

// Random operations, on shared drafts and on private ones, keep the invariants. Only ReleaseClean and the end of a rest
// lower the usage.
func TestOnlyCleaningsAndRestsFreeUnits(t *testing.T) {
	const seed = 1
	classes, pools := []string{"PGPU", "VCPU", "DISK_GB", "VGPU"}, []string{"a", "b"}
	s := New().WithRules(RulesNewest)
	for i, pool := range pools {
		all := invs(afterEachUse(inv("PGPU", 6), "clean"), afterEachUse(inv("VCPU", 6), "3s"), afterEachUse(numberedInv("1-6"), "clean"), afterEachUse(numberedInv("1-6"), "3s"))
		all[2].Class, all[3].Class = classes[2], classes[3]
		s = mustApply(t, s, create(1+i, pool, ""), setInventories(pool, all...))
	}
	random, accepted, memory := rand.New(rand.NewPCG(seed, 0)), map[string]int{}, &Memory{}
	own := func() UUID { return testUUID(100 + random.IntN(4)) }
	anybody := func() UUID {
		known := []UUID{own()}
		for c := range s.Consumers(UUID{}) {
			known = append(known, c.UUID())
		}
		return known[random.IntN(len(known))]
	}
	claimOf := func(consumer UUID) ConsumerClaim {
		c := ConsumerClaim{Consumer: consumer}
		for range random.IntN(3) {
			class := random.IntN(len(classes))
			a := alloc(pools[random.IntN(len(pools))], classes[class], 1+random.Int64N(2))
			if class >= 2 && random.IntN(2) == 0 {
				a.IDs = idList(1 + random.IntN(6))
			}
			c.Allocations = append(c.Allocations, a)
		}
		return c
	}
	for step := range 3000 {
		var end EndHolds
		for id, hold := range s.Holds(UUID{}) {
			end.Holds = append(end.Holds, EndedHold{id, hold.Revision})
		}
		c := own()
		choices := [][]Op{
			{Claim{[]ConsumerClaim{claimOf(c)}}}, {Claim{[]ConsumerClaim{claimOf(c), claimOf(anybody())}}},
			{Claim{[]ConsumerClaim{claimOf(c)}}, SetHold{Consumer: c, Lease: 5}}, {Reshape{Consumers: []ConsumerClaim{claimOf(c)}}},
			{Release{[]UUID{anybody()}}}, {Release{[]UUID{c, own()}}}, {ReleaseClean{[]UUID{anybody()}}}, {ReleaseClean{[]UUID{anybody()}}},
			{Resume{c}}, {Resume{c}}, {end},
		}
		ops, batch := choices[random.IntN(len(choices))], s.Next(memory)
		if _, err := batch.Apply(now+Time(step)*second/4, Txn{Ops: ops}, nil); err != nil {
			continue
		}
		next, kind := batch.State(), ops[0].Kind()
		accepted[kind]++
		if accepted[kind]%8 == 0 { // a check is slow, and a fault stays
			if err := next.Check(); err != nil {
				t.Fatalf("seed %d, step %d: %v", seed, step, err)
			}
		}
		for _, pool := range pools {
			for _, class := range classes {
				mayFree := kind == "release_clean" || (kind == "end_holds" && mustFind(t, s, pool).AfterUse(class) != "clean")
				if before, after := used(t, s, pool, class), used(t, next, pool, class); after < before && !mayFree {
					t.Fatalf("seed %d, step %d, %+v: got a usage of %d, want at least %d", seed, step, ops, after, before)
				}
			}
		}
		s = next
	}
	for _, kind := range []string{"claim", "reshape", "release", "release_clean", "resume", "end_holds"} {
		if accepted[kind] == 0 {
			t.Errorf("seed %d: no %s was accepted, want some", seed, kind)
		}
	}
}
