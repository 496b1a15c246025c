package signal

import (
	"sync"
	"time"
)

// Broadcast notifies any number of waiters that something changed.
type Broadcast struct {
	mu sync.Mutex
	c  chan struct{}
}

// Wait returns a channel that the next Send closes. Call it before reading the
// state that may change.
func (b *Broadcast) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c == nil {
		b.c = make(chan struct{})
	}
	return b.c
}

// Send wakes all waiters.
func (b *Broadcast) Send() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.c != nil {
		close(b.c)
		b.c = nil
	}
}

// Wake does a non-blocking send on c, which should have a buffer of one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c is closed. Nothing may be sent on c.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Every returns an iterator that yields immediately and then once per interval,
// until done is closed.
func Every(interval time.Duration, done <-chan struct{}) func(yield func() bool) {
	return func(yield func() bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for yield() {
			select {
			case <-ticker.C:
			case <-done:
				return
			}
		}
	}
}
