package migrate_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

func TestHeldIDsSurviveExportAndImport(t *testing.T) {
	must := func(_ client.Result, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	addresses := func(i client.Inventory) map[string]client.Inventory {
		return map[string]client.Inventory{"IPV4_ADDRESS": i}
	}
	claim := func(c *client.Client, n int, ids ...string) {
		t.Helper()
		must(c.Claim(t.Context(), client.ConsumerClaim{UUID: uuidOf(2, n), Allocations: []client.Allocation{
			{Provider: "pool", Resources: map[string]int64{"IPV4_ADDRESS": int64(len(ids))}, IDs: map[string][]string{"IPV4_ADDRESS": ids}},
		}}))
	}
	from, to := connect(t, clienttest.New(t).URL), clienttest.New(t)
	must(from.Populate(t.Context(), client.PopulateProvider{Name: "pool", Inventories: addresses(client.Inventory{Total: 4})}))
	countedText := export(t, from)
	wantPrefix := func(text, version string) {
		t.Helper()
		if want := `{"header":{"format":"treenode-export","version":` + version + ","; !strings.HasPrefix(text, want) {
			t.Errorf("got the export %.60s, want %s", text, want)
		}
	}
	wantPrefix(countedText, "1")

	// The claims exceed the capacity and max_unit, so the import has to widen the inventory.
	must(from.PutInventories(t.Context(), "pool", addresses(client.Inventory{IDs: "10.0.0.1-10.0.0.4"})))
	claim(from, 1, "10.0.0.4", "10.0.0.2")
	claim(from, 2, "10.0.0.1")
	must(from.PutInventories(t.Context(), "pool", addresses(client.Inventory{Total: 4, Reserved: 2, MaxUnit: 1})))
	text := export(t, from)
	wantPrefix(text, "5")
	source, _, err := migrate.ReadStream(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	runImport(t, source, to, migrate.PlanOptions{})
	c := connect(t, to.URL)
	target, _ := readCluster(t, c)
	wantEqual(t, source, target, migrate.CompareOptions{Resources: true, Behind: true})

	// Other ranges and other ids are differences, which --resume repairs.
	must(c.PutInventories(t.Context(), "pool", addresses(client.Inventory{IDs: "10.0.0.1-10.0.0.2,10.0.0.4-10.0.0.5"})))
	claim(c, 2, "10.0.0.5")
	target, known := readCluster(t, c)
	var fields string
	for _, d := range migrate.Compare(source, target, migrate.CompareOptions{}) {
		fields += d.Field + " "
	}
	if got := strings.Count(fields, "IPV4_ADDRESS.ids "); got != 2 {
		t.Errorf("got differences in %s, want the ids of the inventory and of one claim", fields)
	}
	runImport(t, source, to, migrate.PlanOptions{Resume: true})
	target, _ = readCluster(t, c)
	wantEqual(t, source, target, migrate.CompareOptions{Resources: true, Behind: true})

	counted, _, err := migrate.ReadStream(strings.NewReader(countedText))
	if err != nil {
		t.Fatal(err)
	}
	_, err = migrate.NewPlan(counted, target, known, migrate.PlanOptions{Prune: true})
	wantPart(t, err, "has ids, but the source's has none")

	_, _, err = migrate.ReadStream(strings.NewReader(strings.Replace(text, `"version":5`, `"version":4`, 1)))
	wantPart(t, err, "has ids, which version 4")
}
