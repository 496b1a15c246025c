package tree

import (
	"fmt"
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
			inventories = append(inventories, inv(class, []int64{60, 100}[r.IntN(2)]))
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
	s, indexed := mustApply(t, New(), CreateResourceClass{"CUSTOM_VLAN"}, create(1, "a", ""), create(2, "b", "")), 0
	for step := range 1000 {
		next, _, err := s.Apply(now, Txn{Ops: []Op{randomPoolOp(r)}}, nil)
		if err != nil {
			continue
		}
		s, indexed = next, indexed+next.classClaims.Len()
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
				var got, want []string
				for c, amount := range p.ClaimsOf(class) {
					got = append(got, fmt.Sprint(c.UUID(), amount))
				}
				for c := range p.Claims(UUID{}) {
					for _, a := range c.Allocations() {
						if a.Class == class && a.Provider == p {
							want = append(want, fmt.Sprint(c.UUID(), a.Amount))
						}
					}
				}
				if !slices.Equal(got, want) {
					t.Fatalf("step %d, %s of %s: got %v, want %v", step, class, p.Name(), got, want)
				}
			}
		}
	}
	if indexed == 0 {
		t.Error("got no state with an index, want some")
	}
}

func TestScansForAClassSkipTheOtherClasses(t *testing.T) {
	ops := []Op{CreateResourceClass{"CUSTOM_VLAN"}, create(1, "net", ""), setInventories("net", inv("IPV4_ADDRESS", 100), inv("CUSTOM_VLAN", 4))}
	for i := range 100 {
		ops = append(ops, claimOp(100+i, alloc("net", "IPV4_ADDRESS", 1)), lease(100+i, 30))
	}
	s := mustApply(t, New(), append(ops, claimOp(500, alloc("net", "CUSTOM_VLAN", 1)), lease(500, 30), claimOp(501, alloc("net", "CUSTOM_VLAN", 1)))...)
	var held, listed []UUID
	for id := range s.HoldsAmong([]string{"CUSTOM_VLAN", "CUSTOM_UNKNOWN"}) {
		held = append(held, id)
	}
	for c := range s.ConsumersAmong(&Choice{Class: "CUSTOM_VLAN"}, UUID{}) {
		listed = append(listed, c.UUID())
	}
	equal(t, "holds", held, []UUID{testUUID(500)})
	equal(t, "consumers", listed, []UUID{testUUID(500), testUUID(501)})
}

func TestOnlyProvidersWithALargePoolAreIndexedByClass(t *testing.T) {
	const egress, ingress = "NET_BW_EGR_KILOBIT_PER_SEC", "NET_BW_IGR_KILOBIT_PER_SEC"
	for name, c := range map[string]struct {
		inventories []InventoryOf
		want        bool
	}{
		"one class":            {[]InventoryOf{inv("IPV4_ADDRESS", 4000)}, false},
		"small classes":        {[]InventoryOf{inv("IPV4_ADDRESS", 64), inv("CUSTOM_PORT", 64)}, false},
		"a computer":           {[]InventoryOf{inv("VCPU", 128), inv("MEMORY_MB", 4096), inv("DISK_GB", 1000), inv("CUSTOM_PORT", 8)}, false},
		"dedicated CPUs":       {[]InventoryOf{inv("PCPU", 128), inv("MEMORY_MB", 4096)}, false},
		"a computer with pool": {[]InventoryOf{inv("VCPU", 128), inv("MEMORY_MB", 4096), inv("CUSTOM_PORT", 4000)}, true},
		"addresses and disk":   {[]InventoryOf{inv("IPV4_ADDRESS", 8), inv("DISK_GB", 4000)}, true},
		"bandwidth":            {[]InventoryOf{inv(egress, 4000), inv(ingress, 4000)}, true},
	} {
		s := mustApply(t, New(), CreateResourceClass{"CUSTOM_PORT"}, create(1, "p", ""), setInventories("p", c.inventories...),
			claimOp(100, alloc("p", c.inventories[0].Class, 1)))
		equal(t, name+": indexed", s.classClaims.Len() > 0, c.want)
	}
}
