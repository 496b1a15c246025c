package raftfix

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestLimitMessageSize(t *testing.T) {
	for _, c := range []struct{ sizes, want int }{{0, 0}, {10, 64}, {maxMessageBytes / 4, 4}, {maxMessageBytes/4 + 1, 3}, {maxMessageBytes, 1}, {2 * maxMessageBytes, 1}} {
		args := raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 100}
		data := make([]byte, c.sizes)
		for i := range 64 {
			if c.sizes > 0 {
				args.Entries = append(args.Entries, &raft.Log{Index: 8 + uint64(i), Data: data})
			}
		}
		if err := fillMessage(&args, nil); err != nil {
			t.Fatal(err)
		}
		clampCommit(&args)
		if len(args.Entries) != c.want || args.LeaderCommitIndex != 7+uint64(c.want) {
			t.Errorf("entries of %d bytes: %d of them, commit %d; want %d", c.sizes, len(args.Entries), args.LeaderCommitIndex, c.want)
		}
	}
}

// A follower that returns must not make the leader hold many large entries at once.
func TestLeaderReadsOnlyWhatItSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries = 16
		c := newGroup(t, 3)
		leader := c.leader()
		behind := (leader + 1) % 3
		c.isolate(behind)
		for i := range entries {
			if err := c.servers[leader].Apply(slices.Repeat([]byte{byte(i)}, maxMessageBytes/2+1), 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		c.logs[leader].largeReads.Store(0)
		c.net.SetPartitions(nil, nil)
		time.Sleep(time.Minute)
		if got, want := c.machines[behind].Logs(), c.machines[leader].Logs(); !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("the follower has applied %d entries, want the leader's %d", len(got), len(want))
		}
		// Each message takes one entry. The leader also reads the one that does not fit, and repeats some messages.
		if got, want := c.logs[leader].largeReads.Load(), int64(3*entries); got > want {
			t.Errorf("the leader has read %d entries for messages, want at most %d", got, want)
		}
	})
}

// No entry precedes the first, so only reading that one tells Raft that a follower needs a snapshot.
func TestEmptyFollowerGetsSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 1)
		c.write(t)
		must(t, c.servers[0].Snapshot().Error())
		port := listen(c.net, "f")
		port.SetClusterID("group")
		follower := openTransport(t, port, Hooks{})
		defer c.kill[0]()
		must(t, c.servers[0].AddNonvoter("f", "f:1", 0, 0).Error())
		for range 100 {
			rpc := <-follower.Consumer()
			if _, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
				return
			}
			rpc.Respond(&raft.AppendEntriesResponse{NoRetryBackoff: true}, nil)
		}
		t.Error("got only entries and heartbeats, want a snapshot")
	})
}
