package cluster_test

import (
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
)

// A server that is to join must not found a second cluster, even without join addresses.
func TestJoiningServerDoesNotBootstrap(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := start(t, 1, nil)[0]
		stopAll(t, []*testNode{n})
		if _, err := datadir.Reset(n.config.DataDir, n.config.NodeID); err != nil {
			t.Fatal(err)
		}
		n.open()
		time.Sleep(5 * time.Second)
		if s := n.Status(); s.ClusterID != "" || s.LeaderID != "" {
			t.Errorf("got the cluster %q and the leader %q, want neither", s.ClusterID, s.LeaderID)
		}
	})
}

// The original of a directory that was copied before it had a cluster may have voted since.
func TestUnusedCopyIsAnotherServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := newNodes(t, 3, nil)[0]
		n.open()
		original := n.Status().RaftID
		n.reopen()
		if got := n.Status().RaftID; got != original {
			t.Fatalf("after a restart: got the server %s, want %s", got, original)
		}
		stopAll(t, []*testNode{n})
		cluster.RevealCopy(n.config.DataDir)
		n.open()
		if got := n.Status().RaftID; got == original {
			t.Errorf("the copy is the server %s, want another ID", got)
		}
	})
}

// The files of a directory that was rolled back pass every check, so only the marker keeps it from serving.
func TestRolledBackOnlyCopyStaysDown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		node := startSupervised(t, 1, nil)[0]
		node.stop()
		dir := node.config.DataDir
		if err := datadir.LeaveMark(dir, &datadir.CorruptionError{Path: dir, Reason: "it is an older copy", Forgotten: true}); err != nil {
			t.Fatal(err)
		}
		node.open()
		time.Sleep(5 * time.Second)
		_, err := node.Read(t.Context(), cluster.Stale, 0)
		expectError(t, "a read", err, cluster.CodeNotReady, "older copy")
	})
}

// Only a damaged node's own cluster can confirm that its data is not needed.
func TestForeignClusterAllowsNoQuarantine(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := bootstrapSeparately(t, 2, map[int]string{0: "east", 1: "west"})
		damaged, foreign := nodes[0], nodes[1]
		foreign.open()
		foreign.awaitReady()
		remove(damaged, "raft-wal")
		damaged.config.Join = []string{foreign.addr}
		damaged.open()
		damaged.awaitTrouble("not a member of this cluster")
		if got := damaged.quarantinedDirs(); len(got) > 0 {
			t.Errorf("got the quarantined directories %q, want none", got)
		}
	})
}
