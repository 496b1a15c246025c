package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/datadir"
)

// isolate cuts the links between the given nodes and all others. Without arguments, it restores all links.
func (g *scalingGroup) isolate(nodes ...*soloNode) {
	inside := func(addr string) bool {
		return slices.ContainsFunc(nodes, func(n *soloNode) bool { return n.addr() == addr })
	}
	g.network.SetPartitions(g.addresses(), func(from, to string) bool { return inside(from) != inside(to) })
}

// requireJoinTokens restarts the nodes so that they require join tokens.
func (g *scalingGroup) requireJoinTokens() {
	for _, n := range g.nodes {
		n.config.RequireJoinToken = true
	}
	g.shutDownFor(0)
}

// addNewcomer configures a node that asks n1 first, and makes n1 the leader.
func (g *scalingGroup) addNewcomer() *soloNode {
	n1, newcomer := g.nodes[0], g.add()
	eventually(g.t, "n1 leads", func(ctx context.Context) error { return n1.node.TransferLeadership(ctx, "n1") })
	g.write()
	if n1.config.RequireJoinToken {
		_, token, err := n1.node.MakeJoinToken(g.t.Context(), "", time.Hour)
		if err != nil {
			g.t.Fatal(err)
		}
		newcomer.config.JoinToken = token
	}
	return newcomer
}

// awaitOwnEntry waits until a new node has found the entry that adds it in its log.
func (g *scalingGroup) awaitOwnEntry(n *soloNode) {
	g.t.Helper()
	eventually(g.t, n.config.NodeID+" has the entry that adds it", func(context.Context) error {
		if id, err := datadir.ReadAny(n.config.DataDir); err != nil || id.ClusterID == "" || id.Joining {
			return fmt.Errorf("identity %+v, error %w", id, err)
		}
		return nil
	})
}

// undoJoin starts a fourth node, which receives the entry that adds it from a leader that cannot commit the entry.
// The other voters elect a successor. The old leader and the new node are still cut off when undoJoin returns.
func (g *scalingGroup) undoJoin() *soloNode {
	n1, n2, n4 := g.nodes[0], g.nodes[1], g.addNewcomer()
	n4.config.Join = []string{n1.addr()}
	g.isolate(n1, n4)
	n4.open()
	g.awaitOwnEntry(n4)
	eventually(g.t, "a successor leads", n2.node.Ready)
	if members, err := n2.node.Members(g.t.Context()); err != nil || len(members) != 3 {
		g.t.Fatalf("the successor has %d members and error %v, want 3", len(members), err)
	}
	return n4
}

// wantStaysRemoved checks that a node stops as removed, also at further starts, and does not become a member again.
func (g *scalingGroup) wantStaysRemoved(n *soloNode) {
	g.t.Helper()
	for start := range 3 {
		if n.node == nil {
			n.open()
		}
		time.Sleep(10 * time.Second)
		if err := n.node.Failure(); !errors.Is(err, cluster.ErrRemoved) {
			g.t.Fatalf("start %d: got the failure %v, want %v", start, err, cluster.ErrRemoved)
		}
		// The process exits here, without Close.
		if starts, err := datadir.ReadStarts(n.config.DataDir); err != nil || starts.Running {
			g.t.Errorf("start %d: got the record %+v and error %v, want no unexplained end", start, starts, err)
		}
		n.close()
		g.awaitRoles("n1 n2 n3")
	}
}

// compactLogs makes the founders drop the entries that they have so far.
func (g *scalingGroup) compactLogs() {
	for _, n := range g.nodes[:3] {
		n.close()
		n.config.TrailingLogs = 1
		n.open()
		eventually(g.t, n.config.NodeID+" is ready", n.node.Ready)
	}
	for range 3 {
		g.write()
	}
	for _, n := range g.nodes[:3] {
		eventually(g.t, n.config.NodeID+" is ready", n.node.Ready)
		if err := snapshot(n.node.Node()); err != nil {
			g.t.Fatal(err)
		}
	}
}

// meanwhile lists what may happen while a fourth node is cut off. Each function restores the links.
var meanwhile = map[string]func(g *scalingGroup, n4 *soloNode){
	"the node runs on": func(g *scalingGroup, _ *soloNode) { g.isolate() },
	"the node restarts": func(g *scalingGroup, n4 *soloNode) {
		n4.close()
		g.isolate()
		g.write()
		n4.open()
	},
	"the members change": func(g *scalingGroup, n4 *soloNode) {
		n4.close()
		g.isolate()
		n5 := g.add()
		n5.open()
		g.awaitRoles("n1 n2 n3 n5")
		g.remove(n5)
		n5.close()
		n4.open()
	},
	"the logs are compacted": func(g *scalingGroup, n4 *soloNode) {
		n4.close()
		g.isolate()
		g.compactLogs()
		n4.open()
	},
}

func TestUndoneJoinIsRepeated(t *testing.T) {
	for name, happen := range meanwhile {
		t.Run(name, func(t *testing.T) {
			runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
				n4 := g.undoJoin()
				happen(g, n4)
				g.awaitRoles("n1 n2 n3 n4")
				g.write()

				n4.close()
				g.remove(n4)
				g.wantStaysRemoved(n4)
			})
		})
	}
}

// The node's log ends with the entry that adds it, as after an undone join. But this entry was committed.
func TestRemovedNodeStaysOutAlthoughItMissedTheCommit(t *testing.T) {
	for name, happen := range meanwhile {
		t.Run(name, func(t *testing.T) {
			runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
				n1, n4 := g.nodes[0], g.addNewcomer()
				n4.config.Join = []string{n1.addr()}
				before := n1.node.Status().Commit
				const lag = 200 * time.Millisecond // delays the commit, but not the entry's way to n4
				g.network.SetLag(g.nodes[1].addr(), lag)
				g.network.SetLag(g.nodes[2].addr(), lag)
				n4.open()
				time.Sleep(lag * 9 / 10)
				g.isolate(n4)
				g.network.ResetStreams(n4.addr())
				g.network.SetLag(g.nodes[1].addr(), 0)
				g.network.SetLag(g.nodes[2].addr(), 0)
				g.awaitOwnEntry(n4)
				if got := n4.node.Status().Commit; got > before {
					g.t.Fatalf("n4 knows that index %d is committed, want at most %d", got, before)
				}
				g.member(n4)
				g.remove(n4)
				time.Sleep(10 * time.Second) // the leader stops sending to it
				happen(g, n4)
				g.wantStaysRemoved(n4)
			})
		})
	}
}

// A node that has received no entry cannot know that it was a member, so its join token must not admit it again.
func TestRemovalRevokesTheTokenOfAJoiningNode(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		g.requireJoinTokens()
		n4 := g.addNewcomer()
		g.network.SetLag(n4.addr(), 100*time.Millisecond)
		n4.open()
		for before := g.nodes[0].node.Status().Commit; g.nodes[0].node.Status().Commit < before+2; { // the token's use, and the addition
			time.Sleep(time.Millisecond)
		}
		n4.close()
		g.remove(n4)
		n4.open()
		time.Sleep(10 * time.Second)
		n4.close()
		g.awaitRoles("n1 n2 n3")
	})
}

// A node that is removed as soon as it has joined may not have recorded its join yet.
func TestNodeRemovedRightAfterItsJoinStaysOut(t *testing.T) {
	runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
		n4 := g.addNewcomer()
		n4.open()
		time.Sleep(50 * time.Millisecond) // less than the interval at which it looks for itself
		g.remove(n4)
		g.wantStaysRemoved(n4)
	})
}

// A leader that removes itself may lose its leadership before it learns of the commit.
func TestLeaderStopsAlthoughItMissedTheCommitOfItsRemoval(t *testing.T) {
	for name, happen := range map[string]func(*scalingGroup){
		"nothing": func(*scalingGroup) {},
		"a restart": func(g *scalingGroup) {
			g.nodes[0].close()
			g.nodes[0].open()
		},
		"the next leader is unknown to it": func(g *scalingGroup) {
			n4 := g.add()
			n4.config.Join = []string{g.nodes[1].addr()}
			g.isolate(g.nodes[0]) // also from the new node
			n4.open()
			eventually(g.t, "n4 leads", func(ctx context.Context) error { return g.nodes[1].node.TransferLeadership(ctx, "n4") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			runScalingGroup(t, 1, 3, 0, func(g *scalingGroup) {
				n1, n2 := g.nodes[0], g.nodes[1]
				eventually(g.t, "n1 leads", func(ctx context.Context) error { return n1.node.TransferLeadership(ctx, "n1") })
				g.write()
				g.network.SetLag(n1.addr(), 50*time.Millisecond)
				removal := make(chan error, 1)
				ctx, cancel := context.WithCancel(g.t.Context())
				go func() { removal <- n1.node.RemoveMember(ctx, "n1") }()
				for n2.node.Node().Stats().Voters != 2 {
					time.Sleep(time.Millisecond)
				}
				g.isolate(n1)
				g.network.ResetStreams(n1.addr())
				time.Sleep(10 * time.Second)
				cancel()
				if err, failure := <-removal, n1.node.Failure(); err == nil || failure != nil {
					g.t.Fatalf("n1 is cut off: got the error %v and the failure %v, want an error and no failure", err, failure)
				}
				happen(g)
				g.isolate()
				time.Sleep(10 * time.Second)
				if err := n1.node.Failure(); !errors.Is(err, cluster.ErrRemoved) {
					g.t.Errorf("got the failure %v, want %v", err, cluster.ErrRemoved)
				}
			})
		})
	}
}
