package removal

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func TestCostCoversASplit(t *testing.T) {
	put := func(pool, text string) tree.Op {
		ranges, err := idset.ParseRanges(text)
		if err != nil {
			t.Fatal(err)
		}
		i := tree.InventoryOf{Class: "IPV4_ADDRESS", IDs: ranges, Total: ranges.Count(), MinUnit: 1, MaxUnit: 1, StepSize: 1, Ratio: tree.One}
		return tree.PutInventories{Provider: tree.ByName(pool), Inventories: []tree.InventoryOf{i}}
	}
	var claim tree.Claim
	for i := range 5000 {
		address := []tree.AllocationOf{{Provider: tree.ByName("old"), Class: "IPV4_ADDRESS", Amount: 1}}
		claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{Consumer: uuidOf(fmt.Sprint(i)), Project: "p", User: "u", Allocations: address})
	}
	pools := tree.Populate{Providers: []tree.PopulateProvider{{UUID: uuidOf("old"), Name: "old"}, {UUID: uuidOf("new"), Name: "new"}}}
	s, _, err := tree.New().WithRules(tree.RulesNewest).Apply(1, txnOf(pools, put("old", "10.0.0.0/16"), claim), nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := Cost(s, txnOf(put("old", "10.0.0.0/17"), put("new", "10.0.128.0/17"))); got != 0 {
		t.Errorf("a split of free ids: got a cost of %d bytes, want 0", got)
	}

	split := txnOf(put("old", "10.0.128.0/17"), put("new", "10.0.0.0/17"))
	before, peak, steps := liveHeap(), 0, 0
	batch := s.Batch()
	_, err = batch.Apply(2, split, func(int, string) error {
		if steps++; steps%5000 == 0 {
			peak = max(peak, liveHeap())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	measured := max(peak, liveHeap()) - before
	runtime.KeepAlive(batch)
	if got := Cost(s, split); got < measured || got > 5*measured {
		t.Errorf("got a cost of %d bytes, want one to five times the measured %d", got, measured)
	}
}
