package raftfix

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/simnet"
)

// startReceivingFollower starts a follower with a receiver. Its leader has the library's own transport.
func startReceivingFollower(t *testing.T) *testFollower {
	t.Helper()
	f, storage, config := newFollower(t)
	network, stopped := simnet.New(1), make(chan struct{})
	own, other := network.ListenPeer("f:1"), network.ListenPeer("leader:1")
	own.SetClusterID("pair")
	own.SetServer("f")
	other.SetClusterID("pair")
	leader := raft.NewNetworkTransportWithLogger(other.Raft(), 1, time.Minute, config.Logger)
	f.addr, f.leader = peer.StreamTarget("f", "f:1"), leader
	var err error
	if f.raft, err = Start(config, &f.machine, storage, NewTransport(own, time.Minute, config.Logger, Hooks{Stopped: stopped})); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		close(stopped)
		_ = f.raft.Shutdown().Error()
		leader.Close()
		own.Close()
		other.Close()
	})
	return f
}

// A snapshot that the log covers changes neither the members nor the state.
func TestSnapshotWithinLogIsAcknowledged(t *testing.T) {
	f := startReceivingFollower(t)
	if !f.send(1, 0, 1, 4, 1) {
		t.Fatal("refused")
	}
	f.grow(5)
	if err := f.install(3, 1); err != nil {
		t.Fatal(err)
	}
	f.wantMembers(3)
	if !f.send(1, 1, 4, 6, 6) {
		t.Fatal("refused")
	}
	f.wantApplied(1, 2, 3, 4, 6)
}

// The leader continues after its own snapshot, with entries that the follower has only in a newer one.
func TestEntriesWithinSnapshotAreAcknowledged(t *testing.T) {
	f := startReceivingFollower(t)
	for _, index := range []uint64{8, 3} {
		if err := f.install(index, 1); err != nil {
			t.Fatalf("installing the snapshot of index %d: got %v, want nil", index, err)
		}
	}
	if !f.send(1, 1, 4, 5, 5) || !f.send(1, 1, 6, 10, 10) {
		t.Fatal("refused")
	}
	f.wantLog(9, 10)
	f.wantApplied(9, 10)
}

// The leader misses two acknowledgements, and replaces the first of those entries with its only snapshot.
// The second is a configuration.
func TestFollowerAheadOfSnapshotCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		c.write(t)
		first, ahead := c.leader(), (c.leader()+1)%3
		leader, follower := c.servers[first], c.servers[ahead]
		c.net.SetPartitions(groupAddresses, func(from, _ string) bool { return from == groupAddresses[ahead] })
		if err := leader.Apply([]byte("in the snapshot"), 0).Error(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the follower must get the entry before the snapshot replaces it
		if err := leader.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		if err := leader.AddNonvoter("d", "d:1", 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got, want := follower.LastIndex(), leader.LastIndex(); got != want {
			t.Fatalf("the follower's log ends at %d, want %d", got, want)
		}
		c.net.ResetStreams(groupAddresses[ahead])
		c.net.SetPartitions(nil, nil)
		c.write(t)
		time.Sleep(10 * time.Second)
		if got, want := c.machines[ahead].Logs(), c.machines[first].Logs(); !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("the follower has applied %q, want %q", got, want)
		}
		if got := follower.GetConfiguration().Configuration().Servers; len(got) != 4 {
			t.Errorf("the follower's members are %v, want 4", got)
		}
	})
}

// A snapshot of a later term proves nothing about the log of an earlier leader.
func TestEntriesOfEarlierLeaderAreNotSkipped(t *testing.T) {
	f := startReceivingFollower(t)
	if err := f.install(5, 10); err != nil { // as from a deposed leader of term 9
		t.Fatal(err)
	}
	if f.send(9, 9, 4, 6, 0) {
		t.Error("the entries of term 9 are accepted after a snapshot of term 10, want a rejection")
	}
}
