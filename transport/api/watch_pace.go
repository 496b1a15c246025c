package api

import (
	"runtime"
	"sync"
	"time"
)

const (
	// watchBytesPerCPU limits the bytes per second that a node sends to all its watches together, for
	// each CPU. Sending that much takes about a twentieth of the CPU.
	watchBytesPerCPU = 64 << 20
	// maxUnpacedBytes is the most that a watch sends at once without waiting for its turn, so that lone
	// changes and narrow watches never queue behind a backlog. The hub's pause limits such writes.
	maxUnpacedBytes = 4 << 10
	// pacerSlack is how much unused time the pacer makes up for, because timers fire late.
	pacerSlack = 5 * time.Millisecond
)

// watchPacer shares a bandwidth between all watches of a node, in order of arrival. If the watches need
// more, they fall behind, and writers do not slow down further. It also spreads the writes of a round
// over time, so that requests and Raft do not wait for the scheduler behind a thousand of them.
type watchPacer struct {
	bytesPerSecond int64

	mu   sync.Mutex
	next time.Time // when the bandwidth reserved so far is used up
}

func newWatchPacer() *watchPacer {
	// Each watch has at most one reservation. With the rate of two CPUs, maxWatches of them wait four
	// seconds, which is less than the idle timeout of clients.
	return &watchPacer{bytesPerSecond: int64(max(2, runtime.GOMAXPROCS(0))) * watchBytesPerCPU}
}

// wait blocks until n bytes may be sent, or until cancel is closed.
func (p *watchPacer) wait(n int, cancel <-chan struct{}) {
	if delay := p.reserve(time.Now(), n); delay > 0 {
		select {
		case <-time.After(delay):
		case <-cancel:
		}
	}
}

// reserve returns how long to wait before sending n bytes.
func (p *watchPacer) reserve(now time.Time, n int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if earliest := now.Add(-pacerSlack); p.next.Before(earliest) {
		p.next = earliest
	}
	wait := max(0, p.next.Sub(now))
	p.next = p.next.Add(time.Duration(int64(n) * int64(time.Second) / p.bytesPerSecond))
	return wait
}
