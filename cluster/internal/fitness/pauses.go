package fitness

import (
	"sync/atomic"
	"time"
)

const samplesPerCheck = 10

// A pauseMeter measures how late this process wakes from sleep, as it does if it is throttled or swapped out.
type pauseMeter struct{ nanos atomic.Int64 }

// recent returns the longest delay that occurred in both of the last two check intervals.
func (p *pauseMeter) recent() time.Duration { return time.Duration(p.nanos.Load()) }

// run measures until stopped is closed.
func (p *pauseMeter) run(stopped <-chan struct{}) {
	var previous time.Duration
	for {
		var longest time.Duration
		for start := time.Now(); time.Since(start) < checkInterval; {
			due := time.Now().Add(checkInterval / samplesPerCheck)
			select {
			case <-time.After(time.Until(due)):
			case <-stopped:
				return
			}
			longest = max(longest, time.Since(due))
		}
		p.nanos.Store(int64(min(previous, longest)))
		previous = longest
	}
}
