package fsm

import (
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

func inventoriesWithAfterUse(t testing.TB) []tree.InventoryOf {
	t.Helper()
	cleaned, resting := inventory("DISK_GB"), numbered(t, "CUSTOM_VLAN", "700-709")
	cleaned.AfterUse, resting.AfterUse = "clean", "5m"
	return []tree.InventoryOf{cleaned, resting, inventory("VCPU")}
}

// goldenTxnWithAfterUse has an after_use in each place that can have one. Like the golden files, it never changes.
func goldenTxnWithAfterUse(t testing.TB) tree.Txn {
	t.Helper()
	all, lab := inventoriesWithAfterUse(t), tree.ByName("lab")
	withOps := txn(
		tree.SetInventories{Provider: lab, Inventories: all},
		tree.PutInventories{Provider: lab, Inventories: all},
		tree.Populate{Providers: []tree.PopulateProvider{{Name: "lab", Inventories: &all}}},
		tree.Reshape{Inventories: []tree.ReshapeInventories{{Provider: lab, Inventories: all}}},
	)
	withOps.Preconditions = []tree.Precondition{{Kind: tree.ProviderHas, Provider: lab, Has: &tree.Expectation{Inventories: &all}}}
	return withOps
}

// smallViewAfterRestore is smallViewWithConditions with a dirty unit, a resting id and closed pools.
func smallViewAfterRestore(t testing.TB) *View {
	t.Helper()
	v := smallViewWithConditions(t)
	state, _, err := v.Tree.Apply(start+13, txn(
		tree.CreateProvider{UUID: uuid(940), Name: "lab"},
		tree.SetInventories{Provider: tree.ByName("lab"), Inventories: inventoriesWithAfterUse(t)},
		tree.Claim{Consumers: []tree.ConsumerClaim{claim(941, "lab", "DISK_GB", 1), claim(942, "lab", "CUSTOM_VLAN", 1)}},
		tree.Release{Consumers: []tree.UUID{uuid(941), uuid(942)}},
	), nil)
	if err != nil {
		t.Fatal(err)
	}
	v.Tree = state.WithPoolsClosed(start + 13)
	return v
}
