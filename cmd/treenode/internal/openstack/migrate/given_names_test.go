package migrate_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
	"github.com/treenode/treenode/transport/wire"
)

// storeWithNames returns a store with a claim of the given size for each of consumers. Element i of a list is the name
// of object i, or empty. No aggregate has a provider.
func storeWithNames(t *testing.T, size int64, consumers, aggregateNames []string) *clienttest.Store {
	t.Helper()
	store, host := clienttest.New(t), uuidOf(hosts, 0)
	ops := []wire.Op{
		{CreateProvider: &wire.CreateProvider{UUID: host, Name: "host"}},
		{PutInventories: &wire.ChangeInventories{Provider: host, Inventories: map[string]wire.Inventory{"VCPU": {Total: 64}}}},
	}
	for i, name := range consumers {
		claim := wire.ConsumerClaim{UUID: uuidOf(instances, i), Allocations: []wire.Allocation{{Provider: host, Resources: map[string]int64{"VCPU": size}}}}
		ops = append(ops, wire.Op{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{claim}}}, wire.Op{NameConsumer: &wire.NameConsumer{Consumer: claim.UUID, Name: name}})
	}
	for i, name := range aggregateNames {
		ops = append(ops, wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: uuidOf(aggregates, i), Name: name}})
	}
	if _, err := connect(t, store.URL).Txn(t.Context(), wire.Txn{Ops: ops}); err != nil {
		t.Fatal(err)
	}
	return store
}

// throughExport returns the contents of a store's export, which must have the given version.
func throughExport(t *testing.T, store *clienttest.Store, version string) *migrate.Contents {
	t.Helper()
	text := export(t, connect(t, store.URL))
	contents, _, err := migrate.ReadStream(strings.NewReader(text))
	if err != nil || !strings.Contains(text, `"version":`+version+`,`) {
		t.Fatalf("got error %v for the export\n%s\nwant a valid one of version %s", err, text, version)
	}
	return contents
}

// namesIn returns the names of the consumers and aggregates, by UUID.
func namesIn(t *testing.T, store *clienttest.Store) map[string]string {
	t.Helper()
	contents, _ := readCluster(t, connect(t, store.URL))
	names := map[string]string{}
	maps.Copy(names, contents.AggregateNames)
	for _, c := range contents.Consumers {
		if c.Name != "" {
			names[c.UUID] = c.Name
		}
	}
	return names
}

func TestExportHasVersion4OnlyWithNames(t *testing.T) {
	throughExport(t, storeWithNames(t, 1, []string{"", ""}, nil), "1")
	throughExport(t, storeWithNames(t, 1, []string{"", "web"}, nil), "4")
	throughExport(t, storeWithNames(t, 1, []string{""}, []string{"zone"}), "4")
}

func TestImportPreservesNames(t *testing.T) {
	from := storeWithNames(t, 1, []string{"web", "db", ""}, []string{"east", "west"})
	source := throughExport(t, from, "4")
	for name, to := range map[string]*clienttest.Store{
		"empty":                  clienttest.New(t),
		"without names":          storeWithNames(t, 1, []string{"", "", ""}, nil),
		"swapped":                storeWithNames(t, 1, []string{"db", "web"}, []string{"west", "east"}),
		"swapped, other amounts": storeWithNames(t, 2, []string{"db", "web"}, []string{"west", "east"}),
	} {
		t.Run(name, func(t *testing.T) {
			before, _ := readCluster(t, connect(t, to.URL))
			if len(migrate.Compare(source, before, migrate.CompareOptions{})) == 0 {
				t.Error("before the import, got no difference, want some")
			}
			runImport(t, source, to, migrate.PlanOptions{Resume: true})
			if got, want := namesIn(t, to), namesIn(t, from); !maps.Equal(got, want) {
				t.Errorf("got the names %v, want %v", got, want)
			}
			if again := runImport(t, source, to, migrate.PlanOptions{Resume: true}); again.Transactions != 0 {
				t.Errorf("a second import has %d transactions, want none", again.Transactions)
			}
		})
	}
}

// Placement has no names, so an import from it must not remove any, even of a claim that it makes again.
func TestImportKeepsTheTargetsOwnNames(t *testing.T) {
	source := throughExport(t, storeWithNames(t, 1, []string{""}, nil), "1")
	to := storeWithNames(t, 2, []string{"web"}, []string{"east"})
	want := namesIn(t, to)
	runImport(t, source, to, migrate.PlanOptions{Prune: true})
	if got := namesIn(t, to); !maps.Equal(got, want) {
		t.Errorf("got the names %v, want %v", got, want)
	}
}

func TestTakenNameIsAnObstacle(t *testing.T) {
	from := storeWithNames(t, 1, []string{"web", ""}, []string{"east"})
	source := throughExport(t, from, "4")
	to := storeWithNames(t, 1, []string{"", "web"}, []string{"", "east"})
	target, known := readCluster(t, connect(t, to.URL))
	_, err := migrate.NewPlan(source, target, known, migrate.PlanOptions{Merge: true})
	wantPart(t, err, `another consumer named "web"`)
	wantPart(t, err, `another aggregate named "east"`)

	runImport(t, source, to, migrate.PlanOptions{Prune: true})
	if got, want := namesIn(t, to), namesIn(t, from); !maps.Equal(got, want) {
		t.Errorf("after pruning, got the names %v, want %v", got, want)
	}
}
