package raftfix

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/internal/simnet"
)

// A server whose directory may be an old copy must not acknowledge anything.
func TestUnclearedServerAcceptsNoStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cleared := simnet.New(1), make(chan struct{})
		own, other := network.ListenPeer("f:1"), network.ListenPeer("leader:1")
		own.SetClusterID("pair")
		own.SetServer("f")
		other.SetClusterID("pair")
		follower := NewTransport(own, time.Minute, hclog.NewNullLogger(), Hooks{Seated: cleared})
		leader := NewTransport(other, time.Minute, hclog.NewNullLogger(), Hooks{})
		defer func() {
			follower.Close()
			leader.Close()
			own.Close()
			other.Close()
		}()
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
