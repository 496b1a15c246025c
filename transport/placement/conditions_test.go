package placement

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

func TestConditionsAreKeptAndHidden(t *testing.T) {
	const first, second, instance = "aaaaaaaa-0000-4000-8000-000000000001", "aaaaaaaa-0000-4000-8000-000000000002", "cccccccc-0000-4000-8000-000000000001"
	const conditions = "trait=HW_CPU_X86_AVX2"
	consumer, _ := tree.ParseUUID(instance)
	// responses returns what Placement's callers see of a claim that starts with the given conditions.
	responses := func(conditions string) (all string) {
		node := storetest.New()
		url := serve(t, node, Config{Policy: legacyPolicy(t)})
		do := func(status int, method, path, body string) string {
			t.Helper()
			r, respBody := send(t, method, url+path, "1.39", body)
			wantStatus(t, status, r, respBody)
			return respBody
		}
		const cpus = `"inventories":{"VCPU":{"total":8}}`
		for _, p := range []string{first, second} {
			do(200, "POST", "/resource_providers", fmt.Sprintf(`{"name":%[1]q,"uuid":%[1]q}`, p))
			do(200, "PUT", "/resource_providers/"+p+"/inventories", `{"resource_provider_generation":0,`+cpus+`}`)
		}
		id, err := node.RequestID()
		if err != nil {
			t.Fatal(err)
		}
		result, err := node.Propose(t.Context(), fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{tree.Claim{Consumers: []tree.ConsumerClaim{{
			Consumer: consumer, Allocations: []tree.AllocationOf{{Provider: tree.ParseRef(first), Class: "VCPU", Amount: 1, Conditions: conditions}},
		}}}}}})
		if err != nil || result.Refused != nil {
			t.Fatal(err, result.Refused)
		}
		on := func(provider string, generation int) string {
			return fmt.Sprintf(`{"allocations":{%q:{"resources":{"VCPU":2}}},"project_id":"p","user_id":"u","consumer_type":"INSTANCE","consumer_generation":%d}`, provider, generation)
		}
		for _, write := range [][3]string{
			{"PUT", "/allocations/" + instance, on(first, 1)},
			{"POST", "/allocations", fmt.Sprintf(`{%q:%s}`, instance, on(second, 2))},
			{"POST", "/reshaper", fmt.Sprintf(`{"inventories":{%q:{"resource_provider_generation":2,"inventories":{}}},"allocations":{%q:%s}}`, second, instance, on(first, 3))},
		} {
			do(204, write[0], write[1], write[2])
			if c, _ := node.View().Tree.FindConsumer(consumer); c.Conditions(0) != conditions {
				t.Errorf("after %s %s: got the conditions %q, want %q", write[0], write[1], c.Conditions(0), conditions)
			}
			for _, path := range []string{"/allocations/" + instance, "/resource_providers/" + first + "/allocations", "/allocation_candidates?resources=VCPU:1"} {
				all += do(200, "GET", path, "") + "\n"
			}
		}
		return all
	}
	if got, want := responses(conditions), responses(""); got != want {
		t.Errorf("with conditions, got the responses\n%s\nwant those without them\n%s", got, want)
	}
}
