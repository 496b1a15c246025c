package stall

import "time"

// Timeout is how long callers wait for a Call. A file server that works responds within that time, and a renewal can
// afford that delay.
const Timeout = 200 * time.Millisecond

// Call is a function that runs in the background, because it may stall.
type Call struct {
	done     chan struct{}
	deadline time.Time
}

// Start calls f in a new goroutine.
func Start(f func()) *Call {
	c := &Call{done: make(chan struct{}), deadline: time.Now().Add(Timeout)}
	go func() {
		defer close(c.done)
		f()
	}()
	return c
}

// Wait returns when the function has returned, and at the latest Timeout after its start.
func (c *Call) Wait() {
	select {
	case <-c.done:
	case <-time.After(time.Until(c.deadline)):
	}
}
