package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// startEarlier starts three nodes that act like a version of the given level. Their logs get entries of that
// version, among them the provider "early", and they write no snapshot.
func startEarlier(t *testing.T, level int, configure func(*cluster.Config)) []*testNode {
	t.Helper()
	nodes := newNodes(t, 3, func(c *cluster.Config) {
		cluster.SetEarlierLevel(c, level)
		c.Version, c.CheckpointInterval = "old", -1
		if configure != nil {
			configure(c)
		}
	})
	for _, n := range nodes {
		n.open()
		if level < fsm.LevelGenerations {
			n.Reach(level)
		}
	}
	awaitLevel(t, nodes, level)
	leader := writeAsEarlier(t, nodes, "early")
	if level >= fsm.LevelMarks {
		checkpoint(t, leader)
	}
	return nodes
}

// writeAsEarlier creates a provider at whichever of the nodes leads, and returns that node.
func writeAsEarlier(t *testing.T, nodes []*testNode, name string) (leader *testNode) {
	t.Helper()
	encoded, err := createRoot(t, name).Encode()
	if err != nil {
		t.Fatal(err)
	}
	await(t, "an old node has written "+name, func(context.Context) (err error) {
		for _, leader = range nodes {
			if _, err = leader.WriteEntry(func(at tree.Time) []byte { return fsm.EncodeBatch(at, [][]byte{encoded}) }); err == nil {
				return nil
			}
		}
		return err
	})
	return leader
}

// openUpgraded starts stopped nodes as this version.
func openUpgraded(nodes ...*testNode) {
	for _, n := range nodes {
		cluster.SetEarlierLevel(&n.config, 0)
		n.config.Version, n.config.Level = "test", 0
		n.open()
	}
}

// wantServing checks that the nodes accept changes, and have the same state with the given providers.
func wantServing(t *testing.T, nodes []*testNode, providers ...string) {
	t.Helper()
	for _, n := range nodes {
		n.awaitReady()
		n.propose(createRoot(t, newID(t).String()))
		for _, name := range providers {
			if _, ok := n.read(cluster.Linearizable, 0).Tree.Find(tree.ByName(name)); !ok {
				t.Errorf("%s lacks the provider %q", n.config.NodeID, name)
			}
		}
	}
	sameDigests(t, nodes)
}

func TestLogOfEveryLevelIsRaised(t *testing.T) {
	for level := fsm.LevelFirst; level < fsm.LevelOldest; level++ {
		t.Run(fmt.Sprintf("level %d", level), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startEarlier(t, level, nil)
				stopAll(t, nodes)
				openUpgraded(nodes...)
				wantServing(t, nodes, "early")
				awaitLevel(t, nodes, fsm.Level)
			})
		})
		t.Run(fmt.Sprintf("level %d, with a dead member", level), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startEarlier(t, level, nil)
				stopAll(t, nodes)
				isolate(t, nodes, nodes[2].addr)
				openUpgraded(nodes[:2]...)
				wantServing(t, nodes[:2], "early")
				awaitLevel(t, nodes[:2], fsm.LevelOldest) // the dead member may be of the previous release
				isolate(t, nodes)
				openUpgraded(nodes[2])
				wantServing(t, nodes, "early")
				awaitLevel(t, nodes, fsm.Level)
			})
		})
	}
}

// awaitAdvice waits until a node is not ready because of old members, and says what to do.
func awaitAdvice(t *testing.T, n *testNode, cause string) {
	t.Helper()
	await(t, n.config.NodeID+" gives the advice", func(ctx context.Context) error {
		err := n.Ready(ctx)
		if errs.CodeIn(err) != errs.NotReady || !strings.Contains(err.Error(), errs.UpgradeAdvice) || !strings.Contains(err.Error(), cause) {
			return errors.Join(fmt.Errorf("want an error with the advice and %q", cause), err)
		}
		return nil
	})
}

// Nodes that are upgraded one by one leave the log alone, and the last old node goes on leading.
func TestBlockedLeaderHandsOver(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const level = fsm.LevelOldest - 1
		nodes := startEarlier(t, level, nil)
		old, upgraded := nodes[:1], nodes[1:]
		stopAll(t, upgraded)
		openUpgraded(upgraded...)
		for i, n := range upgraded {
			term := writeAsEarlier(t, old, fmt.Sprint("before ", i)).Status().Term
			handOver(old[0], n.config.NodeID)
			if got := writeAsEarlier(t, old, fmt.Sprint("after ", i)).Status().Term; got != term+2 {
				t.Errorf("the old node leads in term %d, want %d: one term for each transfer", got, term+2)
			}
			awaitAdvice(t, n, "the leader, n1@")
			_, err := n.Propose(t.Context(), createRoot(t, "rejected"))
			expectError(t, "a change at a new node", err, cluster.CodeNoLeader, errs.UpgradeAdvice)
			await(t, n.config.NodeID+" has the advice in its status", func(context.Context) error {
				if got := n.Status().Unready; !strings.Contains(got, errs.UpgradeAdvice) {
					return fmt.Errorf("got the reason %q", got)
				}
				return nil
			})
		}
		awaitLevel(t, nodes, level)
		stopAll(t, old)
		openUpgraded(old...)
		wantServing(t, nodes, "early", "after 0", "after 1")
	})
}

// A member without a vote cannot take over, so the leader names it until it is stopped. The leader's first entry
// after the outage leaves the level alone, even if that level has no entry for the end of an outage.
func TestBlockedLeaderNamesTheOldMember(t *testing.T) {
	for _, level := range []int{fsm.LevelLab - 1, fsm.LevelOldest - 1} {
		t.Run(fmt.Sprintf("level %d", level), func(t *testing.T) { testBlockedLeaderNamesTheOldMember(t, level) })
	}
}

func testBlockedLeaderNamesTheOldMember(t *testing.T, level int) {
	simulate(t, func(t *testing.T) {
		nodes := startEarlier(t, level, func(c *cluster.Config) { c.NonVoter = c.NodeID == "n3" })
		// A founder has a vote until the leader demotes it, and could win the next election.
		await(t, "all nodes know that n3 has no vote", func(context.Context) error {
			for _, n := range nodes {
				if got := n.Stats().NonVoters; got != 1 {
					return fmt.Errorf("%s counts %d non-voters", n.config.NodeID, got)
				}
			}
			return nil
		})
		voters := nodes[:2]
		stopAll(t, voters)
		openUpgraded(voters...)
		leader := -1
		await(t, "a new node has won the election", func(context.Context) error {
			if leader = slices.IndexFunc(voters, func(n *testNode) bool { return n.Status().State == "leader" }); leader < 0 {
				return errors.New("no leader")
			}
			return nil
		})
		time.Sleep(time.Minute)
		awaitAdvice(t, voters[leader], nodes[2].Status().RaftID+" (version old)")
		awaitLevel(t, nodes, level)
		stopAll(t, nodes[2:])
		wantServing(t, voters, "early")
	})
}
