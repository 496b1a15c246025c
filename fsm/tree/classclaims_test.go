package tree

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/treenode/treenode/internal/testing/testseed"
)

var poolClasses = []string{"VCPU", "MEMORY_MB", "CUSTOM_VLAN"}

// randomPoolOp changes the claims or the inventories of two providers, so that they gain and lose their index.
func randomPoolOp(r *rand.Rand) Op {
	providers := []string{"a", "b"}
	var inventories []InventoryOf
	var allocations []AllocationOf
	provider := providers[r.IntN(2)]
	for _, class := range poolClasses {
		if r.IntN(4) > 0 {
			inventories = append(inventories, inv(class, []int64{2000, 3000}[r.IntN(2)]))
		}
		if r.IntN(3) == 0 {
			allocations = append(allocations, alloc(providers[r.IntN(2)], class, 1+r.Int64N(2)))
		}
	}
	consumer := 100 + r.IntN(12)
	switch r.IntN(6) {
	case 0:
		return setInventories(provider, inventories...)
	case 1:
		return Reshape{[]ReshapeInventories{{ByName(provider), inventories}}, []ConsumerClaim{consumerClaim(consumer, allocations...)}}
	case 2:
		return Release{[]UUID{testUUID(consumer)}}
	}
	return claimOp(consumer, allocations...)
}

func TestClaimsOfMatchesAllClaims(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 0)) //nolint:gosec // a test's
	s := mustApply(t, New(), CreateResourceClass{"CUSTOM_VLAN"}, create(1, "a", ""), create(2, "b", ""))
	// With these claims, a few more give the provider its index if it has two classes.
	ops := []Op{setInventories("a", inv("VCPU", 2000))}
	for i := range 2*maxUnindexedPerClass - 3 {
		ops = append(ops, claimOp(1000+i, alloc("a", "VCPU", 1)))
	}
	s = mustApply(t, s, ops...)
	changes := 0
	for step := range 600 {
		next, _, err := s.Apply(now, Txn{Ops: []Op{randomPoolOp(r)}}, nil)
		if err != nil {
			continue
		}
		if (s.classClaims.Len() == 0) != (next.classClaims.Len() == 0) {
			changes++
		}
		s = next
		if step%50 == 0 {
			if s, err = recordsOf(s).build(); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Check(); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		for p := range s.Providers(0) {
			for _, class := range poolClasses {
				type holding struct {
					consumer UUID
					amount   int64
				}
				var got, want []holding
				for c, amount := range p.ClaimsOf(class) {
					got = append(got, holding{c.UUID(), amount})
				}
				for c := range p.Claims(UUID{}) {
					for _, a := range c.Allocations() {
						if a.Class == class && a.Provider == p {
							want = append(want, holding{c.UUID(), a.Amount})
						}
					}
				}
				if !slices.Equal(got, want) {
					t.Fatalf("step %d, %s of %s: got %v, want %v", step, class, p.Name(), got, want)
				}
			}
		}
	}
	if changes < 2 {
		t.Errorf("got %d changes between states with and without an index, want some in each direction", changes)
	}
}

func TestScansForAClassSkipTheOtherClasses(t *testing.T) {
	ops := []Op{CreateResourceClass{"CUSTOM_VLAN"}, create(1, "net", ""), setInventories("net", inv("IPV4_ADDRESS", 600), inv("CUSTOM_VLAN", 4))}
	for i := range 600 {
		ops = append(ops, claimOp(1000+i, alloc("net", "IPV4_ADDRESS", 1)), lease(1000+i, 30))
	}
	s := mustApply(t, New(), append(ops, claimOp(500, alloc("net", "CUSTOM_VLAN", 1)), lease(500, 30), claimOp(501, alloc("net", "CUSTOM_VLAN", 1)))...)
	var held, listed []UUID
	for id := range s.HoldsAmong([]string{"CUSTOM_VLAN", "CUSTOM_UNKNOWN"}) {
		held = append(held, id)
	}
	for c := range s.ConsumersAmong(&ConsumerFilter{Class: "CUSTOM_VLAN"}, UUID{}) {
		listed = append(listed, c.UUID())
	}
	equal(t, "holds", held, []UUID{testUUID(500)})
	equal(t, "consumers", listed, []UUID{testUUID(500), testUUID(501)})
}

func TestOnlyProvidersWithManyClaimsAndSeveralClassesAreIndexed(t *testing.T) {
	one, two := []InventoryOf{inv("VCPU", 4000)}, []InventoryOf{inv("VCPU", 4000), inv("MEMORY_MB", 8)}
	for name, c := range map[string]struct {
		inventories []InventoryOf
		claims      int
		want        bool
	}{
		"one class":   {one, 4 * maxUnindexedPerClass, false},
		"few claims":  {two, 2 * maxUnindexedPerClass, false},
		"many claims": {two, 2*maxUnindexedPerClass + 1, true},
	} {
		ops := []Op{create(1, "p", ""), setInventories("p", c.inventories...)}
		for i := range c.claims {
			ops = append(ops, claimOp(100+i, alloc("p", "VCPU", 1)))
		}
		equal(t, name+": indexed", mustApply(t, New(), ops...).classClaims.Len() > 0, c.want)
	}
}
