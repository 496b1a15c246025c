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

func TestMergeChecksIDsBeforeItWrites(t *testing.T) {
	// fill creates a pool in a cluster, and a consumer that has one of its addresses.
	fill := func(t *testing.T, c *client.Client, inventory client.Inventory, consumer int, ids ...string) {
		t.Helper()
		pool := client.PopulateProvider{UUID: uuidOf(1, 1), Name: "pool", Inventories: map[string]client.Inventory{"IPV4_ADDRESS": inventory}}
		if _, err := c.Populate(t.Context(), pool); err != nil {
			t.Fatal(err)
		}
		allocation := client.Allocation{Provider: "pool", Resources: map[string]int64{"IPV4_ADDRESS": 1}}
		if ids != nil {
			allocation.IDs = map[string][]string{"IPV4_ADDRESS": ids}
		}
		if _, err := c.Claim(t.Context(), client.ConsumerClaim{UUID: uuidOf(2, consumer), Allocations: []client.Allocation{allocation}}); err != nil {
			t.Fatal(err)
		}
	}
	from := connect(t, clienttest.New(t).URL)
	fill(t, from, client.Inventory{IDs: "10.0.0.1-10.0.0.2"}, 1, "10.0.0.1")
	source, _ := readCluster(t, from)
	numbered := client.Inventory{IDs: "10.0.0.1-10.0.0.3"}
	for name, c := range map[string]struct {
		inventory client.Inventory
		consumer  int
		ids       []string
		want      string
	}{
		"a taken id":           {numbered, 2, []string{"10.0.0.1"}, "which the source's consumer " + uuidOf(2, 1) + " has too"},
		"an id that would go":  {numbered, 2, []string{"10.0.0.3"}, "which the source's inventory lacks"},
		"a claim without ids":  {client.Inventory{Total: 2}, 2, nil, "but the source's inventory is numbered"},
		"another id":           {numbered, 2, []string{"10.0.0.2"}, ""},
		"the same consumer":    {numbered, 1, []string{"10.0.0.1"}, ""},
		"one that is replaced": {numbered, 1, []string{"10.0.0.3"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			to := clienttest.New(t)
			fill(t, connect(t, to.URL), c.inventory, c.consumer, c.ids...)
			if c.want == "" {
				runImport(t, source, to, migrate.PlanOptions{Merge: true})
				return
			}
			target, known := readCluster(t, connect(t, to.URL))
			_, err := migrate.NewPlan(source, target, known, migrate.PlanOptions{Merge: true})
			wantPart(t, err, c.want)
			runImport(t, source, to, migrate.PlanOptions{Prune: true})
		})
	}
}
