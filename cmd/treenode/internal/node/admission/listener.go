package admission

import (
	"errors"
	"math"
	"net"
	"time"
)

const (
	// In each turn, the listener accepts minAccepts connections, and one more for every
	// normalShare queued requests, or overloadedShare while the node is overloaded.
	minAccepts      = 8
	normalShare     = 4
	overloadedShare = 16
	// overloadedBacklog is how many connections the kernel keeps for an overloaded node.
	overloadedBacklog = 128
	// tlsCost divides these numbers of connections if each needs a handshake.
	tlsCost = 4
)

// Listener returns a listener that takes turns with the requests. l must be the
// socket's own listener, and only one goroutine may call Accept.
func (g *Gate) Listener(l net.Listener, withTLS bool) net.Listener {
	if g == nil {
		return l
	}
	if withTLS {
		return &listener{Listener: l, gate: g, cost: tlsCost}
	}
	return &listener{Listener: l, gate: g, cost: 1}
}

type listener struct {
	net.Listener
	gate       *Gate
	cost       int // of a connection
	allowance  int // connections that may be accepted before the next turn
	overloaded bool
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if l.allowance == 0 {
		_, queued := l.gate.wait(ordinary)
		share := normalShare
		if l.overloaded {
			share = overloadedShare
		}
		l.allowance = (minAccepts + queued/share) / l.cost
	}
	l.allowance--
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		abandoned := hungUp(c)
		l.update(abandoned)
		if !abandoned || !l.overloaded {
			return c, nil
		}
		_ = c.Close() // nobody waits for a response
		l.gate.Wait(Started)
	}
}

// update tells the gate of an abandoned connection, and adapts the backlog to its state.
func (l *listener) update(abandoned bool) {
	now := time.Now()
	l.gate.mu.Lock()
	if abandoned {
		l.gate.countAbandoned(now)
	}
	overloaded := now.Before(l.gate.overloadedUntil)
	l.gate.mu.Unlock()
	switch {
	case overloaded == l.overloaded:
	case overloaded:
		setBacklog(l.Listener, overloadedBacklog/l.cost)
	default:
		setBacklog(l.Listener, math.MaxInt32) // the system's limit applies, as at the start
	}
	l.overloaded = overloaded
}

// Close implements net.Listener. It also closes the gate.
func (l *listener) Close() error { return errors.Join(l.Listener.Close(), l.gate.Close()) }
