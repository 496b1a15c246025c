package raftnet

import (
	"crypto/x509"
	"net"
	"sync"
)

// trackedConn is a connection that is registered with its Net, so that Net.Close
// can close it. With TLS, the embedded net.Conn is the TLS connection.
type trackedConn struct {
	net.Conn
	raw  net.Conn
	n    *Net
	once sync.Once

	// These are set during the handshake and guarded by n.mu, because other
	// goroutines read them.
	slot      semaphore // the semaphore of which this connection holds a slot; may be nil
	kind      kind
	clusterID string // the dialer's
	// peer is the authenticated node ID of the remote side, and chain its
	// certificates. Both are empty without authentication.
	peer  string
	chain []*x509.Certificate
}

// track registers a connection. If the port is closed, it closes the connection and
// returns nil.
func (n *Net) track(conn net.Conn) *trackedConn {
	l := &trackedConn{Conn: conn, raw: conn, n: n}
	n.mu.Lock()
	closed := n.closed
	if !closed {
		n.conns[l] = struct{}{}
	}
	n.mu.Unlock()
	if closed {
		conn.Close() //nolint:errcheck // nothing was sent over it
		return nil
	}
	return l
}

// setHandshakeInfo records the kind and cluster ID from the preamble.
func (l *trackedConn) setHandshakeInfo(k kind, clusterID string) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.kind, l.clusterID = k, clusterID
}

// PeerName implements peer.NamedStream.
func (l *trackedConn) PeerName() string {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	return l.peer
}

// holdSlot tries to acquire a slot of p until the connection is closed.
func (l *trackedConn) holdSlot(p semaphore) bool {
	if !p.tryAcquire() {
		return false
	}
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if _, open := l.n.conns[l]; !open {
		p.release()
		return false
	}
	l.slot = p
	return true
}

// Close closes the connection. Data in flight may be lost, but both protocols have
// their own acknowledgements. It sends no TLS close_notify, which could block; both
// protocols delimit their own messages.
func (l *trackedConn) Close() error {
	err := net.ErrClosed
	l.once.Do(func() {
		l.n.mu.Lock()
		delete(l.n.conns, l)
		slot := l.slot
		l.n.mu.Unlock()
		err = l.raw.Close()
		if slot != nil {
			slot.release()
		}
	})
	return err
}

// abort closes the connection and ignores any error.
func (l *trackedConn) abort() { l.Close() } //nolint:errcheck // the connection is being discarded
