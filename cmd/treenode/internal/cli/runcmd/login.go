package runcmd

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/sleep"
)

const (
	// clusterPollInterval is how often a job looks whether the agent has named its cluster.
	clusterPollInterval = 200 * time.Millisecond
	maxClusterWait      = time.Minute
)

// withMachineLogin returns a context in which the login to this machine's cluster is preferred. At boot, a
// user of several clusters waits up to maxClusterWait for the agent, which names the cluster as it starts.
func withMachineLogin(ctx context.Context, o *claimFlags, waitGiven bool) (context.Context, error) {
	if o.anywhere {
		return ctx, nil
	}
	dir, limit := devicelock.Dir(o.dir), maxClusterWait
	if waitGiven {
		limit = min(limit, o.wait)
	}
	for start := time.Now(); ; {
		c, err := dir.Cluster()
		if err == nil {
			return remote.WithMachineCluster(ctx, c), nil
		}
		all, _ := login.LoadAll() // Connect reports an error
		switch {
		case len(all) < 2:
			return ctx, nil
		case !errors.Is(err, fs.ErrNotExist):
			return ctx, err
		case !setup.AgentInstalled() || time.Since(start) >= limit:
			return ctx, nil
		}
		if !sleep.For(ctx, clusterPollInterval) {
			return ctx, context.Cause(ctx)
		}
	}
}
