package disk

import (
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/logstore"
)

const (
	// flushSlow is from when on a disk is too slow to lead with: every write waits for the
	// leader's. One that does not answer at all is given up after Timing.Stall.
	flushSlow = time.Second
	// flushesKept are the last writes to the log that this is judged by.
	flushesKept = 5
)

// Flushes are how long the last writes to the log took.
type Flushes struct {
	mu   sync.Mutex
	last [flushesKept]time.Duration
	next int
}

// Observe takes in a call to the log, and tells whoever else wants to know.
func (f *Flushes) Observe(and func(logstore.Op, time.Duration)) func(logstore.Op, time.Duration) {
	return func(op logstore.Op, took time.Duration) {
		if op == logstore.OpStoreLogs {
			f.mu.Lock()
			f.last[f.next] = took
			f.next = (f.next + 1) % flushesKept
			f.mu.Unlock()
		}
		if and != nil {
			and(op, took)
		}
	}
}

// Slow is what most of the last writes took at least, if that is too long; else 0.
func (f *Flushes) Slow() time.Duration {
	f.mu.Lock()
	last := f.last
	f.mu.Unlock()
	slices.Sort(last[:])
	if median := last[flushesKept/2]; median >= flushSlow {
		return median
	}
	return 0
}
