package placement

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/cluster/storetest"
)

// An instance that is larger than its shrunken host can be transferred to its
// migration's consumer, but a new one of that size is rejected.
func TestHostShrinksBelowItsInstance(t *testing.T) {
	const host, instance, migration = "/resource_providers/aaaaaaaa-0000-4000-8000-000000000001",
		"cccccccc-0000-4000-8000-000000000001", "cccccccc-0000-4000-8000-000000000002"
	url := serve(t, storetest.New(), Config{Policy: legacyPolicy(t)})
	do := func(status int, method, path, body string) {
		t.Helper()
		r, respBody := send(t, method, url+path, "1.39", body)
		wantStatus(t, status, r, respBody)
	}
	size := func(generation, vcpus int) string {
		return fmt.Sprintf(`{"resource_provider_generation":%d,"inventories":{"VCPU":{"total":%d,"max_unit":%d}}}`, generation, vcpus, vcpus)
	}
	holds := func(consumer, generation, allocations string) string {
		return fmt.Sprintf(`%q:{"allocations":{%s},"project_id":"p","user_id":"u","consumer_type":"INSTANCE","consumer_generation":%s}`, consumer, allocations, generation)
	}
	eight := `"aaaaaaaa-0000-4000-8000-000000000001":{"resources":{"VCPU":8}}`
	do(200, "POST", "/resource_providers", `{"name":"host","uuid":"aaaaaaaa-0000-4000-8000-000000000001"}`)
	do(200, "PUT", host+"/inventories", size(0, 10))
	do(204, "POST", "/allocations", "{"+holds(instance, "null", eight)+"}")
	do(200, "PUT", host+"/inventories", size(2, 6))
	do(409, "POST", "/allocations", "{"+holds(migration, "null", eight)+"}")
	do(204, "POST", "/allocations", "{"+holds(instance, "1", "")+","+holds(migration, "null", eight)+"}")
}
