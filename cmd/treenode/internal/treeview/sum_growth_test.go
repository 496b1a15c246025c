package treeview

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestSumOfAChainIsLinear(t *testing.T) {
	var allocated [2]uint64
	for i, levels := range []int{200, 2000} {
		var chain []wire.Provider
		for n := range levels {
			chain = append(chain, provider(fmt.Sprint(n), fmt.Sprint(n-1), "p", nil, map[string]wire.InventoryUsage{"VCPU": usage(1, 0, 1, 0)}))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		upper, below := Sum(chain, 1)
		runtime.ReadMemStats(&after)
		allocated[i] = after.TotalAlloc - before.TotalAlloc
		if got := upper[1].Inventories["VCPU"].Total; len(upper) != 2 || got != int64(levels-1) || below[chain[0].UUID] != levels-1 {
			t.Errorf("got %d providers, a total of %d and %d descendants; want 2, %d and %[4]d", len(upper), got, below[chain[0].UUID], levels-1)
		}
	}
	if allocated[1] > 20*allocated[0] {
		t.Errorf("got %d bytes for 200 levels and %d for 2,000, want at most 20 times as many", allocated[0], allocated[1])
	}
}
