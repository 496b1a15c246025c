package raftnet

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// streamLayer is the raft.StreamLayer of the port.
type streamLayer struct {
	n        *Net
	accepted chan *trackedConn
	done     chan struct{}
	once     sync.Once
}

// deliver waits for Raft to accept the stream.
func (s *streamLayer) deliver(l *trackedConn) {
	timeout := time.NewTimer(s.n.limits.HandshakeTimeout)
	defer timeout.Stop()
	select {
	case s.accepted <- l:
	case <-s.done:
		l.abort()
	case <-timeout.C:
		l.abort()
		s.n.logRejection(rejectOther, l, "Raft is not accepting connections")
	}
}

// Accept implements net.Listener. After Close, it fails immediately.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case l := <-s.accepted:
		return l, nil
	case <-s.done:
		return nil, &net.OpError{Op: "accept", Net: "raft", Addr: s.Addr(), Err: net.ErrClosed}
	}
}

// Close implements net.Listener. It closes Raft's streams and rejects new ones.
// Calls are not affected.
func (s *streamLayer) Close() error {
	s.stop()
	s.n.closeConns(func(l *trackedConn) bool { return l.kind == kindRaft })
	return nil
}

func (s *streamLayer) stop() { s.once.Do(func() { close(s.done) }) }

func (s *streamLayer) stopped() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// NamesPeers implements peer.NamesPeers.
func (s *streamLayer) NamesPeers() bool { return s.n.config.PeerName != nil }

// Addr implements net.Listener. It returns the advertised address.
func (s *streamLayer) Addr() net.Addr { return peerAddr(s.n.addr) }

// Dial implements raft.StreamLayer. The timeout covers connecting and the
// handshake; if it is not positive, Limits.HandshakeTimeout is used. The error is a
// *peer.Error if the peer rejected the stream, and a *peer.CallError if it was
// unreachable.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = s.n.limits.HandshakeTimeout
	}
	addr, server := peer.SplitStreamTarget(address)
	if s.stopped() {
		return nil, s.n.unsentError(addr, ErrClosed)
	}
	ctx, cancel := context.WithTimeoutCause(s.n.ctx, timeout, errHandshakeTimeout)
	defer cancel()
	l, err := s.n.dial(ctx, addr, server, peer.NodeOf(server), kindRaft)
	if err != nil {
		return nil, err
	}
	return newRaftConn(l), nil
}

// peerAddr is an advertised address, which may contain a host name.
type peerAddr string

// Network implements net.Addr.
func (peerAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a peerAddr) String() string { return string(a) }
