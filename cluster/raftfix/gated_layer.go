package raftfix

import (
	"net"
	"sync"

	"github.com/hashicorp/raft"
)

// awaited is a stream layer that accepts nothing before this server has its seat.
type awaited struct {
	raft.StreamLayer
	seated  <-chan struct{}
	closing sync.Once
	closed  chan struct{}
}

// Accept implements net.Listener.
func (a *awaited) Accept() (net.Conn, error) {
	select {
	case <-a.seated:
		return a.StreamLayer.Accept()
	case <-a.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (a *awaited) Close() error {
	a.closing.Do(func() { close(a.closed) })
	return a.StreamLayer.Close()
}
