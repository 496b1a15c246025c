package reread

import (
	"sync"
	"time"
)

const (
	// Interval is how long a value is cached.
	Interval = time.Second
	// maxWait is how long callers wait for a read. A file server that works responds within that time, and the
	// renewal of a lease can afford that delay.
	maxWait = 200 * time.Millisecond
)

// Value returns a function that calls read at most once per Interval. It returns the last good value if read fails,
// for example on a half-written file, or takes longer than maxWait. Calls of read never overlap.
func Value[T any](first T, read func() (T, error)) func() T {
	var (
		mu       sync.Mutex
		current  = first
		lastRead = time.Now()
		reading  chan struct{} // nil unless read runs
		deadline time.Time
	)
	refresh := func() {
		next, err := read()
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			current = next
		}
		close(reading)
		lastRead, reading = time.Now(), nil
	}
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if reading == nil && time.Since(lastRead) >= Interval {
			reading, deadline = make(chan struct{}), time.Now().Add(maxWait)
			go refresh()
		}
		if done := reading; done != nil {
			timeout := time.After(time.Until(deadline))
			mu.Unlock()
			select {
			case <-done:
			case <-timeout:
			}
			mu.Lock()
		}
		return current
	}
}
