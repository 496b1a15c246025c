package cluster_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/fsm"
)

func TestClusterReachesConfiguredLevel(t *testing.T) {
	for level := fsm.LevelGenerations; level <= fsm.Level; level++ {
		t.Run(fmt.Sprint(level), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n := start(t, 1, func(c *cluster.Config) { c.Level = level })[0]
				awaitLevel := func(which string) {
					await(t, "the "+which+" cluster has its level", func(context.Context) error {
						if got := n.LevelReached(); got != level {
							return fmt.Errorf("got the level %d, want %d", got, level)
						}
						return nil
					})
				}
				awaitLevel("new")
				n.propose(createRoot(t, "host"))
				view := backupRoundTrip(t, n.read(cluster.Linearizable, 0))
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}

				n.config.DataDir = filepath.Join(t.TempDir(), "restored")
				r := offline.Restoration{DataDir: n.config.DataDir, NodeID: n.config.NodeID, View: view, Raise: offline.RaiseBy(1)}
				if _, err := offline.Restore(r); err != nil {
					t.Fatal(err)
				}
				n.open()
				n.awaitReady()
				awaitLevel("restored")
			})
		})
	}
}
