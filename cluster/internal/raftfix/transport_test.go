package raftfix

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/testing/simnet"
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
		p := NewTransport(fakeNetwork{raft: tcpLayer{Listener: l}}, time.Minute, hclog.NewNullLogger(), Hooks{})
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
		p := NewTransport(fakeNetwork{raft: tcpLayer{l, dialed}}, time.Minute, hclog.NewNullLogger(), Hooks{})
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
	synctest.Test(t, func(t *testing.T) {
		const addr = "f:1"
		network := simnet.New(1)
		leads := make(chan bool) // one value per call of Sends
		leader := openTransport(t, listen(network, "leader"), Hooks{
			Written: func(uint64, <-chan struct{}) error { return nil },
			Sends:   func(uint64, raft.ServerID, raft.ServerAddress) bool { return <-leads },
		})
		hdr := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr())}
		send := func(entries ...*raft.Log) <-chan error {
			sent := make(chan error, 1)
			go func() {
				sent <- leader.AppendEntries("f", addr,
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
		follower := openTransport(t, listen(network, "f"), Hooks{})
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
	})
}

// Raft counts the leader's copy of an entry, although that may still be waiting for the disk.
func TestAcknowledgementWaitsForItsLastEntry(t *testing.T) {
	for name, send := range sendMethods {
		for _, written := range []error{nil, syscall.EIO} {
			runVirtual(t, fmt.Sprint(name, " ", written), func(t *testing.T) {
				const flush = time.Second
				p := newPair(t, Hooks{Written: func(index uint64, _ <-chan struct{}) error {
					if index != 5 {
						t.Errorf("got a wait for entry %d, want one for entry 5", index)
					}
					time.Sleep(flush)
					return written
				}})
				start := time.Now()
				result := inBackground(func() error { return send(p, entriesRequest()) })
				rpc := <-p.follower.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Term: 2, Success: true}, nil)
				if err := <-result; (err == nil) != (written == nil) {
					t.Errorf("got %v, want an error only if the write fails", err)
				}
				if took := time.Since(start); took < flush {
					t.Errorf("Raft saw the response after %v, want a wait of %v", took, flush)
				}
			})
		}
	}
}

// A leader resigns if it cannot send entries, so that another can be elected.
func TestFailedSendIsReportedForItsTerm(t *testing.T) {
	for name, send := range sendMethods {
		runVirtual(t, name, func(t *testing.T) {
			p := newPair(t, Hooks{Sends: func(uint64, raft.ServerID, raft.ServerAddress) bool { return false }})
			if err := send(p, entriesRequest()); err == nil {
				t.Error("got no error without a response, want one")
			}
			for term := range uint64(4) {
				if got, want := p.leader.SendFailed(term, "f"), term == 2; got != want {
					t.Errorf("SendFailed(%d) = %t, want %t", term, got, want)
				}
			}
		})
	}
}

// If all members have moved, no leader can update their addresses before an election.
func TestVoteRequestReachesMovedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, Hooks{AddressOf: func(raft.ServerID, raft.ServerAddress) raft.ServerAddress { return "f:1" }})
		result := inBackground(func() error {
			return p.leader.RequestVote("f", "old:1", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse))
		})
		select {
		case err := <-result:
			t.Errorf("got %v, want the request delivered", err)
		case <-p.follower.Consumer():
		}
	})
}

// Raft accepts no commands while it waits.
func TestTimeoutNowGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, Hooks{HandOver: time.Second})
		if err := p.leader.TimeoutNow("f", "f:1", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse)); !errors.Is(err, errTimeoutNowExpired) {
			t.Errorf("TimeoutNow() = %v, want %v", err, errTimeoutNowExpired)
		}
	})
}

// The leader chooses its successor, and the voters to replace, by their responses.
func TestResponsesAreObserved(t *testing.T) {
	for method, send := range sendMethods {
		for name, request := range map[string]*raft.AppendEntriesRequest{"entries": entriesRequest(), "heartbeat": {Term: 2}} {
			runVirtual(t, method+" "+name, func(t *testing.T) {
				got := 0
				p := newPair(t, Hooks{
					Answered: func(raft.ServerID, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) { got++ },
					Sends:    func(uint64, raft.ServerID, raft.ServerAddress) bool { return false },
				})
				for _, failure := range []error{syscall.EIO, nil} {
					result := inBackground(func() error { return send(p, request) })
					rpc := <-p.follower.Consumer()
					rpc.Respond(new(raft.AppendEntriesResponse), failure)
					<-result
				}
				if got != 1 {
					t.Errorf("got %d calls of Hooks.Answered for a failure and a response, want 1", got)
				}
			})
		}
	}
}
