package raftfix

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/testing/simnet"
)

// A server whose directory may be an old copy must not acknowledge anything.
func TestUnclearedServerAcceptsNoStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cleared := simnet.New(1), make(chan struct{})
		follower := openTransport(t, listen(network, "f"), Hooks{Cleared: cleared})
		leader := openTransport(t, listen(network, "leader"), Hooks{})
		go func() {
			_ = leader.RequestVote("f", "f:1", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		}()
		select {
		case rpc := <-follower.Consumer():
			t.Fatalf("got %T before the clearance, want no request", rpc.Command)
		case <-time.After(time.Second):
		}
		close(cleared)
		<-follower.Consumer()
	})
}

func TestUnclearedServerWinsNoPreVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cleared := make(chan struct{})
		p := newPair(t, Hooks{Cleared: cleared})
		go func() {
			rpc := <-p.follower.Consumer()
			rpc.Respond(&raft.RequestPreVoteResponse{Term: 2, Granted: true}, nil)
		}()
		var resp raft.RequestPreVoteResponse
		must(t, p.leader.RequestPreVote("f", "f:1", &raft.RequestPreVoteRequest{Term: 2}, &resp))
		if resp.Granted {
			t.Fatal("got a pre-vote before the clearance, want none")
		}
		close(cleared)
		must(t, p.leader.RequestPreVote("f", "f:1", &raft.RequestPreVoteRequest{Term: 2}, &resp))
		if !resp.Granted {
			t.Error("got no pre-vote after the clearance, want one")
		}
	})
}
