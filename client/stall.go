package client

import (
	"sync"
	"sync/atomic"
	"time"
)

// minStall is how long an endpoint must make no progress before the deadlines of its
// callers count against it.
const minStall = 100 * time.Millisecond

// stallDetector tells an endpoint that has stopped working from a caller whose deadline
// is too short for its request. Only the former may affect other callers.
type stallDetector struct {
	progress atomic.Uint64 // incremented for each sign that the endpoint works

	mu    sync.Mutex
	first mark // the earliest request that gave up since the last progress
}

// mark is the start of a request.
type mark struct {
	at       time.Time
	progress uint64
}

func (d *stallDetector) mark(now time.Time) mark { return mark{now, d.progress.Load()} }

func (d *stallDetector) progressedSince(m mark) bool { return d.progress.Load() != m.progress }

// gaveUp records that the request that started at m ran out of time, and reports whether
// the endpoint has stalled. Consecutive short deadlines add up, so that a program that
// has only such deadlines still leaves an endpoint that hangs.
func (d *stallDetector) gaveUp(m mark) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.progressedSince(m) {
		return false
	}
	if d.first.at.IsZero() || d.first.progress != m.progress || m.at.Before(d.first.at) {
		d.first = m
	}
	return time.Since(d.first.at) >= minStall
}
