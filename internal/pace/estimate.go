package pace

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxSamples is how many recent times an Estimate keeps.
const maxSamples = 16

// Estimate is how long an operation takes if nothing delays it: the lower quartile of its recent
// times. Unlike a minimum, it ignores a few quick ones. The zero value is ready for concurrent use.
type Estimate struct {
	mu       sync.Mutex
	samples  [maxSamples]time.Duration
	count    uint64
	quartile atomic.Int64
}

// Observe records the time of one operation.
func (e *Estimate) Observe(took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.samples[e.count%maxSamples] = took
	e.count++
	samples := e.samples
	sorted := samples[:min(e.count, maxSamples)]
	slices.Sort(sorted)
	e.quartile.Store(int64(sorted[len(sorted)/4]))
}

// Get returns the estimate, or 0 before the first operation.
func (e *Estimate) Get() time.Duration { return time.Duration(e.quartile.Load()) }
