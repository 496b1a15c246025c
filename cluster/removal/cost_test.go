package removal

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func uuidOf(name string) tree.UUID {
	sum := sha256.Sum256([]byte(name))
	return tree.UUID(sum[:16])
}

func txnOf(ops ...tree.Op) tree.Txn { return tree.Txn{Ops: ops} }

// newState returns a site with ten racks of 500 hosts, and 5,000 claims of the user eva on another root.
func newState(t *testing.T) (s *tree.State, site tree.Populate, consumers []tree.UUID) {
	t.Helper()
	vcpus := []tree.InventoryOf{{Class: "VCPU", Total: 1 << 20, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}}
	add := func(name, parent string) {
		site.Providers = append(site.Providers, tree.PopulateProvider{UUID: uuidOf(name), Name: name, Parent: tree.ByName(parent), Inventories: &vcpus})
	}
	add("site", "")
	add("other", "")
	var claim tree.Claim
	for i := range 5000 {
		rack, host := fmt.Sprint("rack", i/500), fmt.Sprint("host", i)
		if i%500 == 0 {
			add(rack, "site")
		}
		add(host, rack)
		consumers = append(consumers, uuidOf(host))
		claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{
			Consumer: uuidOf(host), Project: "p", User: "eva", Allocations: []tree.AllocationOf{{Provider: tree.ByName("other"), Class: "VCPU", Amount: 1}},
		})
	}
	eva := tree.AddUser{Name: "eva", Project: "p", Roles: []string{"user"}, Token: "t", Hash: tree.TokenHash{1}}
	s, _, err := tree.New().WithRules(tree.RulesNewest).Apply(1, txnOf(site, eva, claim), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s, site, consumers
}

func liveHeap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestCostCoversLiveHeap(t *testing.T) {
	s, _, _ := newState(t)
	for name, op := range map[string]tree.Op{
		"site":     tree.RemoveProvider{Provider: tree.ByName("site"), Subtree: true},
		"rack":     tree.RemoveProvider{Provider: tree.ByName("rack3"), Subtree: true},
		"populate": tree.Populate{Providers: []tree.PopulateProvider{{Name: "site"}}},
		"user":     tree.RemoveUser{Name: "eva", Release: true},
	} {
		before, peak, steps := liveHeap(), 0, 0
		batch := s.Batch()
		_, err := batch.Apply(2, txnOf(op), func(int, string) error {
			if steps++; steps%5000 == 0 {
				peak = max(peak, liveHeap())
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		measured := max(peak, liveHeap()) - before
		runtime.KeepAlive(batch)
		if got := Cost(s, txnOf(op)); got < measured || got > 5*measured {
			t.Errorf("%s: got a cost of %d bytes, want one to five times the measured %d", name, got, measured)
		}
	}
}

func TestOrdinaryChangesCostNothing(t *testing.T) {
	s, site, consumers := newState(t)
	for name, op := range map[string]tree.Op{
		"a populate that omits nothing": site,
		"a move within a tree":          tree.MoveProvider{Provider: tree.ByName("rack1"), Parent: tree.ByName("rack2")},
		"a missing subtree":             tree.RemoveProvider{Provider: tree.ByName("missing"), Subtree: true},
		"a user without their claims":   tree.RemoveUser{Name: "eva"},
		"a release":                     tree.Release{Consumers: consumers},
	} {
		if got := Cost(s, txnOf(op)); got != 0 {
			t.Errorf("%s: got a cost of %d bytes, want 0", name, got)
		}
	}
}

// What only the removed providers have must not count for the many that stay.
func TestFewRichProvidersAreASmallRemoval(t *testing.T) {
	s, _, _ := newState(t)
	var aggregates []tree.UUID
	for i := range 64 {
		aggregates = append(aggregates, uuidOf(fmt.Sprint("aggregate", i)))
	}
	ops := []tree.Op{tree.CreateProvider{UUID: uuidOf("cards"), Name: "cards"}}
	for i := range 160 {
		card := fmt.Sprint("card", i)
		var devices []tree.Device
		for j := range 64 {
			devices = append(devices, tree.Device{Class: "SRIOV_NET_VF", Identifier: fmt.Sprint(card, "-", j)})
		}
		ops = append(ops, tree.Populate{Providers: []tree.PopulateProvider{
			{UUID: uuidOf(card), Name: card, Parent: tree.ByName("cards"), Aggregates: &aggregates, Resources: &devices},
		}})
	}
	s, _, err := s.Apply(2, txnOf(ops...), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := Cost(s, txnOf(tree.RemoveProvider{Provider: tree.ByName("cards"), Subtree: true})); !IsSmall(got) {
		t.Errorf("got a cost of %d bytes, want at most %d", got, maxSmallCost)
	}
}
