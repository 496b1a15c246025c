package raftfix

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// pausingLog holds every reader of one index that is not Raft's main loop, as a scheduler might.
type pausingLog struct {
	raft.LogStore
	index  atomic.Uint64
	resume chan struct{}
	// largeReads counts the reads of large entries, except as the predecessor of a message.
	largeReads atomic.Int64
}

func (p *pausingLog) GetLog(index uint64, l *raft.Log) error {
	if index == p.index.Load() && caller(raftLoop) == "" {
		<-p.resume
	}
	err := p.LogStore.GetLog(index, l)
	if len(l.Data) > maxMessageBytes/2 && caller("github.com/hashicorp/raft.(*Raft).setPreviousLog") == "" {
		p.largeReads.Add(1)
	}
	return err
}

// Raft builds a message from several reads of the log, and does not check that it still leads. A deposed leader
// could thus attach its successor's entry to one of its own that was never committed.
func TestDeposedLeaderSendsNoMixedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 5)
		c.write(t)
		old := c.leader()
		behind := (old + 1) % 5
		oldAddr, behindAddr := groupAddresses[old], groupAddresses[behind]
		minority := func(addr string) bool { return addr == oldAddr || addr == behindAddr }

		c.net.SetPartitions(groupAddresses, func(from, to string) bool { return minority(from) != minority(to) })
		c.servers[old].Apply([]byte("never committed"), 0)
		time.Sleep(time.Millisecond)
		c.logs[old].index.Store(c.servers[old].LastIndex() + 1) // after the previous entry has been read
		c.servers[old].Apply([]byte("replaced"), 0)
		time.Sleep(3 * time.Second)
		c.write(t) // at the successor

		// The old leader hears its successor. The follower still hears only the old leader.
		c.net.SetPartitions(groupAddresses, func(from, to string) bool {
			return (from == behindAddr || to == behindAddr) && minority(from) != minority(to)
		})
		time.Sleep(time.Second)
		close(c.logs[old].resume)
		time.Sleep(time.Second)

		// A further leader begins to match logs at its last entry, and so does not see the older difference.
		if err := c.servers[c.leader()].LeadershipTransferToServer(raft.ServerID(oldAddr[:1]), raft.ServerAddress(oldAddr)).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(6 * time.Second) // until the successor's messages have timed out
		c.net.ResetStreams(behindAddr)
		c.net.SetPartitions(nil, nil)
		time.Sleep(10 * time.Second)
		c.write(t)
		time.Sleep(time.Second)
		if got, want := c.machines[behind].Logs(), c.machines[old].Logs(); !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("the follower has applied %q, want %q", got, want)
		}
	})
}

func TestNothingIsSentInAnEndedTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newGroup(t, 3)
		c.write(t)
		leader, transport := c.servers[c.leader()], c.transports[c.leader()]
		to := leader.GetConfiguration().Configuration().Servers[(c.leader()+1)%3]
		ended := leader.CurrentTerm() - 1
		entries := &raft.AppendEntriesRequest{RPCHeader: header(), Term: ended, PrevLogEntry: 1}
		pipeline, err := transport.AppendEntriesPipeline(to.ID, to.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer pipeline.Close()

		got := map[string]error{}
		got["entries"] = transport.AppendEntries(to.ID, to.Address, entries, new(raft.AppendEntriesResponse))
		_, got["pipelined entries"] = pipeline.AppendEntries(entries, new(raft.AppendEntriesResponse))
		got["a snapshot"] = transport.InstallSnapshot(to.ID, "nowhere:1", &raft.InstallSnapshotRequest{Term: ended}, new(raft.InstallSnapshotResponse), strings.NewReader(""))
		_, got["the rest of a snapshot"] = snapshotReader{strings.NewReader("x"), transport, ended}.Read(make([]byte, 1))
		for message, err := range got {
			if !errors.Is(err, errDeposed) {
				t.Errorf("sending %s: got %v, want %v", message, err, errDeposed)
			}
		}

		var f Followers
		transport.hooks.Sends = func(uint64, raft.ServerID, raft.ServerAddress) bool { return true }
		transport.sendCommitNotices(&f, to, entries, 1)
		if _, responded := f.Of(ended, to.ID); responded {
			t.Error("got a response to a commit notice, want no notice")
		}
	})
}
