package convert

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
)

// Many records name an object only by its UUID or by a former name, so the query must have the UUID.
func TestHistoryQueryIdentifiesItsSubject(t *testing.T) {
	host, claim := claimUUID(1), claimUUID(2)
	oneUnit := tree.Inventory{Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
	s, _, err := tree.New().WithRules(tree.RulesExpiredClaims).Apply(epoch, tree.Txn{Ops: []tree.Op{
		tree.CreateProvider{UUID: host, Name: "host"},
		tree.SetInventories{Provider: tree.ByUUID(host), Inventories: []tree.InventoryOf{{Class: "VCPU", Inventory: oneUnit}}},
		tree.Claim{Consumers: []tree.ConsumerClaim{{
			Consumer: claim, Project: "lab", User: "ann",
			Allocations: []tree.AllocationOf{{Provider: tree.ByUUID(host), Class: "VCPU", Amount: 1}},
		}}},
		tree.SetName{Of: tree.OfConsumer, UUID: claim, Name: "train"},
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for subject, want := range map[string]audit.HistoryQuery{
		"host":           {Names: []string{"host", host.String()}},
		"provider:host":  {Names: []string{"provider:host", host.String()}},
		host.String():    {Names: []string{host.String(), host.String()}, Called: "provider:host"},
		"train":          {Names: []string{"train", claim.String()}},
		"provider:train": {Names: []string{"provider:train"}, Gone: true},
		"consumer:host":  {Names: []string{"consumer:host"}, Gone: true},
		"project:lab":    {Names: []string{"project:lab"}, Project: "lab", Consumers: []string{claim.String()}},
		"gone":           {Names: []string{"gone"}, Project: "gone", Gone: true},
	} {
		got, _ := HistoryQuery(s, subject)
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("the query for %q (-want +got):\n%s", subject, diff)
		}
	}
}
