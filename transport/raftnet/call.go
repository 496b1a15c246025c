package raftnet

import (
	"bufio"
	"context"
	"errors"
	"net"
	"time"

	"github.com/treenode/treenode/cluster/peer"
)

// callConn is an outbound connection that carries one call at a time.
type callConn struct {
	*trackedConn
	r         *bufio.Reader
	buf       []byte
	sequence  uint32
	idleSince time.Time
}

// callBufferLen is the size of the read buffer, and the largest message that is
// copied in order to send it in one write.
const callBufferLen = 8 << 10

// Call implements peer.Network. A body larger than peer.CallBytesMax is not sent,
// and yields a *peer.Error with peer.CodeTooLarge.
func (n *Net) Call(ctx context.Context, addr string, verb peer.Verb, body []byte) ([]byte, error) {
	if len(body) > peer.CallBytesMax {
		return nil, rejection(peer.CodeTooLarge, "the peer request has %d bytes; the limit is %d", len(body), peer.CallBytesMax)
	}
	if err := ctx.Err(); err != nil {
		return nil, n.unsentError(addr, err)
	}
	if n.isClosed() {
		return nil, n.unsentError(addr, ErrClosed)
	}
	pp := n.pool.acquire(addr)
	defer n.pool.release(pp)
	if !verb.IsPriority() {
		if err := n.acquireSlot(ctx, pp.callSlots); err != nil {
			return nil, n.unsentError(addr, err)
		}
		defer pp.callSlots.release()
	}
	identity := peer.ResponderOf(ctx)
	if identity == nil || n.config.PeerName == nil {
		identity = &peer.Responder{}
	}
	c, err := n.connect(ctx, pp, identity.Want)
	if err != nil {
		return nil, err
	}
	identity.Name = c.PeerName()
	header := requestHeader{verb: verb, bodyLen: uint32(len(body))} //nolint:gosec // checked above
	if deadline, ok := ctx.Deadline(); ok {
		// Round up, because 0 means no timeout.
		header.timeout = time.Until(deadline) + time.Microsecond - 1
		if header.timeout < time.Microsecond {
			n.putConn(pp, c)
			return nil, n.unsentError(addr, context.DeadlineExceeded)
		}
	}
	n.counters.made.Add(1)
	stop := context.AfterFunc(ctx, c.abort)
	resp, err := c.exchange(header, body)
	reusable := stop()
	var rejected *peer.Error
	switch {
	case err == nil, errors.As(err, &rejected):
		if reusable {
			n.putConn(pp, c)
		}
		return resp, err
	default:
		c.abort()
		return nil, &peer.CallError{Addr: addr, Sent: true, Err: n.withCause(ctx, err)}
	}
}

// acquireSlot blocks until it acquires a slot of p, ctx ends or the port is closed.
func (n *Net) acquireSlot(ctx context.Context, p semaphore) error {
	if p.tryAcquire() {
		return nil
	}
	select {
	case p <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.ctx.Done():
		return ErrClosed
	}
}

// connect returns an idle or new connection, to node want if that is set.
// Concurrent dials are limited, so most calls in a burst get a connection that
// another call has just released.
func (n *Net) connect(ctx context.Context, pp *peerPool, want string) (*callConn, error) {
	if c := n.idleConn(pp, want); c != nil {
		return c, nil
	}
	for !pp.dialSlots.tryAcquire() {
		select {
		case c := <-pp.handoff:
			if n.usable(c) && c.isPeer(want) {
				return c, nil
			}
			c.abort()
			continue
		case pp.dialSlots <- struct{}{}:
		case <-ctx.Done():
			return nil, n.unsentError(pp.addr, ctx.Err())
		case <-n.ctx.Done():
			return nil, n.unsentError(pp.addr, ErrClosed)
		}
		break
	}
	defer pp.dialSlots.release()
	if c := n.idleConn(pp, want); c != nil { // one may have become idle while no call was waiting on handoff
		return c, nil
	}
	dialing, cancel := n.withHandshakeTimeout(ctx)
	defer cancel()
	l, err := n.dial(dialing, pp.addr, "", want, kindCall)
	if err != nil {
		return nil, err
	}
	return &callConn{trackedConn: l, r: bufio.NewReaderSize(l, callBufferLen)}, nil
}

// idleConn returns a usable idle connection, or nil.
func (n *Net) idleConn(pp *peerPool, want string) *callConn {
	for c := n.pool.get(pp); c != nil; c = n.pool.get(pp) {
		if n.usable(c) && c.isPeer(want) {
			return c
		}
		c.abort()
	}
	return nil
}

// putConn returns a connection to the pool.
func (n *Net) putConn(pp *peerPool, c *callConn) {
	c.idleSince = time.Now()
	if n.isClosed() || c.clusterID != *n.clusterID.Load() || !n.pool.put(pp, c) {
		c.abort()
	}
}

// usable reports whether an idle connection can be reused.
func (n *Net) usable(c *callConn) bool {
	return c.clusterID == *n.clusterID.Load() &&
		time.Since(c.idleSince) < n.limits.CallIdleTimeout &&
		c.r.Buffered() == 0 && isIdleAndOpen(c.raw)
}

// isPeer reports whether the remote side is authenticated as node want. An empty
// want matches any node.
func (c *callConn) isPeer(want string) bool { return want == "" || c.PeerName() == want }

// exchange sends a request and reads its response.
func (c *callConn) exchange(h requestHeader, body []byte) ([]byte, error) {
	c.sequence++
	h.sequence = c.sequence
	c.buf = appendRequestHeader(c.buf[:0], h)
	if err := c.send(body); err != nil {
		return nil, err
	}
	return readResponse(c.r, c.sequence)
}

// send writes c.buf and body, in one write if they are small.
func (c *callConn) send(body []byte) error {
	var err error
	c.buf, err = writeMessage(c.trackedConn, c.buf, body)
	return err
}

// writeMessage writes a header and a body. It returns the header's buffer,
// which may have grown to take a small body.
func writeMessage(l *trackedConn, header, body []byte) ([]byte, error) {
	if len(header)+len(body) <= callBufferLen {
		header = append(header, body...)
		_, err := l.Write(header)
		return header, err
	}
	both := net.Buffers{header, body}
	_, err := both.WriteTo(l.Conn)
	return header, err
}
