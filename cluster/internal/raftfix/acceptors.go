package raftfix

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/peer"
)

// peerMux is the receiving side of a transport with authenticated streams. It
// passes a message to Raft only if the sender that it names is the node that
// authenticated the stream. Raft's transport does not expose which stream a message
// arrived on, so each peer gets its own inbound transport for as long as it has a
// stream open.
//
// peerMux is also the stream layer of the outbound transport, and intercepts that
// transport's Accept.
type peerMux struct {
	raft.StreamLayer
	timeout   time.Duration
	log       hclog.Logger
	rpcs      chan raft.RPC // to Raft
	done      chan struct{}
	closeOnce sync.Once

	mu    sync.Mutex
	peers map[string]*peerLayer // by node ID
}

// peerLayer is the stream layer of one peer's inbound transport.
type peerLayer struct {
	mux       *peerMux
	name      string
	streams   int // open streams; guarded by mux.mu
	incoming  chan net.Conn
	done      chan struct{}
	closeOnce sync.Once
	inner     *raft.NetworkTransport
}

func newPeerMux(layer raft.StreamLayer, timeout time.Duration, log hclog.Logger) *peerMux {
	return &peerMux{
		StreamLayer: layer, timeout: timeout, log: log, rpcs: make(chan raft.RPC),
		done: make(chan struct{}), peers: map[string]*peerLayer{},
	}
}

// Accept implements net.Listener. It hands every stream to its peer's layer, and
// returns only when the underlying layer is closed or fails.
func (a *peerMux) Accept() (net.Conn, error) {
	for {
		conn, err := a.StreamLayer.Accept()
		if err != nil {
			return nil, err
		}
		named, ok := conn.(peer.NamedStream)
		if !ok {
			return nil, errors.Join(errors.New("accepted a peer connection that does not identify its node"), conn.Close())
		}
		p := a.acquire(named.PeerName())
		select {
		case p.incoming <- &namedConn{Conn: conn, peer: p}:
		case <-a.done:
			return nil, errors.Join(net.ErrClosed, conn.Close())
		}
	}
}

// acquire counts a new stream, and creates the peer's transport if necessary.
func (a *peerMux) acquire(name string) *peerLayer {
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.peers[name]
	if p == nil {
		p = &peerLayer{mux: a, name: name, incoming: make(chan net.Conn), done: make(chan struct{})}
		p.inner = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: p, Timeout: a.timeout, Logger: a.log})
		a.peers[name] = p
		go p.forward()
	}
	p.streams++
	return p
}

// release counts a closed stream, and closes the peer's transport after the last
// one.
func (p *peerLayer) release() {
	p.mux.mu.Lock()
	p.streams--
	last := p.streams == 0
	if last {
		delete(p.mux.peers, p.name)
	}
	p.mux.mu.Unlock()
	if last {
		_ = p.inner.Close() // never fails
	}
}

// Close implements net.Listener.
func (a *peerMux) Close() error {
	a.closeOnce.Do(func() { close(a.done) })
	err := a.StreamLayer.Close()
	a.mu.Lock()
	var open []*peerLayer
	for _, p := range a.peers {
		open = append(open, p)
	}
	a.mu.Unlock()
	for _, p := range open {
		_ = p.inner.Close() // never fails
	}
	return err
}

// forward verifies the peer's messages and passes them to Raft, until the peer's
// transport closes.
func (p *peerLayer) forward() {
	for {
		var rpc raft.RPC
		select {
		case rpc = <-p.inner.Consumer():
		case <-p.done:
			return
		}
		if sender := senderOf(rpc); sender != p.name {
			p.mux.log.Warn("rejected a peer's message that was sent in another node's name", "peer", p.name, "claimed", sender)
			rpc.Respond(nil, errors.New("node "+p.name+" may not send messages in the name of node "+sender))
			continue
		}
		select {
		case p.mux.rpcs <- rpc:
		case <-p.done:
			return
		case <-p.mux.done:
			return
		}
	}
}

// senderOf returns the node ID that a message names as its sender, or "" if it
// names none.
func senderOf(rpc raft.RPC) string {
	with, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok {
		return ""
	}
	return peer.NodeOf(string(with.GetRPCHeader().ID))
}

// Accept implements net.Listener.
func (p *peerLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-p.incoming:
		return conn, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *peerLayer) Close() error {
	p.closeOnce.Do(func() { close(p.done) })
	return nil
}

// Addr implements net.Listener.
func (p *peerLayer) Addr() net.Addr { return p.mux.Addr() }

// Dial implements raft.StreamLayer. An inbound transport never dials.
func (p *peerLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, net.ErrClosed
}

// namedConn releases its peerLayer when it is closed.
type namedConn struct {
	net.Conn
	peer *peerLayer
	once sync.Once
}

// Close implements net.Conn.
func (c *namedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(c.peer.release)
	return err
}
