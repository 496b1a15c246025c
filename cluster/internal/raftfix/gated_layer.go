package raftfix

import (
	"net"
	"sync"

	"github.com/hashicorp/raft"
)

// gatedLayer is a stream layer that accepts no connections until this server is
// cleared to vote.
type gatedLayer struct {
	raft.StreamLayer
	cleared   <-chan struct{}
	closeOnce sync.Once
	closed    chan struct{}
}

// Accept implements net.Listener.
func (a *gatedLayer) Accept() (net.Conn, error) {
	select {
	case <-a.cleared:
		return a.StreamLayer.Accept()
	case <-a.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (a *gatedLayer) Close() error {
	a.closeOnce.Do(func() { close(a.closed) })
	return a.StreamLayer.Close()
}
