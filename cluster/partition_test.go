package cluster_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm/tree"
)

// wantProvider checks whether a linearizable read finds a provider.
func (n *testNode) wantProvider(name string, want bool) {
	n.t.Helper()
	if _, got := n.read(cluster.Linearizable, 0).Tree.Find(tree.ByName(name)); got != want {
		n.t.Errorf("%s has the provider %q: %t, want %t", n.config.NodeID, name, got, want)
	}
}

// leadWithLongLease makes n the leader. If it is then cut off, it counts itself the leader for another minute, as it
// would during a pause.
func (n *testNode) leadWithLongLease() {
	n.t.Helper()
	n.config.Timing = cluster.Timing{Heartbeat: time.Minute, Election: time.Minute, Lease: time.Minute, Commit: 10 * time.Millisecond}
	n.reopen()
	n.awaitReady()
	handOver(n, n.config.NodeID)
}

// A leader that does not know of its successor serves no read, renewal or write. When it returns, its
// uncommitted entry is discarded.
func TestDeposedLeaderServesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		old, rest := nodes[0], nodes[1:]
		old.leadWithLongLease()
		createHosts(t, old, 1, 1)
		lease := vcpuQuestion(t, 1, 1)
		lease.Choice.Lease = 600
		old.choose(lease)

		isolate(t, nodes, old.addr)
		leaderOf(t, rest).propose(createRoot(t, "committed"))
		if got := old.Status().State; got != "leader" {
			t.Fatalf("the isolated node is a %s, want it to count itself the leader still", got)
		}
		briefly := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			t.Cleanup(cancel)
			return ctx
		}
		_, err := old.Read(briefly(), cluster.Linearizable, 0)
		expectError(t, "a read", err, cluster.CodeNoLeader)
		if index, err := old.HandlePeer(briefly(), peer.VerbReadIndex, nil); err == nil {
			t.Errorf("a follower's read got the index %x, want an error", index)
		}
		if got, err := old.Renew(briefly(), []cluster.Lease{{Consumer: lease.Choice.Consumers[0].Consumer}}); err == nil {
			t.Errorf("Renew() = %+v, want an error", got)
		}
		_, err = old.Propose(briefly(), createRoot(t, "uncommitted"))
		expectError(t, "a write", err, cluster.CodeOutcomeUnknown)

		isolate(t, nodes)
		for _, n := range nodes {
			n.wantProvider("committed", true)
			n.wantProvider("uncommitted", false)
		}
		sameDigests(t, nodes)
	})
}

// startWithDisks starts three nodes whose disks the test controls.
func startWithDisks(t *testing.T) (nodes []*testNode, disks map[string]*disk) {
	t.Helper()
	disks = map[string]*disk{}
	nodes = start(t, 3, func(c *cluster.Config) {
		d := &disk{}
		disks[c.NodeID] = d
		c.WrapLog = func(inner logstore.Inner) logstore.Inner { return brokenLog{inner, d} }
	})
	return nodes, disks
}

// A follower that has not stored an acknowledged write yet waits for it before it serves a read.
func TestLaggingFollowerReadsAcknowledgedWrite(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, disks := startWithDisks(t)
		leader := leaderOf(t, nodes)
		lagging := others(nodes, leader)[0]
		disks[lagging.config.NodeID].waits.Store(int64(100 * time.Millisecond))
		leader.propose(createRoot(t, "host"))
		lagging.wantProvider("host", true)
	})
}

// After all nodes restart, the new leader's commit index is too low until it has committed an entry of its own.
func TestNewLeaderReadsEarlierWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, disks := startWithDisks(t)
		nodes[0].propose(createRoot(t, "host"))
		stopAll(t, nodes)
		var readers sync.WaitGroup
		for _, n := range nodes {
			disks[n.config.NodeID].waits.Store(int64(100 * time.Millisecond))
			n.open()
			readers.Go(func() { n.wantProvider("host", true) })
		}
		readers.Wait()
	})
}

// The leader's disk alone is no majority, although both followers have received the entry.
func TestCommitWaitsForFollowerDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const flush = 100 * time.Millisecond
		nodes, disks := startWithDisks(t)
		leader := leaderOf(t, nodes)
		for _, n := range others(nodes, leader) {
			disks[n.config.NodeID].waits.Store(int64(flush))
		}
		sent := time.Now()
		leader.propose(createRoot(t, "host"))
		if got := time.Since(sent); got < flush {
			t.Errorf("the write was acknowledged after %v, want at least a follower's flush of %v", got, flush)
		}
	})
}

// A follower that was cut off has not raised its term, so it does not depose the leader when it returns.
func TestReturningFollowerCausesNoElection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := start(t, 3, nil)
		leader := leaderOf(t, nodes)
		want := leader.Status().Term
		isolate(t, nodes, others(nodes, leader)[0].addr)
		time.Sleep(5 * time.Second)
		isolate(t, nodes)
		if got := leaderOf(t, nodes).Status().Term; got != want {
			t.Errorf("got the term %d, want still %d", got, want)
		}
	})
}

// A follower that is flushing answers no heartbeat, so the leader must learn in another way that it still follows.
func TestSlowFollowersKeepTheirLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes, disks := startWithDisks(t)
		leader := leaderOf(t, nodes)
		want := leader.Status().Term
		for _, n := range others(nodes, leader) {
			disks[n.config.NodeID].waits.Store(int64(3 * cluster.DefaultTiming().Lease))
		}
		leader.propose(createRoot(t, "host"))
		if got := leader.Status().Term; got != want {
			t.Errorf("got the term %d, want still %d", got, want)
		}
	})
}
