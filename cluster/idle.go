package cluster

import (
	"context"

	"github.com/treenode/treenode/cluster/internal/idle"
	"github.com/treenode/treenode/fsm/tree"
)

// keepIdleLimits enforces the users' idle limits during a term.
func (n *Node) keepIdleLimits(ctx context.Context) {
	idle.Run(ctx, idle.Config{
		State:   func() *tree.State { return n.replica.View().Tree },
		Watched: n.live.Watched, HasJob: n.live.HasJob, Helps: n.live.Helps, Demand: n.live.Demand, SetSpared: n.live.SetSpared,
		Write: n.appendLocal, Log: n.log, Observe: n.config.observe,
	})
}
