package disk

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/logstore"
)

const (
	// slowFlush is the latency at which a disk is too slow for a leader, whose disk
	// every write waits for. A disk that does not respond at all stops the node
	// after Timing.Stall.
	slowFlush = time.Second
	// flushWindow is how many recent log writes are considered.
	flushWindow = 5
	// flushesPerSet is how many flushes it takes to store a term or a vote.
	flushesPerSet = 2
)

// Flushes records the durations of recent log writes.
type Flushes struct {
	mu     sync.Mutex
	last   [flushWindow]time.Duration
	next   int
	latest atomic.Int64 // nanoseconds
}

// Observe returns a log store observer that records write durations, and then calls
// next if it is not nil.
func (f *Flushes) Observe(next func(logstore.Op, time.Duration)) func(logstore.Op, time.Duration) {
	return func(op logstore.Op, took time.Duration) {
		if op == logstore.OpSet {
			f.latest.Store(int64(took / flushesPerSet))
		}
		if op == logstore.OpStoreLogs {
			f.latest.Store(int64(took))
			f.mu.Lock()
			f.last[f.next] = took
			f.next = (f.next + 1) % flushWindow
			f.mu.Unlock()
		}
		if next != nil {
			next(op, took)
		}
	}
}

// Slow returns the median duration of recent writes if it is too long, and
// otherwise 0.
func (f *Flushes) Slow() time.Duration {
	if median := f.Median(); median >= slowFlush {
		return median
	}
	return 0
}

// Latest returns the duration of the last flush of entries, a term or a vote.
func (f *Flushes) Latest() time.Duration { return time.Duration(f.latest.Load()) }

// Median returns the median duration of recent writes. It is 0 until there have been three.
func (f *Flushes) Median() time.Duration {
	f.mu.Lock()
	last := f.last
	f.mu.Unlock()
	slices.Sort(last[:])
	return last[flushWindow/2]
}
