package providercmd

import (
	"context"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// maxTreeClaims is the number of claims above which a tree does not name holders.
const maxTreeClaims = 5000

// treeHolders returns the labels of jobs and timed claims in the subtree of below, or anywhere if
// below is empty. It returns nil if the caller may not read claims, or there are too many.
func treeHolders(ctx context.Context, s *remote.Session, providers []wire.Provider, below string) map[treeview.Inventory][]string {
	inUse := func(p wire.Provider) bool {
		for _, inventory := range p.Inventories {
			if inventory.Used > 0 {
				return true
			}
		}
		return false
	}
	if !slices.ContainsFunc(providers, inUse) {
		return nil
	}
	claims, more, err := s.ListConsumers(ctx, client.ConsumerFilter{Below: below}, maxTreeClaims)
	if err != nil || more {
		return nil
	}
	holders := map[treeview.Inventory][]string{}
	for _, c := range claims {
		if !remote.HasCommand(&c) && (c.Details == nil || c.Until == nil) {
			continue // lasting claims, such as servers, would crowd the tree
		}
		for _, a := range c.Allocations {
			for class := range a.Resources {
				key := treeview.Inventory{Provider: a.Provider, Class: class}
				holders[key] = append(holders[key], c.Label())
			}
		}
	}
	return holders
}
