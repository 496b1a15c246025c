package cluster_test

import (
	"context"
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
)

// The test is not parallel, because the memory limit is that of the process.
func TestLargeRemovalNeedsFreeMemory(t *testing.T) {
	simulateSerially(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		nodes[0].propose(createRoot(t, "site"))
		var hosts tree.Populate
		for i := range 14000 {
			hosts.Providers = append(hosts.Providers, tree.PopulateProvider{UUID: newID(t), Name: fmt.Sprint("host", i), Parent: tree.ByName("site")})
		}
		nodes[0].propose(command(t, hosts))
		removal := command(t, tree.Populate{Providers: []tree.PopulateProvider{{Name: "site"}}})

		limit := debug.SetMemoryLimit(1)
		defer debug.SetMemoryLimit(limit)
		for _, n := range nodes {
			if _, err := n.Propose(t.Context(), removal); errs.CodeIn(err) != errs.TooLarge {
				t.Errorf("on %s: got %v, want too_large", n.config.NodeID, err)
			}
		}
		nodes[0].propose(command(t, tree.RemoveProvider{Provider: tree.ByName("host0"), Subtree: true}))

		debug.SetMemoryLimit(limit)
		await(t, "the removal passes with more memory", func(ctx context.Context) error {
			_, err := nodes[0].Propose(ctx, removal)
			return err
		})
	})
}
