package migrate_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

func TestConditionsSurviveExportAndImport(t *testing.T) {
	claim := func(c *client.Client, conditions client.Conditions) {
		t.Helper()
		if _, err := c.Claim(t.Context(), client.ConsumerClaim{UUID: uuidOf(2, 1), Project: "p", User: "u", Type: "INSTANCE", Allocations: []client.Allocation{
			{Provider: "host", Resources: map[string]int64{"VCPU": 1}, Conditions: map[string]client.Conditions{"VCPU": conditions}},
		}}); err != nil {
			t.Fatal(err)
		}
	}
	store, to := clienttest.New(t), clienttest.New(t)
	from := connect(t, store.URL)
	if _, err := from.Populate(t.Context(), client.PopulateProvider{Name: "host", Inventories: map[string]client.Inventory{"VCPU": {Total: 4}}}); err != nil {
		t.Fatal(err)
	}
	exportAs := func(version string) string {
		t.Helper()
		text := export(t, from)
		if want := `{"header":{"format":"treenode-export","version":` + version + ","; !strings.HasPrefix(text, want) {
			t.Errorf("got the export %.60s, want %s", text, want)
		}
		return text
	}
	claim(from, client.Conditions{})
	exportAs("1")
	claim(from, client.Conditions{Traits: []string{"CUSTOM_REMOVED"}, Below: "host", Avoid: []string{uuidOf(1, 99)}})
	text := exportAs("7")
	source, _, err := migrate.ReadStream(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	runImport(t, source, to, migrate.PlanOptions{})
	c := connect(t, to.URL)
	target, _ := readCluster(t, c)
	wantEqual(t, source, target, migrate.CompareOptions{})
	wantEqual(t, readSource(t, store.URL), target, migrate.CompareOptions{}) // Placement's API hides them

	claim(c, client.Conditions{})
	target, _ = readCluster(t, c)
	if got := migrate.Compare(source, target, migrate.CompareOptions{}); len(got) != 1 || !strings.HasSuffix(got[0].Field, ".VCPU.conditions") {
		t.Errorf("without the conditions: got the differences %+v, want one in them", got)
	}
	runImport(t, source, to, migrate.PlanOptions{Resume: true})
	target, _ = readCluster(t, c)
	wantEqual(t, source, target, migrate.CompareOptions{})

	_, _, err = migrate.ReadStream(strings.NewReader(strings.Replace(text, `"version":7`, `"version":6`, 1)))
	wantPart(t, err, "has conditions, which version 6")
	_, _, err = migrate.ReadStream(strings.NewReader(strings.Replace(text, `"conditions":{"VCPU"`, `"conditions":{"PCPU"`, 1)))
	wantPart(t, err, "has conditions for PCPU, but no amount")
}
