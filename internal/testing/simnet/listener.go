package simnet

import (
	"context"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"
)

// listener is a net.Listener in the simulated network.
type listener struct {
	network  *Network
	addr     string
	accepted chan *stream
	closed   chan struct{}
	closing  sync.Once
}

// Listen accepts the connections that Dial makes to addr.
func (n *Network) Listen(addr string) (net.Listener, error) {
	l := &listener{network: n, addr: addr, accepted: make(chan *stream), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: address(addr), Err: syscall.EADDRINUSE}
	}
	n.listeners[addr] = l
	return l, nil
}

func (l *listener) Addr() net.Addr { return address(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case s := <-l.accepted:
		return s, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.closing.Do(func() {
		l.network.mu.Lock()
		defer l.network.mu.Unlock()
		delete(l.network.listeners, l.addr)
		close(l.closed)
	})
	return nil
}

// Dial connects one address to the listener at another. While the link is cut, it waits until ctx ends.
func (n *Network) Dial(ctx context.Context, from, to string) (net.Conn, error) {
	fail := func(err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(to), Err: err}
	}
	if err := n.awaitLinks(ctx, nil, [2]string{from, to}, [2]string{to, from}); err != nil {
		return fail(ctx.Err())
	}
	time.Sleep(n.delay(from, to) + n.delay(to, from))
	n.mu.Lock()
	l := n.listeners[to]
	n.mu.Unlock()
	if l == nil {
		return fail(syscall.ECONNREFUSED)
	}
	near, far := connect(n, from, to)
	select {
	case l.accepted <- far:
		return near, nil
	case <-l.closed:
		return fail(syscall.ECONNREFUSED)
	case <-ctx.Done():
		return fail(ctx.Err())
	}
}

// awaitLinks waits until none of the links is cut, unless ctx ends or closed is closed.
func (n *Network) awaitLinks(ctx context.Context, closed <-chan struct{}, links ...[2]string) error {
	for {
		linksChanged := n.linksChanged()
		if !slices.ContainsFunc(links, func(l [2]string) bool { return !n.linked(l[0], l[1]) }) {
			return nil
		}
		select {
		case <-linksChanged:
		case <-ctx.Done():
			return errLink
		case <-closed:
			return errRefused
		}
	}
}
