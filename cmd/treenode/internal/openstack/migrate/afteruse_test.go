package migrate_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

func TestLeftoversSurviveExportAndImport(t *testing.T) {
	must := func(_ client.Result, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	use := func(c *client.Client) {
		t.Helper()
		must(c.Claim(t.Context(), client.ConsumerClaim{UUID: uuidOf(2, 1), Allocations: []client.Allocation{
			{Provider: "lab", Resources: map[string]int64{"FPGA": 1, "IPV4_ADDRESS": 1}},
		}}))
		must(c.Release(t.Context(), uuidOf(2, 1)))
	}
	from, to := connect(t, clienttest.New(t).URL), clienttest.New(t)
	must(from.Populate(t.Context(), client.PopulateProvider{Name: "lab", Inventories: map[string]client.Inventory{
		"FPGA": {Total: 2, AfterUse: client.AfterUseClean}, "IPV4_ADDRESS": {IDs: "10.0.0.1-10.0.0.9", AfterUse: "2h"},
	}}))
	use(from)
	text := export(t, from)
	source, _, err := migrate.ReadStream(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if len(source.Consumers) != 2 || !strings.Contains(text, `"version":7,`) {
		t.Fatalf("got the export %s, want version 7 with two leftovers", text)
	}
	_, _, err = migrate.ReadStream(strings.NewReader(strings.Replace(text, `"version":7,`, `"version":6,`, 1)))
	wantPart(t, err, "has after_use")

	runImport(t, source, to, migrate.PlanOptions{})
	c := connect(t, to.URL)
	target, _ := readCluster(t, c)
	wantEqual(t, source, target, migrate.CompareOptions{})

	use(c)
	target, known := readCluster(t, c)
	_, err = migrate.NewPlan(source, target, known, migrate.PlanOptions{Prune: true})
	wantPart(t, err, "release --clean")
}
