package audit

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func TestRaiseRecordsThePoolsThatItSeparates(t *testing.T) {
	ranges, err := idset.ParseRanges("10.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	inventories := &[]tree.InventoryOf{{Class: "IPV4_ADDRESS", Total: 1, MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One, IDs: ranges}}
	pools := []tree.PopulateProvider{{NewUUID: tree.UUID{1}, Name: "lon", Inventories: inventories}, {NewUUID: tree.UUID{2}, Name: "ams", Inventories: inventories}}
	raise := func(pools []tree.PopulateProvider) []Record {
		view := *fsm.New(nil).View()
		if view.Tree, _, err = view.Tree.WithRules(tree.RulesIDs).Apply(1e15, tree.Txn{Ops: []tree.Op{tree.Populate{Providers: pools}}}, nil); err != nil {
			t.Fatal(err)
		}
		e := Entry{Index: 1, Term: 1, Data: fsm.EncodeLevel(1e15, fsm.LevelSpaces, [16]byte{})}
		if e.Results, err = fsm.NewFrom(&view).Apply(e.Index, e.Data); err != nil {
			t.Fatal(err)
		}
		records, err := e.Records()
		if err != nil {
			t.Fatal(err)
		}
		return records
	}
	if got := raise(pools[:1]); len(got) != 0 {
		t.Errorf("without an overlap: got the records %+v, want none", got)
	}
	uuid := tree.UUID{2}.String()
	want := []Value{{Kind: "inventory", Provider: uuid, Name: "ams", Class: "IPV4_ADDRESS", Field: "space", After: uuid}}
	if got := raise(pools); len(got) != 1 || !slices.Equal(got[0].Ops, []string{"separate_pools"}) || !slices.Equal(got[0].Changes, want) {
		t.Errorf("got the records %+v, want one of separate_pools with the changes %+v", got, want)
	}
}
