package raftfix

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/clustertest"
	"github.com/treenode/treenode/cluster/peer"
)

// fakeNetwork is a peer.Network that provides only the Raft stream layer.
type fakeNetwork struct {
	peer.Network
	raft tcpLayer
}

func (s fakeNetwork) Raft() raft.StreamLayer { return s.raft }

type tcpLayer struct {
	net.Listener
	dialed chan<- string // if not nil, receives the ID of each server dialed
}

func (l tcpLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	addr, server := peer.SplitStreamTarget(target)
	if l.dialed != nil {
		l.dialed <- server
	}
	return net.DialTimeout("tcp", addr, timeout)
}

// A heartbeat is delivered to Raft's main loop like any other message, not to the
// fast-path handler.
func TestHeartbeatFastPathDisabled(t *testing.T) {
	open := func() Transport {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p := NewTransport(fakeNetwork{raft: tcpLayer{Listener: l}}, 10*time.Second, hclog.NewNullLogger(), Hooks{})
		t.Cleanup(func() { _ = p.Close() })
		return p
	}
	follower, leader := open(), open()
	fastPath := make(chan raft.RPC, 1)
	follower.SetHeartbeatHandler(func(r raft.RPC) {
		fastPath <- r
		r.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	heartbeat := &raft.AppendEntriesRequest{Term: 1, RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr()),
	}}
	sent := make(chan error, 1)
	go func() {
		sent <- leader.AppendEntries("follower", follower.LocalAddr(), heartbeat, &raft.AppendEntriesResponse{})
	}()
	select {
	case r := <-follower.Consumer():
		r.Respond(&raft.AppendEntriesResponse{}, nil)
	case r := <-fastPath:
		t.Errorf("the handler got %+v", r.Command)
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

// A connection to one server is not reused for another at the same address, such as
// a node that lost its directory. Otherwise messages for the old server would reach
// the new one.
func TestConnectionsPooledPerServer(t *testing.T) {
	open := func(dialed chan<- string) Transport {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		p := NewTransport(fakeNetwork{raft: tcpLayer{l, dialed}}, 10*time.Second, hclog.NewNullLogger(), Hooks{})
		t.Cleanup(func() { _ = p.Close() })
		return p
	}
	dialed := make(chan string, 8)
	follower, leader := open(nil), open(dialed)
	go func() {
		for r := range follower.Consumer() {
			switch r.Command.(type) {
			case *raft.RequestVoteRequest:
				r.Respond(&raft.RequestVoteResponse{}, nil)
			case *raft.AppendEntriesRequest:
				r.Respond(&raft.AppendEntriesResponse{}, nil)
			case *raft.TimeoutNowRequest:
				r.Respond(&raft.TimeoutNowResponse{}, nil)
			case *raft.InstallSnapshotRequest:
				r.Respond(&raft.InstallSnapshotResponse{}, nil)
			}
		}
	}()
	hdr := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr())}
	at := follower.LocalAddr()
	for _, id := range []raft.ServerID{"n2@1", "n2@2"} {
		err := errors.Join(
			leader.AppendEntries(id, at, &raft.AppendEntriesRequest{RPCHeader: hdr}, &raft.AppendEntriesResponse{}),
			leader.RequestVote(id, at, &raft.RequestVoteRequest{RPCHeader: hdr}, &raft.RequestVoteResponse{}),
			leader.InstallSnapshot(id, at, &raft.InstallSnapshotRequest{RPCHeader: hdr}, &raft.InstallSnapshotResponse{}, strings.NewReader("")),
			leader.TimeoutNow(id, at, &raft.TimeoutNowRequest{RPCHeader: hdr}, &raft.TimeoutNowResponse{}),
		)
		if err != nil {
			t.Fatal(err)
		}
		if len(dialed) == 0 {
			t.Errorf("%s was sent to over a connection to another server", id)
		}
		for len(dialed) > 0 {
			if got := <-dialed; got != string(id) {
				t.Errorf("a connection to %q was opened for %s", got, id)
			}
		}
	}
}

// A follower gets entries as soon as it returns, however long it was down.
// Heartbeats, and calls of a deposed leader, are not retried.
func TestAppendEntriesRetriesUntilFollowerReturns(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	leads := make(chan bool) // one value per call of Sends
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	leader := NewTransport(fakeNetwork{raft: tcpLayer{Listener: l}}, 10*time.Second, hclog.NewNullLogger(), Hooks{
		Written: func(uint64, <-chan struct{}) error { return nil },
		Sends:   func(uint64, raft.ServerID, raft.ServerAddress) bool { return <-leads },
	})
	t.Cleanup(func() { _ = leader.Close() })
	hdr := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr())}
	send := func(entries ...*raft.Log) <-chan error {
		sent := make(chan error, 1)
		go func() {
			sent <- leader.AppendEntries("f", raft.ServerAddress(addr),
				&raft.AppendEntriesRequest{RPCHeader: hdr, Term: 1, Entries: entries}, &raft.AppendEntriesResponse{})
		}()
		return sent
	}
	if err := <-send(); err == nil {
		t.Error("a heartbeat that nobody answers succeeds")
	}
	sent := send(&raft.Log{Index: 1, Term: 1})
	leads <- true
	leads <- false
	if err := <-sent; err == nil {
		t.Error("entries that nobody takes are taken")
	}
	sent = send(&raft.Log{Index: 1, Term: 1})
	leads <- true
	back, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	follower := NewTransport(fakeNetwork{raft: tcpLayer{Listener: back}}, 10*time.Second, hclog.NewNullLogger(), Hooks{})
	t.Cleanup(func() { _ = follower.Close() })
	for {
		select {
		case leads <- true: // a retry was already under way when the follower returned
		case r := <-follower.Consumer():
			r.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
		case err := <-sent:
			if err != nil {
				t.Error(err)
			}
			return
		}
	}
}
