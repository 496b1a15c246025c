package replica

import (
	"context"
	"sync"
)

// appliedIndex lets readers wait until an index is applied.
type appliedIndex struct {
	mu      sync.Mutex
	index   uint64
	waiters map[chan struct{}]uint64
}

// advance records that everything up to index is applied and visible.
func (p *appliedIndex) advance(index uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if index <= p.index {
		return
	}
	p.index = index
	for c, want := range p.waiters {
		if want <= index {
			close(c)
			delete(p.waiters, c)
		}
	}
}

// reset records that a snapshot replaced the state. The new index may be lower than
// the old one.
func (p *appliedIndex) reset(index uint64) {
	p.mu.Lock()
	p.index = 0
	p.mu.Unlock()
	p.advance(index)
}

// wait blocks until index is applied, ctx ends or stopped is closed.
func (p *appliedIndex) wait(ctx context.Context, index uint64, stopped <-chan struct{}) error {
	p.mu.Lock()
	if p.index >= index {
		p.mu.Unlock()
		return nil
	}
	c := make(chan struct{})
	if p.waiters == nil {
		p.waiters = make(map[chan struct{}]uint64)
	}
	p.waiters[c] = index
	p.mu.Unlock()
	var err error
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-stopped:
		err = ErrStopped
	}
	p.mu.Lock()
	delete(p.waiters, c)
	p.mu.Unlock()
	return err
}
