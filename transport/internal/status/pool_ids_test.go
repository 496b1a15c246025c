package status

import (
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

func TestNumberedInventoryOfMachineIsPool(t *testing.T) {
	ranges, err := idset.ParseRanges("1-20")
	if err != nil {
		t.Fatal(err)
	}
	f := newFarm(t)
	f.add("host", "", "VCPU", 8, "COMPUTE_NODE")
	f.apply(tree.PutInventories{Provider: tree.ByUUID(idOf("host")), Inventories: []tree.InventoryOf{
		{Class: "IPV4_ADDRESS", Total: 20, MinUnit: 1, MaxUnit: 20, StepSize: 1, Ratio: tree.One, IDs: ranges},
	}})
	f.claim("eva", "host", "IPV4_ADDRESS", 10)
	pools := Build(f.state, Filter{}).Pools
	if len(pools) != 1 || pools[0].IDs != "1-20" || len(pools[0].Shares) != 1 {
		t.Fatalf("got the pools %+v, want only the ids 1-20, with one share", pools)
	}
	if got, want := pools[0].Shares[0], "1,2,3,4,5,6,7,8"; got.IDs != want || got.Amount != 10 {
		t.Errorf("got the share %+v, want 10 ids, of which the first are %s", got, want)
	}
}

func TestPoolListsHoldersOfLowestIDs(t *testing.T) {
	ranges, err := idset.ParseRanges("1-100")
	if err != nil {
		t.Fatal(err)
	}
	f := newFarm(t)
	f.add("host", "", "VCPU", 8, "COMPUTE_NODE")
	f.apply(tree.PutInventories{Provider: tree.ByUUID(idOf("host")), Inventories: []tree.InventoryOf{
		{Class: "IPV4_ADDRESS", Total: 100, MinUnit: 1, MaxUnit: 100, StepSize: 1, Ratio: tree.One, IDs: ranges},
	}})
	var want []string
	for i := range maxPoolShares + 5 {
		f.claim(fmt.Sprint("user-", i), "host", "IPV4_ADDRESS", 2)
		want = append(want, fmt.Sprintf("%d,%d", 2*i+1, 2*i+2))
	}
	pool := Build(f.state, Filter{}).Pools[0]
	var got []string
	for _, share := range pool.Shares {
		got = append(got, share.IDs)
	}
	if want = want[:maxPoolShares]; !slices.Equal(got, want) || !pool.More {
		t.Errorf("got the shares %q and More %t, want %q and more", got, pool.More, want)
	}
}
