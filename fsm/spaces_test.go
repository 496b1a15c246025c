package fsm

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

// inventoriesWithSpaces has one inventory for each thing that LevelSpaces adds. Like the golden files, it never changes.
func inventoriesWithSpaces(t testing.TB) []tree.InventoryOf {
	spaced := numbered(t, "CUSTOM_VLAN", "100-199")
	spaced.Space = "fra"
	return []tree.InventoryOf{
		spaced, numbered(t, "CUSTOM_MAC", "52:54:00:00:00:01-52:54:00:ff:ff:ff"), numbered(t, "CUSTOM_V6", "2001:db8:1::2-2001:db8:1::ffff:ffff:ffff:ffff"),
	}
}

func claimOfMAC(t testing.TB, provider string) tree.Claim {
	id, err := idset.Parse("52:54:00:ab:cd:ef")
	if err != nil {
		t.Fatal(err)
	}
	c := claim(920, provider, "CUSTOM_MAC", 2)
	c.Allocations[0].IDs = idset.ListOf([]idset.ID{id})
	return tree.Claim{Consumers: []tree.ConsumerClaim{c}}
}

func goldenTxnWithSpaces(t testing.TB) tree.Txn {
	return txn(tree.SetInventories{Provider: tree.ByName("pool"), Inventories: inventoriesWithSpaces(t)}, claimOfMAC(t, "pool"))
}

// smallViewWithSpaces is smallViewWithIDs with a pool that the raise has separated, and with inventoriesWithSpaces.
func smallViewWithSpaces(t testing.TB) *View {
	t.Helper()
	v := smallViewWithIDs(t)
	apply := func(s *tree.State, ops ...tree.Op) *tree.State {
		next, _, err := s.Apply(start+11, txn(ops...), nil)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	overlapping := apply(v.Tree, tree.CreateProvider{UUID: uuid(918), Name: "twin"},
		tree.SetInventories{Provider: tree.ByName("twin"), Inventories: []tree.InventoryOf{numbered(t, "CUSTOM_V6", "2001:db8::5")}})
	raised, _ := overlapping.RaiseRules(start+11, tree.RulesSpaces)
	v.Tree = apply(raised, tree.CreateResourceClass{Class: "CUSTOM_MAC"}, tree.CreateProvider{UUID: uuid(919), Name: "fra"},
		tree.SetInventories{Provider: tree.ByName("fra"), Inventories: inventoriesWithSpaces(t)}, claimOfMAC(t, "fra"))
	return v
}
