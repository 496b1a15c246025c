package placement

import (
	"context"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Node is the part of cluster.Node that this package needs. All methods may be
// called concurrently, and every error is a *cluster.Error.
type Node interface {
	// Propose executes a command on the cluster. A rejection is reported in the
	// result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// RequestID returns a new ID for a command.
	RequestID() (tree.UUID, error)
	// Read returns a view at the given consistency level.
	Read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error)
	// AuditRequest adds a request that is not in the log to the node's audit trail.
	AuditRequest(o cluster.Origin, what, outcome string)
	// ClusterID returns the ID of the node's cluster, or "" if it has none yet.
	ClusterID() string
	// Ready returns nil once the node knows a leader and has caught up.
	Ready(ctx context.Context) error
	// CutOff reports whether the node is cut off from its cluster.
	CutOff() bool
}
