package migrate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
)

// poolClass is a standard class that may have ids of any kind.
const poolClass = "SRIOV_NET_VF"

// storeWithPools returns a store with a provider for each inventory that has a total or ids.
func storeWithPools(t *testing.T, pools ...client.Inventory) *clienttest.Store {
	t.Helper()
	store := clienttest.New(t)
	var providers []client.PopulateProvider
	for n, i := range pools {
		if i.Total != 0 || i.IDs != "" {
			class := poolClass
			if i.IDs == "" {
				class = "VCPU"
			}
			providers = append(providers, client.PopulateProvider{UUID: uuidOf(1, n), Name: fmt.Sprint("p", n), Inventories: map[string]client.Inventory{class: i}})
		}
	}
	if _, err := connect(t, store.URL).Populate(t.Context(), providers...); err != nil {
		t.Fatal(err)
	}
	return store
}

func TestSpacesSurviveExportAndImport(t *testing.T) {
	for _, pools := range [][]client.Inventory{
		{{IDs: "10.0.0.0/24"}, {IDs: "10.0.0.0/24", Space: "far"}}, {{IDs: "2001:db8::/64"}}, {{IDs: "52:54:00:00:00:01"}},
	} {
		text := export(t, connect(t, storeWithPools(t, pools...).URL))
		if want := `"version":6,`; !strings.Contains(text, want) {
			t.Errorf("%v: got the export %.60s, want %s", pools, text, want)
		}
		source, _, err := migrate.ReadStream(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		source.UpgradeIDs()
		to := clienttest.New(t)
		runImport(t, source, to, migrate.PlanOptions{})
		target, _ := readCluster(t, connect(t, to.URL))
		for n, p := range target.Providers {
			if got := p.Inventories[poolClass]; got != source.Providers[n].Inventories[poolClass] || got.Space != pools[n].Space {
				t.Errorf("got the inventory %+v, want that of %+v", got, pools[n])
			}
		}
	}
}

func TestOlderExportWithOverlapsIsImportedWhole(t *testing.T) {
	source, _ := readCluster(t, connect(t, storeWithPools(t,
		client.Inventory{IDs: "10.0.0.1-10.0.0.9"}, client.Inventory{IDs: "10.0.0.9,255.0.0.0-255.0.0.0", Space: "x"}, client.Inventory{IDs: "255.0.0.0-255.0.0.0"}).URL))
	for n, ids := range map[int]string{1: "10.0.0.9,255.0.0.0", 2: "255.0.0.0"} { // as format level 13 has them
		i := source.Providers[n].Inventories[poolClass]
		i.IDs, i.Space = ids, ""
		source.Providers[n].Inventories[poolClass] = i
	}
	source.UpgradeIDs()
	to := clienttest.New(t)
	runImport(t, source, to, migrate.PlanOptions{})
	target, _ := readCluster(t, connect(t, to.URL))
	wantEqual(t, source, target, migrate.CompareOptions{Behind: true})
	if got := target.Separated(); !slices.Equal(got, []string{"p1"}) {
		t.Errorf("got the separated pools %v, want p1", got)
	}
}

func TestImportMovesRangesBetweenPools(t *testing.T) {
	a, b, none := client.Inventory{IDs: "10.0.0.0/24"}, client.Inventory{IDs: "10.0.1.0/24"}, client.Inventory{}
	far, counted := client.Inventory{IDs: a.IDs, Space: "far"}, client.Inventory{Total: 1}
	between := slices.Repeat([]client.Inventory{counted}, 600) // so that the providers take several transactions
	merge, prune := migrate.PlanOptions{Merge: true}, migrate.PlanOptions{Prune: true}
	for name, c := range map[string]struct {
		source, target []client.Inventory
		options        migrate.PlanOptions
		obstacle       string
	}{
		"a swap":                  {slices.Concat([]client.Inventory{b}, between, []client.Inventory{a}), slices.Concat([]client.Inventory{a}, make([]client.Inventory, 600), []client.Inventory{b}), merge, ""},
		"from a removed pool":     {[]client.Inventory{a, counted}, []client.Inventory{none, a}, merge, ""},
		"from a removed provider": {[]client.Inventory{a}, []client.Inventory{none, a}, prune, ""},
		"to another space":        {[]client.Inventory{a, far}, []client.Inventory{none, a}, merge, ""},
		"the target's space":      {[]client.Inventory{a}, []client.Inventory{far, a}, merge, ""},
		"a pool that stays":       {[]client.Inventory{a}, []client.Inventory{none, a}, merge, `the source's provider "p0" and the target's provider "p1" would both list 10.0.0.2`},
	} {
		t.Run(name, func(t *testing.T) {
			source, _ := readCluster(t, connect(t, storeWithPools(t, c.source...).URL))
			to := storeWithPools(t, c.target...)
			if c.obstacle == "" {
				runImport(t, source, to, c.options)
			}
			target, known := readCluster(t, connect(t, to.URL))
			if c.obstacle != "" {
				_, err := migrate.NewPlan(source, target, known, c.options)
				wantPart(t, err, c.obstacle)
				return
			}
			wantEqual(t, source, target, migrate.CompareOptions{Extra: c.options.Merge, Behind: true})
		})
	}
}
