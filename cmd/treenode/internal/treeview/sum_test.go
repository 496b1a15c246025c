package treeview

import (
	"bytes"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// In a rack with two hosts and their GPUs, each level sums its descendants.
func TestSum(t *testing.T) {
	farm := []wire.Provider{
		provider("1", "", "rack", nil, nil),
		provider("2", "1", "host-1", nil, map[string]wire.InventoryUsage{"VCPU": usage(8, 0, 2, 4)}),
		provider("3", "2", "gpu-1", nil, map[string]wire.InventoryUsage{"PGPU": usage(4, 0, 1, 4)}),
		provider("4", "1", "host-2", nil, map[string]wire.InventoryUsage{"VCPU": usage(8, 1, 1, 0)}),
		provider("5", "4", "gpu-2", nil, map[string]wire.InventoryUsage{"PGPU": usage(4, 0, 1, 1)}),
	}
	for _, c := range []struct {
		depth int
		want  string
	}{
		{0, "rack  4 below\n    PGPU ######---- 5/8  3 free\n    VCPU ##-------- 4/23  19 free\n"},
		{1, "rack  4 below\n|   PGPU ######---- 5/8  3 free\n|   VCPU ##-------- 4/23  19 free\n" +
			"|-- host-1  1 below\n|       PGPU ########## 4/4  0 free\n|       VCPU ###------- 4/16  12 free\n" +
			"`-- host-2  1 below\n        PGPU ###------- 1/4  3 free\n        VCPU ---------- 0/7  7 free\n"},
	} {
		list, below := Sum(farm, c.depth)
		var out bytes.Buffer
		if err := Tree(&out, list, Options{ASCII: true, Below: below}); err != nil {
			t.Fatal(err)
		}
		if out.String() != c.want {
			t.Errorf("depth %d:\n%s\nwant:\n%s", c.depth, out.String(), c.want)
		}
	}
	if farm[0].Inventories != nil || farm[1].Inventories["PGPU"].Total != 0 {
		t.Error("what was given has changed")
	}
	loop := []wire.Provider{provider("1", "2", "a", nil, nil), provider("2", "1", "b", nil, nil)}
	if all, _ := Sum(loop, 5); len(all) != 2 {
		t.Errorf("a loop: %d providers", len(all))
	}
}
