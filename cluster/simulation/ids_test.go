package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/idset"
)

const (
	idPool       = "ids"
	idClass      = "IPV4_ADDRESS"
	maxClientIDs = 3
	// poolIDs is so small that the rotation often meets held ids, and so large that no claim is rejected.
	poolIDs = writers * maxClientIDs
)

func createIDPool(id tree.UUID) []tree.Op {
	inventories := total(poolIDs)
	inventories[0].Class, inventories[0].IDs = idClass, idset.Ranges(idset.ListOf([]idset.ID{{}, {Lo: poolIDs - 1}}))
	return []tree.Op{tree.CreateProvider{UUID: id, Name: idPool}, tree.SetInventories{Provider: tree.ByUUID(id), Inventories: inventories}}
}

func idConsumer(client int) tree.UUID { return tree.UUID{0: 0x1d, 15: byte(client)} }

func claimIDs(w *write) tree.Op {
	allocations := []tree.AllocationOf{{Provider: tree.ByName(idPool), Class: idClass, Amount: int64(w.ids)}}
	return tree.Claim{Consumers: []tree.ConsumerClaim{{Consumer: idConsumer(w.client), Allocations: allocations}}}
}

// checkIDs compares the ids in each view with those that the writes up to its revision give out.
func (r *record) checkIDs(t testing.TB, first, last *cluster.View) {
	t.Helper()
	writes := slices.SortedFunc(slices.Values(r.writes), func(a, b *write) int { return cmp.Compare(a.revision, b.revision) })
	reads := append(slices.Clone(r.reads), &read{view: last, node: "the end"})
	slices.SortFunc(reads, func(a, b *read) int { return cmp.Compare(a.view.Tree.Revision(), b.view.Tree.Revision()) })
	held, next := make([][]int, writers), 0
	for _, x := range reads {
		if x.view.Tree.Revision() < first.Tree.Revision() {
			continue
		}
		for ; len(writes) > 0 && writes[0].revision <= x.view.Tree.Revision(); writes = writes[1:] {
			ids := &held[writes[0].client]
			for *ids = (*ids)[:min(len(*ids), writes[0].ids)]; len(*ids) < writes[0].ids; next = (next + 1) % poolIDs {
				if !slices.Contains(slices.Concat(held...), next) {
					*ids = append(*ids, next)
				}
			}
		}
		got := make([][]string, writers)
		for client := range got {
			if c, ok := x.view.Tree.FindConsumer(idConsumer(client)); ok {
				got[client] = c.IDs(0).Strings()
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(held) {
			t.Errorf("%v: the clients hold the ids %v, want %v", x, got, held)
			return
		}
	}
}
