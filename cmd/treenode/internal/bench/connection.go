package bench

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"time"
)

// connection is one client's HTTP/1.1 connection to a target. It sends one request at a time and uses
// keep-alive if the target allows it. net/http's client needs two more goroutines per connection, which
// takes CPU from a target on the same machine.
type connection struct {
	ctx     context.Context
	target  *Target
	base    *url.URL
	timeout time.Duration

	conn          net.Conn // nil when none is open
	deadline      time.Time
	noKeepAlive   bool // the target closes idle connections unannounced, so do not reuse them
	reader        *bufio.Reader
	commonHeader  []byte // the part of every request header that follows the path
	requestBuf    []byte // reused between requests
	body          []byte // response body, reused
	stopAfterFunc func() bool
}

func (t *Target) connect(ctx context.Context, client int, timeout time.Duration) *connection {
	base := t.bases[client%len(t.bases)]
	return &connection{
		ctx: ctx, target: t, base: base, timeout: timeout,
		commonHeader: []byte(" HTTP/1.1\r\nHost: " + base.Host + "\r\nX-Auth-Token: " + t.Token + "\r\nOpenStack-API-Version: placement " +
			microversion + "\r\nAccept: application/json\r\nUser-Agent: treenode-bench\r\n"),
	}
}

// close drops the connection; the next call makes a new one.
func (c *connection) close() {
	if c.conn != nil {
		c.stopAfterFunc()
		_ = c.conn.Close()
		c.conn = nil
	}
}

func (c *connection) open(deadline time.Time) error {
	ctx, cancel := context.WithDeadline(c.ctx, minTime(deadline, time.Now().Add(dialTimeout)))
	defer cancel()
	address := c.base.Host
	if c.base.Port() == "" {
		address = net.JoinHostPort(c.base.Hostname(), map[string]string{"http": "80", "https": "443"}[c.base.Scheme])
	}
	var err error
	var conn net.Conn
	if c.base.Scheme == "https" {
		conn, err = (&tls.Dialer{Config: c.target.TLS}).DialContext(ctx, "tcp", address)
	} else {
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
	if err != nil {
		return err
	}
	c.conn, c.deadline = conn, time.Time{}
	c.stopAfterFunc = context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	if c.reader == nil {
		c.reader = bufio.NewReaderSize(conn, 64<<10)
	} else {
		c.reader.Reset(conn)
	}
	return nil
}

// deadlineSlack lets a hanging request exceed its timeout by timeout/deadlineSlack.
const deadlineSlack = 8

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// call sends a request and reads the complete response.
func (c *connection) call(r request) (response, error) {
	deadline := time.Now().Add(c.timeout)
	reused := c.conn != nil
	a, start, err := c.try(r, deadline)
	if err != nil && reused && !start && !errors.Is(err, os.ErrDeadlineExceeded) && c.ctx.Err() == nil {
		// The target closed the idle connection. Disable keep-alive so that this happens only once.
		c.noKeepAlive = true
		a, _, err = c.try(r, deadline)
	}
	switch {
	case err == nil && time.Now().Before(deadline):
		return a, nil
	case err == nil:
		return response{}, fmt.Errorf("%s: %w", r.method, errTimeout)
	case c.ctx.Err() != nil:
		return response{}, context.Cause(c.ctx)
	case errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded):
		return response{}, fmt.Errorf("%s: %w", r.method, errTimeout)
	default:
		return response{}, fmt.Errorf("%s: %w", r.method, err)
	}
}

// try makes one attempt. responseStarted reports whether any byte of the response arrived.
func (c *connection) try(r request, deadline time.Time) (a response, responseStarted bool, err error) {
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if c.conn == nil {
		if err := c.open(deadline); err != nil {
			return response{}, false, err
		}
	}
	// Setting a deadline costs more than the rest of a request, so one deadline covers many requests
	// and only aborts those that hang. call checks the exact timeout.
	if c.deadline.Before(deadline) {
		c.deadline = deadline.Add(c.timeout / deadlineSlack)
		if err := c.conn.SetDeadline(c.deadline); err != nil {
			return response{}, false, err
		}
	}
	if err := c.send(r); err != nil {
		return response{}, false, err
	}
	if _, err := c.reader.Peek(1); err != nil {
		return response{}, false, err
	}
	a, closes, err := c.receive(r.method)
	if err != nil {
		return response{}, true, err
	}
	if closes || c.noKeepAlive {
		c.close()
	}
	return a, true, nil
}

// send writes the request with a single Write.
func (c *connection) send(r request) error {
	b := append(c.requestBuf[:0], r.method...)
	b = append(b, ' ')
	b = append(append(b, c.base.EscapedPath()...), r.path...)
	b = append(b, c.commonHeader...)
	if r.body != nil {
		b = append(b, "Content-Type: application/json\r\nContent-Length: "...)
		b = strconv.AppendInt(b, int64(len(r.body)), 10)
		b = append(b, "\r\n"...)
	}
	b = append(append(b, "\r\n"...), r.body...)
	c.requestBuf = b
	_, err := c.conn.Write(b)
	return err
}

// expect sends r and returns an error unless the response has the given status.
func (c *connection) expect(status int, r request) (response, error) {
	a, err := c.call(r)
	if err == nil && a.status != status {
		err = statusError(r, a)
	}
	return a, err
}
