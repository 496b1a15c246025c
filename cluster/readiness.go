package cluster

import (
	"context"

	"github.com/treenode/treenode/cluster/internal/readiness"
)

// CutOff reports whether the node has been removed from its cluster, or has reached no leader for
// longer than an ordinary election takes. Its clients should then use another node.
func (n *Node) CutOff() bool {
	// A removed node may be told to stop before its log has the removal.
	return n.readiness.CutOff() || n.membership.LeftOut() || n.replica.Usable() != nil
}

// trialRead is a linearizable read that appears in no metric or trace.
func (n *Node) trialRead(ctx context.Context) error {
	index, err := n.quorum.Index(ctx)
	if err == nil {
		_, err = n.servingView(ctx, index)
	}
	return err
}

func (n *Node) ownProgress() readiness.Progress {
	return readiness.Progress{Last: n.replica.LastIndex(), Applied: n.replica.View().Index, SnapshotBytes: n.replica.SnapshotBytesWritten()}
}

// leaderProgress implements readiness.Monitor.Leader.
func (n *Node) leaderProgress() readiness.Progress {
	addr, self, known := n.replica.Leader()
	if self || !known {
		return readiness.Progress{}
	}
	h, err := n.roster.Greet(context.Background(), addr)
	if err != nil || h.RaftID != string(n.replica.LeaderID()) {
		return readiness.Progress{}
	}
	return readiness.Progress{Last: h.Last, Applied: h.Applied}
}
