package raftnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// raftDial is Dial with a plain address.
func (n *Net) raftDial(addr string, timeout time.Duration) (net.Conn, error) {
	return n.Raft().Dial(raft.ServerAddress(addr), timeout)
}

func newTransport(t *testing.T, n *Net) *raft.NetworkTransport {
	t.Helper()
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: n.Raft(), MaxPool: 3, Timeout: testTimeout, Logger: hclog.NewNullLogger(),
	})
	t.Cleanup(func() { transport.Close() })
	return transport
}

// TestRaftTransport runs Raft's own transport over the port.
func TestRaftTransport(t *testing.T) {
	eachTransport(t, func(t *testing.T, secure func(*Config)) {
		noLeaks(t)
		a, b := listen(t, "c", secure), listen(t, "c", secure)
		from, to := newTransport(t, a), newTransport(t, b)
		if got := to.LocalAddr(); string(got) != b.Addr() {
			t.Errorf("local address is %s", got)
		}
		snapshot := bytes.Repeat([]byte("snapshot"), 200_000)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for rpc := range to.Consumer() {
				switch c := rpc.Command.(type) {
				case *raft.AppendEntriesRequest:
					last := uint64(0)
					if len(c.Entries) > 0 {
						last = c.Entries[len(c.Entries)-1].Index
					}
					rpc.Respond(&raft.AppendEntriesResponse{Term: c.Term, LastLog: last, Success: true}, nil)
				case *raft.InstallSnapshotRequest:
					got, err := io.ReadAll(rpc.Reader)
					rpc.Respond(&raft.InstallSnapshotResponse{Term: c.Term, Success: bytes.Equal(got, snapshot)}, err)
					return // the test's last RPC
				default:
					rpc.Respond(nil, errors.New("unexpected"))
				}
			}
		}()
		target := raft.ServerAddress(b.Addr())
		for i := range uint64(20) {
			request := &raft.AppendEntriesRequest{Term: 7, Entries: []*raft.Log{{Index: i, Term: 7, Data: bytes.Repeat([]byte("x"), 10_000)}}}
			var response raft.AppendEntriesResponse
			if err := from.AppendEntries("b", target, request, &response); err != nil {
				t.Fatal(err)
			}
			if !response.Success || response.LastLog != i || response.Term != 7 {
				t.Fatalf("AppendEntries() = %+v; want success at term 7 with LastLog %d", response, i)
			}
		}
		pipeline, err := from.AppendEntriesPipeline("b", target)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for i := range uint64(50) {
				if _, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: i}}}, &raft.AppendEntriesResponse{}); err != nil {
					t.Error(err)
				}
			}
		}()
		for i := range uint64(50) {
			f := <-pipeline.Consumer()
			if err := f.Error(); err != nil || f.Response().LastLog != i {
				t.Fatalf("pipelined response = %+v, %v; want LastLog %d", f.Response(), err, i)
			}
		}
		if err := pipeline.Close(); err != nil {
			t.Error(err)
		}
		var response raft.InstallSnapshotResponse
		request := &raft.InstallSnapshotRequest{Size: int64(len(snapshot))}
		if err := from.InstallSnapshot("b", target, request, &response, bytes.NewReader(snapshot)); err != nil || !response.Success {
			t.Fatalf("InstallSnapshot() = %+v, %v; want success", response, err)
		}
		recv(t, done)
		if s := a.Stats(); s.Dialed < 2 || s.CallsMade != 0 {
			t.Errorf("Stats() = %+v; want at least 2 dials and no calls", s)
		}
		if err := errors.Join(a.Close(), b.Close()); err != nil {
			t.Error(err)
		}
	})
}

func mustDial(t *testing.T, from, to *Net) (client, server net.Conn) {
	t.Helper()
	client, err := from.raftDial(to.Addr(), testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	server, err = to.Raft().Accept()
	if err != nil {
		t.Fatal(err)
	}
	return client, server
}

func wantEnded(t *testing.T, conns ...net.Conn) {
	t.Helper()
	for _, c := range conns {
		// Setting a deadline fails on a connection that this side has closed.
		if err := c.SetReadDeadline(time.Now().Add(testTimeout)); err != nil && !errors.Is(err, net.ErrClosed) {
			t.Errorf("SetReadDeadline() = %v; want no error, or %v", err, net.ErrClosed)
		}
		_, err := c.Read(make([]byte, 1))
		var timeout net.Error
		if err == nil || errors.As(err, &timeout) && timeout.Timeout() {
			t.Errorf("the stream is open: %v", err)
		}
	}
}

func TestStream(t *testing.T) {
	simulateEachTransport(t, func(t *testing.T, secure func(*Config)) {
		a, b := listenSimulated(t, secure), listenSimulated(t, secure)
		client := newRaftConn(a.handshakeWith(t, b, kindRaft))
		server, err := b.Raft().Accept()
		if err != nil {
			t.Fatal(err)
		}
		exchange := func() {
			for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
				go ends[0].Write([]byte("hello"))
				got := make([]byte, 5)
				if _, err := io.ReadFull(ends[1], got); err != nil || string(got) != "hello" {
					t.Fatalf("read %q, %v; want \"hello\"", got, err)
				}
			}
		}
		exchange()
		// No handshake deadline may remain after the handshake timeout has passed.
		if err := client.SetReadDeadline(time.Now().Add(2 * b.limits.HandshakeTimeout)); err != nil {
			t.Fatal(err)
		}
		var timeout net.Error
		if _, err := client.Read(make([]byte, 1)); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("Read() past its deadline = %v; want a timeout", err)
		}
		if err := client.SetReadDeadline(time.Time{}); err != nil {
			t.Fatal(err)
		}
		exchange()
		if err := client.Close(); err != nil {
			t.Error(err)
		}
		wantEnded(t, server)
		if err := server.Close(); err != nil {
			t.Error(err)
		}
		if s := b.Stats(); s.RaftStreams != 0 {
			t.Errorf("Stats() = %+v; want no Raft streams", s)
		}
	})
}

func TestStreamLayerClose(t *testing.T) {
	noLeaks(t)
	a, b := listen(t, "c"), listen(t, "c")
	b.Serve(handlerFunc(echo))
	client, server := mustDial(t, a, b)
	accepting := make(chan error)
	go func() {
		_, err := b.Raft().Accept()
		accepting <- err
	}()
	for range 2 {
		if err := b.Raft().Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-accepting; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept() during Close = %v; want %v", err, net.ErrClosed)
	}
	wantEnded(t, client, server)
	_, err := a.raftDial(b.Addr(), testTimeout)
	wantPeerError(t, err, peer.CodeNotReady)
	_, err = b.raftDial(a.Addr(), testTimeout)
	if failed := wantCallError(t, err, false); !errors.Is(failed, ErrClosed) {
		t.Errorf("raftDial() after Close = %v; want %v", err, ErrClosed)
	}
	if _, err := a.Call(testContext(t), b.Addr(), peer.VerbHello, nil); err != nil {
		t.Errorf("calls must go on: %v", err)
	}
}

func TestStreamNeverAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := listenSimulated(t), listenSimulated(t)
		start := time.Now()
		wantEnded(t, a.handshakeWith(t, b, kindRaft))
		wantElapsed(t, start, b.limits.HandshakeTimeout)
		synctest.Wait()
		if got := b.Stats().RaftStreams; got != 0 {
			t.Errorf("got %d streams, want 0", got)
		}
	})
}

func TestCloseEndsStreams(t *testing.T) {
	noLeaks(t)
	a, b := listen(t, "c"), listen(t, "c")
	client, server := mustDial(t, a, b)
	back, forth := mustDial(t, b, a)
	waiting, err := a.raftDial(b.Addr(), testTimeout) // never accepted
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	wantEnded(t, client, server, back, forth, waiting)
}

func TestRaftStreamsMax(t *testing.T) {
	noLeaks(t)
	a := listen(t, "c")
	b := listen(t, "c", func(c *Config) { c.Limits.RaftStreamsMax, c.Limits.CallConnsMax = 2, 1 })
	b.Serve(handlerFunc(echo))
	client, _ := mustDial(t, a, b)
	mustDial(t, a, b)
	_, err := a.raftDial(b.Addr(), testTimeout)
	wantPeerError(t, err, peer.CodeBusy)
	if _, err := a.Call(testContext(t), b.Addr(), peer.VerbHello, nil); err != nil {
		t.Errorf("streams must not take the places of calls: %v", err)
	}
	other := listen(t, "c")
	_, err = other.Call(testContext(t), b.Addr(), peer.VerbHello, nil)
	wantPeerError(t, err, peer.CodeBusy)
	if s := b.Stats(); s.Full != 2 || s.RaftStreams != 2 || s.CallConns != 1 {
		t.Errorf("Stats() = %+v; want Full = 2, 2 Raft streams and 1 call connection", s)
	}
	client.Close()
	// Normally Raft's read notices the close; here, close the other end by hand.
	b.closeConns(func(l *trackedConn) bool { return l.kind == kindRaft })
	mustDial(t, a, b)
}
