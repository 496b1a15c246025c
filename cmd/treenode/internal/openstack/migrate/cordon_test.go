package migrate_test

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

func TestClosedPoolsSurviveExportAndImport(t *testing.T) {
	from, to := connect(t, clienttest.New(t).URL), clienttest.New(t)
	pool := client.PopulateProvider{Name: "pool", Inventories: map[string]client.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.0/24"}}}
	holder := client.ConsumerClaim{UUID: uuidOf(2, 1), Allocations: []client.Allocation{{Provider: "pool", Resources: map[string]int64{"IPV4_ADDRESS": 1}}}}
	if _, err := from.Txn(t.Context(), client.Txn{Ops: []client.Op{
		{Populate: &client.Populate{Providers: []client.PopulateProvider{pool}}},
		{Claim: &client.Claim{Consumers: []client.ConsumerClaim{holder}}},
		{ClosePools: &client.ClosePools{}},
	}}); err != nil {
		t.Fatal(err)
	}
	text := export(t, from)
	source, _, err := migrate.ReadStream(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"closed pools", "open pools"} { // the second import must not open them
		runImport(t, source, to, migrate.PlanOptions{Resume: true})
		target, _ := readCluster(t, connect(t, to.URL))
		wantEqual(t, source, target, migrate.CompareOptions{})
		if !target.PoolsClosed {
			t.Errorf("after the import of %s: got open pools, want closed ones", step)
		}
		source.PoolsClosed = false
	}
	_, _, err = migrate.ReadStream(strings.NewReader(strings.Replace(text, `"version":7`, `"version":6`, 1)))
	wantPart(t, err, "pools_closed, which version 6")
}
