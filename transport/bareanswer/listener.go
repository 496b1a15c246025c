package bareanswer

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	maxHeaderBytes = 16 << 10
	// maxIdleBufferBytes is the largest header buffer that an idle connection
	// retains.
	maxIdleBufferBytes = 1 << 10
	// maxBareResponseBytes is larger than any bare response.
	maxBareResponseBytes = 1 << 10
	// Limits on draining a rejected client that is still sending. Closing a
	// connection with unread data can discard the response in flight.
	maxDrainBytes = 16 << 20
	drainTimeout  = 5 * time.Second
)

// Answerer returns the handler that rejects a request, or nil to send the bare
// response.
type Answerer func(r *http.Request) http.Handler

// Install makes s reject invalid requests with the handlers that a returns. Call it
// before s starts, and serve the returned listener. An existing ConnState hook of s
// is still called.
func Install(s *http.Server, l net.Listener, a Answerer) net.Listener {
	previous := s.ConnState
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if wrapped, ok := c.(*conn); ok && state == http.StateIdle {
			wrapped.nextRequest()
		}
		if previous != nil {
			previous(c, state)
		}
	}
	return listener{l, a}
}

type listener struct {
	net.Listener
	answerer Answerer
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, answerer: l.answerer, recording: true}, nil
}

// conn records the header of the request that is being read.
type conn struct {
	net.Conn
	answerer Answerer

	mu        sync.Mutex // net/http reads in the background while it writes
	header    []byte
	recording bool
	// readAhead is the first byte of the next request. net/http waits for one byte
	// while a handler runs, and receives it if the client is fast.
	readAhead    []byte
	drainOnClose bool // discard pending input before closing
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *conn) NetConn() net.Conn { return c.Conn }

// nextRequest starts recording the next request. It is called after a response has
// been sent and the request's body has been read.
func (c *conn) nextRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recording = true
	if cap(c.header) > maxIdleBufferBytes {
		c.header = nil
	}
	c.header = c.header[:0]
	c.record(c.readAhead)
	c.readAhead = c.readAhead[:0]
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case n <= 0:
	case c.recording:
		c.record(p[:n])
	case len(p) == 1:
		c.readAhead = append(c.readAhead[:0], p[0])
	default: // body bytes
		c.readAhead = c.readAhead[:0]
	}
	return n, err
}

func (c *conn) record(p []byte) {
	if len(c.header) == 0 {
		p = bytes.TrimLeft(p, "\r\n") // some clients send an extra CRLF after a body
	}
	start := max(0, len(c.header)-3)
	c.header = append(c.header, p...)
	if end := headerEnd(c.header[start:]); end >= 0 {
		c.header, c.recording = c.header[:start+end], false
	}
	if len(c.header) > maxHeaderBytes {
		c.header, c.recording = nil, false
	}
}

// headerEnd returns the offset after the first empty line, or -1 if there is none.
func headerEnd(b []byte) int {
	for i := 0; ; {
		newline := bytes.IndexByte(b[i:], '\n')
		if newline < 0 {
			return -1
		}
		i += newline + 1
		switch rest := b[i:]; {
		case bytes.HasPrefix(rest, []byte("\r\n")):
			return i + 2
		case bytes.HasPrefix(rest, []byte("\n")):
			return i + 1
		}
	}
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if len(p) > maxBareResponseBytes {
		return c.Conn.Write(p)
	}
	resp, ok := withContentLength(p)
	if !ok {
		return c.Conn.Write(p)
	}
	c.markForDrain()
	if string(p) == bareBadRequest {
		if custom := c.handlerResponse(); custom != nil {
			resp = custom
		}
	}
	if _, err := c.Conn.Write(resp); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *conn) markForDrain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drainOnClose = true
}

// CloseWrite is called by net/http before it closes the connection of a client that
// is still sending. It closes nothing yet: the response has a Content-Length, so
// the client does not need EOF.
func (c *conn) CloseWrite() error {
	c.markForDrain()
	return nil
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.mu.Lock()
	drain := c.drainOnClose
	c.drainOnClose = false
	c.mu.Unlock()
	if drain && c.SetReadDeadline(time.Now().Add(drainTimeout)) == nil {
		_, _ = io.CopyN(io.Discard, c.Conn, maxDrainBytes) // the connection is closed regardless
	}
	return c.Conn.Close()
}
