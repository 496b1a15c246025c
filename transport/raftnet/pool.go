package raftnet

import (
	"sync"
	"time"
)

// pool holds the idle connections to peers, and limits the calls to each peer.
type pool struct {
	limits Limits
	mu     sync.Mutex
	peers  map[string]*peerPool
}

// peerPool is the pool's state for one address. It is dropped when it has no calls
// and no idle connections.
type peerPool struct {
	addr      string
	callSlots semaphore
	dialSlots semaphore
	// handoff passes a released connection directly to a waiting call.
	handoff chan *callConn

	calls int         // in progress or waiting for a slot; guarded by pool.mu
	idle  []*callConn // most recently used last; guarded by pool.mu
}

// acquire registers a call to addr. The caller must still get one of callSlots, and
// must call release.
func (p *pool) acquire(addr string) *peerPool {
	p.mu.Lock()
	defer p.mu.Unlock()
	pp := p.peers[addr]
	if pp == nil {
		pp = &peerPool{
			addr: addr, callSlots: newSemaphore(p.limits.CallsPerPeerMax), dialSlots: newSemaphore(p.limits.DialsPerPeerMax),
			handoff: make(chan *callConn),
		}
		p.peers[addr] = pp
	}
	pp.calls++
	return pp
}

// release unregisters a call, whether or not it got a slot.
func (p *pool) release(pp *peerPool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pp.calls--
	p.removeIfUnused(pp)
}

func (p *pool) removeIfUnused(pp *peerPool) {
	if pp.calls == 0 && len(pp.idle) == 0 {
		delete(p.peers, pp.addr)
	}
}

// get returns the most recently used idle connection, or nil.
func (p *pool) get(pp *peerPool) *callConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(pp.idle) == 0 {
		return nil
	}
	c := pp.idle[len(pp.idle)-1]
	pp.idle[len(pp.idle)-1] = nil
	pp.idle = pp.idle[:len(pp.idle)-1]
	return c
}

// put stores an idle connection, and returns false if the pool is full. It must be
// called before release.
func (p *pool) put(pp *peerPool, c *callConn) bool {
	select {
	case pp.handoff <- c:
		return true
	default:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(pp.idle) >= p.limits.IdleConnsPerPeerMax {
		return false
	}
	pp.idle = append(pp.idle, c)
	return true
}

// dropIdle removes and returns all idle connections.
func (p *pool) dropIdle() []*callConn {
	return p.removeIdle(func(*callConn) bool { return true })
}

// removeIdle removes and returns the idle connections for which match returns true.
func (p *pool) removeIdle(match func(*callConn) bool) (taken []*callConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pp := range p.peers {
		kept := pp.idle[:0]
		for _, c := range pp.idle {
			if match(c) {
				taken = append(taken, c)
			} else {
				kept = append(kept, c)
			}
		}
		clear(pp.idle[len(kept):])
		pp.idle = kept
		p.removeIfUnused(pp)
	}
	return taken
}

func closeAll(conns []*callConn) {
	for _, c := range conns {
		c.abort()
	}
}

// reap periodically closes connections that have been idle for too long or that the
// peer has closed. It runs until the port is closed.
func (n *Net) reap() {
	defer n.running.Done()
	tick := time.NewTicker(max(n.limits.CallIdleTimeout/4, time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-tick.C:
			closeAll(n.pool.removeIdle(func(c *callConn) bool { return !n.usable(c) }))
		}
	}
}
