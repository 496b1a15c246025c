package write

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/wire"
)

// This file refuses new ranges of addresses that nobody can use. The state machine accepts them, because stored logs
// and exports may have them.

// unusableRanges are ranges that a transaction writes, and that it must not write unless the provider has them already.
type unusableRanges struct {
	provider, class string
	ranges          idset.Ranges
	rejected        *wire.Error
}

// checkNewRanges rejects a transaction that gives an inventory unusable ranges, unless the transaction is a part of a copy.
func checkNewRanges(c *rest.Call, t wire.Txn) error {
	if t.AllowNestedNovaHosts {
		return nil
	}
	all := findUnusableRanges(t)
	if len(all) == 0 {
		return nil
	}
	return c.Check(func(view *fsm.View) error {
		if !view.IsUnusedID(c.RequestID) { // a repeated request gets its first result
			return nil
		}
		for _, u := range all {
			if p, exists := view.Tree.Find(tree.ParseRef(u.provider)); !exists || p.IDs(u.class) != u.ranges {
				return u.rejected
			}
		}
		return nil
	})
}

func findUnusableRanges(t wire.Txn) (all []unusableRanges) {
	for i := range t.Ops {
		add := func(provider string, inventories map[string]wire.Inventory, format string, args ...any) {
			for class, inventory := range inventories {
				ranges, _ := idset.ParseRanges(inventory.IDs) // convert.Txn has checked them
				if err := ranges.CheckUsable(class); err != nil {
					rejected := apierr.New(wire.CodeInvalid, fmt.Sprintf("ops[%d].%s.%s.ids", i, fmt.Sprintf(format, args...), class), "%v", err)
					rejected.Op = new(i)
					all = append(all, unusableRanges{provider, class, ranges, rejected})
				}
			}
		}
		switch o := &t.Ops[i]; {
		case o.SetInventories != nil:
			add(o.SetInventories.Provider, o.SetInventories.Inventories, "set_inventories.inventories")
		case o.PutInventories != nil:
			add(o.PutInventories.Provider, o.PutInventories.Inventories, "put_inventories.inventories")
		case o.Populate != nil:
			for j, p := range o.Populate.Providers {
				add(cmp.Or(p.UUID, p.Name), p.Inventories, "populate.providers[%d].inventories", j)
			}
		case o.Reshape != nil:
			for provider, inventories := range o.Reshape.Inventories {
				add(provider, inventories, "reshape.inventories.%s", provider)
			}
		}
	}
	slices.SortFunc(all, func(a, b unusableRanges) int { return cmp.Compare(a.rejected.Field, b.rejected.Field) })
	return all
}
