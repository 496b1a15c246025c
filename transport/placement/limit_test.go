package placement

import (
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
)

// While Nova evacuates a server, its project may need twice the server's resources.
func TestAllocationsAreExemptFromLimits(t *testing.T) {
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	provider, _ := tree.ParseUUID(uuid1)
	inventory := []tree.InventoryOf{{Class: "VCPU", Total: 4, MinUnit: 1, MaxUnit: 4, StepSize: 1, Ratio: tree.One}}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: provider, Name: "a", Inventories: &inventory}}},
		tree.SetLimit{Project: "p", Class: "VCPU", Amount: 1})
	r, body := send(t, "PUT", url+"/allocations/"+uuid3, "1.39",
		`{"allocations":{"`+uuid1+`":{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":null,"consumer_type":"T"}`)
	wantStatus(t, 204, r, body)
	want := tree.Limit{Project: "p", Class: "VCPU", Amount: 1, Used: 2}
	if got := node.View().Tree.LimitsOf("p"); len(got) != 1 || got[0] != want {
		t.Errorf("got the limits %+v, want only %+v", got, want)
	}
}
