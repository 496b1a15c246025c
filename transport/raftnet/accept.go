package raftnet

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/internal/sleep"
)

// accept accepts connections until the port is closed.
func (n *Net) accept() {
	defer n.running.Done()
	delay := time.Duration(0)
	for {
		conn, err := n.listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return
			}
			delay = min(max(2*delay, minAcceptDelay), maxAcceptDelay)
			n.rejections.warn(rejectAcceptError, "cannot accept peer connections", "error", err)
			if !sleep.For(n.ctx, delay) {
				return
			}
			continue
		}
		delay = 0
		l := n.track(conn)
		if l == nil {
			return
		}
		// If a burst exceeds the limit, the remaining connections wait in the
		// kernel's queue.
		select {
		case n.handshakes <- struct{}{}:
		case <-n.ctx.Done():
			return
		}
		n.running.Add(1)
		go n.handleConn(l)
	}
}

// handleConn performs the handshake on an accepted connection, and then passes it
// to Raft or serves its calls.
func (n *Net) handleConn(l *trackedConn) {
	defer n.running.Done()
	p, ok := n.serverHandshake(l)
	n.handshakes.release()
	switch {
	case !ok:
		l.abort()
	case p.kind == kindRaft:
		n.streams.deliver(l)
	default:
		n.serve(l, p.clusterID)
	}
}

// serverHandshake returns the dialer's preamble, and whether the connection was
// admitted.
func (n *Net) serverHandshake(l *trackedConn) (preamble, bool) {
	if err := l.SetDeadline(time.Now().Add(n.limits.HandshakeTimeout)); err != nil {
		return preamble{}, false
	}
	if n.config.ServerTLS != nil {
		tlsConn := tls.Server(l.raw, n.config.ServerTLS)
		err := tlsConn.HandshakeContext(n.ctx)
		if isDisconnect(err) && tlsConn.ConnectionState().Version == 0 {
			err = errNoData // a TCP health check
		}
		if err == nil {
			err = n.adoptTLS(l, tlsConn, "")
		}
		if err != nil {
			n.handshakeFailed(l, err)
			return preamble{}, false
		}
	}
	p, err := readPreamble(l)
	var rejected *peer.Error
	if err != nil && !errors.As(err, &rejected) {
		n.handshakeFailed(l, err)
		return p, false
	}
	if rejected == nil && n.config.Admit != nil {
		if err := n.config.Admit(l.raw); err != nil {
			rejected = rejection(peer.CodeRefused, "%v", err)
		}
	}
	own := *n.clusterID.Load()
	if rejected == nil {
		rejected = admit(own, p.clusterID, p.kind, 0)
	}
	if own := n.server.Load(); rejected == nil && p.kind == kindRaft && own != nil && p.server != *own {
		rejected = rejection(peer.CodeRefused, "this node's Raft ID is %q, but the caller expected %q", *own, p.server)
	}
	if rejected == nil && p.kind == kindRaft && n.streams.stopped() {
		rejected = rejection(peer.CodeNotReady, "Raft has stopped on this node")
	}
	if rejected == nil && !n.acquireConnSlot(l, p.kind) {
		rejected = rejection(peer.CodeBusy, "this node has too many connections")
	}
	l.setHandshakeInfo(p.kind, p.clusterID)
	if rejected != nil {
		reason := rejectOther
		switch rejected.Code {
		case peer.CodeOtherCluster:
			reason = rejectOtherCluster
		case peer.CodeBusy:
			reason = rejectFull
		default:
		}
		n.logRejection(reason, l, rejected.Message)
	}
	if _, err := l.Write(appendHandshakeReply(nil, rejected)); err != nil {
		n.handshakeFailed(l, err)
		return p, false
	}
	// Check again: the cluster ID may have changed before setHandshakeInfo made
	// this connection visible to SetClusterID.
	if rejected != nil || admit(*n.clusterID.Load(), p.clusterID, p.kind, 0) != nil {
		return p, false
	}
	return p, l.SetDeadline(time.Time{}) == nil
}

// acquireConnSlot counts an accepted connection against the limit for its kind, and
// reports whether a slot was free.
func (n *Net) acquireConnSlot(l *trackedConn, k kind) bool {
	p := n.callConns
	if k == kindRaft {
		p = n.raftStreams
	}
	return l.holdSlot(p)
}

// handshakeFailed logs and counts a failed handshake.
func (n *Net) handshakeFailed(l *trackedConn, err error) {
	switch {
	case errors.Is(err, errNoData), n.isClosed():
	case errors.Is(err, errNotProtocol):
		n.logRejection(rejectNotProtocol, l, "the other side does not speak the peer protocol")
	default:
		n.logRejection(rejectHandshake, l, oneLine(err.Error()))
	}
}
