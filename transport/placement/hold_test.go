package placement

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm/tree"
)

// Placement clients do not know about expiry, so their writes remove it.
func TestWritesClearHolds(t *testing.T) {
	node := storetest.New()
	url := serve(t, node, Config{Policy: legacyPolicy(t)})
	provider, _ := tree.ParseUUID(uuid1)
	consumer, _ := tree.ParseUUID(uuid3)
	inventory := []tree.InventoryOf{{Class: "VCPU", Inventory: tree.Inventory{Total: 4, MinUnit: 1, MaxUnit: 4, StepSize: 1, Ratio: tree.One}}}
	claim := tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: consumer, Project: "p", User: "u", Allocations: []tree.AllocationOf{
		{Provider: tree.ByUUID(provider), Class: "VCPU", Amount: 1},
	}}}}
	propose(t, node, tree.Populate{Providers: []tree.PopulateProvider{{NewUUID: provider, Name: "a", Inventories: &inventory}}})
	for name, request := range map[string]func(host, consumer uint64) (method, path, body string){
		"claim": func(_, consumer uint64) (string, string, string) {
			return "PUT", "/allocations/" + uuid3,
				fmt.Sprintf(`{"allocations":{"`+uuid1+`":{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":%d,"consumer_type":"T"}`, consumer)
		},
		"reshape": func(host, consumer uint64) (string, string, string) {
			return "POST", "/reshaper", fmt.Sprintf(`{"inventories":{"`+uuid1+`":{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":8}}}},"allocations":{"`+uuid3+
				`":{"allocations":{"`+uuid1+`":{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_generation":%d,"consumer_type":"T"}}}`, host, consumer)
		},
	} {
		propose(t, node, claim, tree.SetHold{Consumer: consumer, Lease: 30})
		host, _ := node.View().Tree.Find(tree.ByUUID(provider))
		held, _ := node.View().Tree.FindConsumer(consumer)
		method, path, text := request(host.Generation(), held.Generation())
		r, body := send(t, method, url+path, "1.39", text)
		wantStatus(t, 204, r, body)
		if _, ends := node.View().Tree.HoldOf(consumer); ends {
			t.Errorf("%s: the claim still ends by itself", name)
		}
		propose(t, node, tree.Release{Consumers: []tree.UUID{consumer}})

		// The same request changes nothing for a claim that has two VCPU already.
		same := tree.Claim{Consumers: []tree.ConsumerClaim{claim.Consumers[0]}}
		same.Consumers[0].Allocations = []tree.AllocationOf{{Provider: tree.ByUUID(provider), Class: "VCPU", Amount: 2}}
		propose(t, node, same, tree.SetHold{Consumer: consumer, Lease: 30})
		host, _ = node.View().Tree.Find(tree.ByUUID(provider))
		held, _ = node.View().Tree.FindConsumer(consumer)
		method, path, text = request(host.Generation(), held.Generation())
		r, body = send(t, method, url+path, "1.39", text)
		wantStatus(t, 204, r, body)
		if hold, _ := node.View().Tree.HoldOf(consumer); hold.Lease != 30 {
			t.Errorf("%s: an unchanged claim lost its lease", name)
		}
		propose(t, node, tree.Release{Consumers: []tree.UUID{consumer}})
	}
}
