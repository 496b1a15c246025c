package removal

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// leavingIDs counts the held ids that txn takes out of the pools that it names.
func leavingIDs(s *tree.State, txn tree.Txn) int {
	if s.NumHeldIDs() == 0 {
		return 0
	}
	var n int64
	// count adds the ids that leave a pool if it gets the given inventories, and loses those others for which isRemoved is true.
	count := func(pool tree.Ref, given []tree.InventoryOf, isRemoved func(class string) bool) {
		p, exists := s.Find(pool)
		if !exists {
			return
		}
		for _, has := range p.Inventories() {
			if i := slices.IndexFunc(given, func(g tree.InventoryOf) bool { return g.Class == has.Class }); i >= 0 {
				n += p.NumHeldOutside(has.Class, cmp.Or(given[i].IDs, p.IDs(has.Class)))
			} else if isRemoved(has.Class) {
				n += p.NumHeldOutside(has.Class, "")
			}
		}
	}
	all := func(string) bool { return true }
	for _, op := range txn.Ops {
		switch op := op.(type) {
		case tree.RemoveProvider:
			count(op.Provider, nil, all)
		case tree.RemoveInventories:
			count(op.Provider, nil, func(class string) bool { return slices.Contains(op.Classes, class) })
		case tree.PutInventories:
			count(op.Provider, op.Inventories, func(string) bool { return false })
		case tree.SetInventories:
			count(op.Provider, op.Inventories, all)
		case tree.Reshape:
			for _, r := range op.Inventories {
				count(r.Provider, r.Inventories, all)
			}
		case tree.Populate:
			for _, p := range op.Providers {
				if p.Inventories != nil {
					count(tree.Ref{UUID: p.UUID, Name: p.Name}, *p.Inventories, all)
				}
			}
		}
	}
	return int(min(n, int64(s.NumHeldIDs())))
}
