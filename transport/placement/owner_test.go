package placement

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
)

func TestClaimWithoutOwnerCanBeWrittenBack(t *testing.T) {
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	provider, _ := tree.ParseUUID(uuid1)
	consumer, _ := tree.ParseUUID(uuid3)
	inventory := []tree.InventoryOf{{Class: "VCPU", Total: 4, MinUnit: 1, MaxUnit: 4, StepSize: 1, Ratio: tree.One}}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: provider, Name: "a", Inventories: &inventory}}})
	propose(t, node, tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Allocations: []tree.AllocationOf{
		{Provider: tree.ByUUID(provider), Class: "VCPU", Amount: 1},
	}}}})

	_, shown := send(t, "GET", url+"/allocations/"+uuid3, "1.28", "")
	r, body := send(t, "PUT", url+"/allocations/"+uuid3, "1.28", shown)
	wantStatus(t, 204, r, body)
	if got, _ := node.View().Tree.FindConsumer(consumer); got.Project() != "" || got.User() != "" {
		t.Errorf("got the project %q and the user %q, want none", got.Project(), got.User())
	}
	if _, usages := send(t, "GET", url+"/usages?project_id=unknown", "1.28", ""); !strings.Contains(usages, "VCPU") {
		t.Errorf("got the usages %s, want the claim's VCPU", usages)
	}
}
