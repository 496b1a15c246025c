package plain

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"
)

const (
	// readBufferBytes is the size of one read, and thus the longest header of a
	// plain request.
	readBufferBytes = 4 << 10
	// maxBodyBytes is the longest body of a plain request.
	maxBodyBytes = 64 << 10
	// Limits of discardInput.
	maxDiscardedBytes = 16 << 20
	discardTimeout    = 5 * time.Second
)

// conn is a connection, served by one goroutine.
type conn struct {
	net.Conn
	l      *Listener
	ctx    context.Context // parent of its requests' contexts
	remote string

	buf    []byte
	unread []byte // bytes received but not yet consumed; a slice of buf
	// lastUsed is when the connection was opened or its last response was sent.
	lastUsed time.Time
	reused   bool // it has served a request
	resp     response
	watch    disconnectWatch

	// phase is even while the connection is idle and odd during a request. It is
	// phaseClosed once closeIfIdle has closed the connection.
	phase atomic.Uint64
}

const phaseClosed = 1 << 63

func newConn(l *Listener, c net.Conn) *conn {
	pc := &conn{Conn: c, l: l, ctx: context.Background(), remote: c.RemoteAddr().String(), lastUsed: time.Now()}
	if l.server.ConnContext != nil {
		pc.ctx = l.server.ConnContext(pc.ctx, c)
	}
	pc.resp.c, pc.resp.header = pc, http.Header{}
	return pc
}

// closeIfIdle closes the connection unless a request is in progress.
func (c *conn) closeIfIdle() {
	if p := c.phase.Load(); p&1 == 0 && c.phase.CompareAndSwap(p, phaseClosed) {
		_ = c.Conn.Close() // no response is pending
	}
}

// beginRequest marks the start of a request. It returns false if the connection was
// already closed.
func (c *conn) beginRequest() bool {
	p := c.phase.Load()
	return p != phaseClosed && c.phase.CompareAndSwap(p, p+1)
}

// serve handles requests until the connection closes or is handed to net/http.
func (c *conn) serve() {
	defer c.l.untrack(c)
	handedOff := false
	defer func() {
		if !handedOff { // also if a handler calls runtime.Goexit
			_ = c.Conn.Close()
		}
	}()
	for c.awaitRequest() {
		ctx, cancel := c.newContext()
		r := c.readRequest(ctx)
		if r == nil {
			cancel()
			handedOff = true
			c.handOff()
			return
		}
		if !c.handle(r, cancel) {
			if r.ContentLength == invalidLength {
				discardInput(c.Conn)
			}
			return
		}
		c.lastUsed, c.reused = time.Now(), true
		c.phase.Add(1)
		if c.l.isClosed() { // Close may have skipped this connection because it was busy
			return
		}
	}
}

// awaitRequest waits for the first bytes of a request, and reports whether they
// arrived.
func (c *conn) awaitRequest() bool {
	timeout := c.l.server.IdleTimeout
	if !c.reused {
		timeout = c.l.server.ReadHeaderTimeout
		if c.SetReadDeadline(deadline(c.lastUsed, timeout)) != nil {
			return false
		}
	}
	c.unread = c.skipEmptyLines(c.unread)
	for len(c.unread) == 0 {
		if c.buf == nil {
			c.buf = make([]byte, readBufferBytes)
		}
		n, err := c.Conn.Read(c.buf)
		c.unread = c.skipEmptyLines(c.buf[:n])
		if n > 0 || err == nil {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		// The deadline may be left over from an earlier request: it is renewed when
		// it expires, not for every request.
		until := deadline(c.lastUsed, timeout)
		if !until.IsZero() && !time.Now().Before(until) {
			return false
		}
		if c.SetReadDeadline(until) != nil {
			return false
		}
	}
	return c.beginRequest()
}

// skipEmptyLines drops empty lines after a request (RFC 9112, 2.2). Some clients
// send one after a body, possibly in a separate packet.
func (c *conn) skipEmptyLines(b []byte) []byte {
	if !c.reused {
		return b
	}
	return bytes.TrimLeft(b, "\r\n")
}

// deadline returns from plus timeout, or the zero time if there is no timeout.
func deadline(from time.Time, timeout time.Duration) time.Time {
	if timeout <= 0 {
		return time.Time{}
	}
	return from.Add(timeout)
}

// newContext returns the context for the next request.
func (c *conn) newContext() (context.Context, context.CancelFunc) {
	if c.l.requestTimeout > 0 {
		return context.WithTimeout(c.ctx, c.l.requestTimeout)
	}
	return context.WithCancel(c.ctx)
}

// readRequest consumes the next request's header. If net/http must handle the
// request, it consumes nothing and returns nil.
func (c *conn) readRequest(ctx context.Context) *http.Request {
	buf := c.unread
	end := bytes.Index(buf, []byte("\r\n\r\n"))
	if end < 0 {
		return nil
	}
	r := parse(ctx, buf[:end+2])
	if r == nil || !c.l.accepts(r) {
		return nil
	}
	r.RemoteAddr = c.remote
	c.unread = buf[end+4:]
	return r
}

// handOff passes the connection to net/http, which sets its own deadlines.
func (c *conn) handOff() {
	if c.SetDeadline(time.Time{}) != nil {
		_ = c.Conn.Close() // already closed
		return
	}
	c.l.handOff(&prefixedConn{Conn: c.Conn, prefix: c.unread})
}

// prefixedConn is a connection that first returns bytes that were already read from
// it.
type prefixedConn struct {
	net.Conn
	prefix []byte
}

// Read implements net.Conn.
func (r *prefixedConn) Read(p []byte) (int, error) {
	if len(r.prefix) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.prefix)
	r.prefix = r.prefix[n:]
	if len(r.prefix) == 0 {
		r.prefix = nil
	}
	return n, nil
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (r *prefixedConn) NetConn() net.Conn { return r.Conn }

// CloseWrite is called by net/http after it has rejected a client that is still sending.
func (r *prefixedConn) CloseWrite() error {
	discardInput(r.Conn)
	return nil
}

// discardInput ends the output, and reads until the client stops sending. Closing a connection
// with unread data could discard the response. Errors don't matter, since the caller closes c next.
func discardInput(c net.Conn) {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if c.SetReadDeadline(time.Now().Add(discardTimeout)) == nil {
		_, _ = io.CopyN(io.Discard, c, maxDiscardedBytes)
	}
}

// handle serves a request, cancels its context, and reports whether the connection
// can be reused.
func (c *conn) handle(r *http.Request, cancel context.CancelFunc) (reusable bool) {
	defer cancel()
	reqBody := &body{c: c, remaining: max(0, int(r.ContentLength)), cancel: cancel}
	r.Body = http.NoBody
	if r.ContentLength > 0 {
		r.Body = reqBody
	}
	if reqBody.remaining <= len(c.unread) {
		c.watch.arm(cancel)
	}
	defer func() {
		if p := recover(); p != nil {
			reusable = false
			if p != http.ErrAbortHandler { //nolint:errorlint // a panic's value, never wrapped
				c.logf("http: panic serving %v: %v\n%s", c.remote, p, debug.Stack())
			}
		}
		reusable = c.watch.disarm(c) && reusable
	}()
	c.resp.reset()
	if r.ContentLength == invalidLength { // nothing shows where the next request begins
		c.resp.header.Set("Connection", "close")
	}
	c.l.server.Handler.ServeHTTP(&c.resp, r)
	bodyComplete := reqBody.discard() // before the response, which triggers the next request
	return c.resp.finish() && bodyComplete && r.ContentLength != invalidLength
}

func (c *conn) logf(format string, args ...any) {
	if to := c.l.server.ErrorLog; to != nil {
		to.Printf(format, args...)
		return
	}
	log.Printf(format, args...)
}
