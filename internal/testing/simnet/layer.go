package simnet

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// layer is an endpoint's raft.StreamLayer.
type layer struct {
	*endpoint
	closing sync.Once
	done    chan struct{}
}

func (e *endpoint) Raft() raft.StreamLayer { return &layer{endpoint: e, done: make(chan struct{})} }

func (l *layer) Addr() net.Addr { return address(l.addr) }

// NamesPeers implements peer.NamesPeers.
func (l *layer) NamesPeers() bool { return l.name != "" }

func (l *layer) Close() error {
	l.closing.Do(func() { close(l.done) })
	return nil
}

func (l *layer) Accept() (net.Conn, error) {
	select {
	case s := <-l.accepted:
		return s, nil
	case <-l.done:
	case <-l.closed:
	}
	return nil, net.ErrClosed
}

// Dial implements raft.StreamLayer. It fails unless the other end has the expected server ID.
func (l *layer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	to, wantServer := peer.SplitStreamTarget(target)
	l.mu.Lock()
	ours := l.clusterID
	l.mu.Unlock()
	err := errors.Join(l.awaitLinks(ctx, [2]string{l.addr, to}, [2]string{to, l.addr}), l.sleep(ctx, l.network.delay(l.addr, to)+l.network.delay(to, l.addr)))
	if err != nil {
		return nil, err
	}
	other := l.network.at(to)
	if other == nil || l.isClosed() {
		return nil, syscall.ECONNREFUSED
	}
	other.mu.Lock()
	theirs, server := other.clusterID, other.server
	other.mu.Unlock()
	if ours == "" || ours != theirs || wantServer != server {
		return nil, errRefused
	}
	near, far := connect(l.network, l.addr, to)
	far.dialer = l.name
	select {
	case other.accepted <- far:
	default:
		return nil, errRefused
	}
	l.addStream(near)
	other.addStream(far)
	// If either endpoint closed after the check above, nothing else would close these streams.
	if l.isClosed() || other.isClosed() {
		near.reset()
		return nil, errRefused
	}
	return near, nil
}
