package dispatch

import (
	"bufio"
	"context"
	"slices"
	"time"
)

// This file reuses a connection for the next job, which saves ssh's login and the start-up of
// a shell. A job that has started does not depend on its connection. A kept connection gets an order only after the other
// side has sent its Identity again, so a dead connection can be replaced within the same offer.

const (
	// maxIdleConnections limits the kept connections to one machine, and maxIdleTime how long each is kept.
	maxIdleConnections = 8
	maxIdleTime        = time.Minute
	// maxConnectionAge limits how long waiting jobs miss a change that needs a login, such as a new group or an upgrade.
	maxConnectionAge = 5 * time.Minute
	// reuseTimeout is how much of an offer's time a kept connection may take to respond.
	reuseTimeout = 2 * time.Second
)

// again asks the other side to begin another exchange.
type again struct{}

// SharesLogins reports whether several jobs may start from one login on this machine. Without scopes of their own,
// systemd would treat them as one unit, and might end all when one runs out of memory.
func SharesLogins() bool { return !hasSystemd() || Lingers() }

// keepIdle keeps a connection whose exchange is complete, or closes it.
func (h *host) keepIdle(c *connection) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.idle) == maxIdleConnections || !c.keep() {
		go c.close()
		return
	}
	h.idle = append(h.idle, c)
	c.expiry = time.AfterFunc(min(maxIdleTime, maxConnectionAge-time.Since(c.opened)), func() {
		h.mu.Lock()
		h.idle = slices.DeleteFunc(h.idle, func(other *connection) bool { return other == c })
		h.mu.Unlock()
		c.close()
	})
}

// takeIdle returns the connection that was kept last, or nil.
func (h *host) takeIdle() *connection {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, c := range slices.Backward(h.idle) {
		if c.expiry.Stop() {
			h.idle = slices.Delete(h.idle, i, i+1)
			return c
		}
	}
	return nil
}

// reuse returns a kept connection on which the machine has just sent the expected Identity, or nil. The connection is
// no older than since, and is killed when the context ends.
func (f *Fleet) reuse(ctx context.Context, m *machine, since time.Time) (*connection, Identity) {
	c := f.Hosts.host(m.Name).takeIdle()
	if c == nil {
		return nil, Identity{}
	}
	if c.opened.Before(since) {
		go c.close()
		return nil, Identity{}
	}
	c.keep = context.AfterFunc(ctx, c.kill)
	c.stderr.reset()
	timeout := time.AfterFunc(reuseTimeout, c.kill)
	_ = send(c.in, again{}) // after an error, nothing is received
	them, err := receive[Identity](c.messages)
	if !timeout.Stop() || err != nil || f.compare(m, them) != nil {
		go c.close()
		return nil, Identity{}
	}
	return c, them
}

// awaitAgain reports whether the waiter asks for another exchange. It gives up by itself, because sshd may take hours
// to notice that the waiter's machine has died. If it returns false, the scanner must not be used.
func awaitAgain(messages *bufio.Scanner) bool {
	asked := make(chan bool, 1)
	go func() {
		_, err := receive[again](messages)
		asked <- err == nil
	}()
	select {
	case ok := <-asked:
		return ok
	case <-time.After(2 * maxIdleTime):
		return false
	}
}
