package pace

import (
	"sync"
	"time"
)

const (
	// MinRoundTrip is the shortest round trip at which overlapping saves more than it costs.
	MinRoundTrip = time.Millisecond
	// callCost is the time of a batch that is attributed to processing, for each call in flight. It is
	// about three times what a claim takes if three nodes and their client share two cores.
	callCost = 150 * time.Microsecond
	// minGap limits the rate of overlapping batches, and thus their processor time.
	minGap = 400 * time.Microsecond
	// overdueFactor is how many times its usual time a batch may take before the receiver counts as hung.
	overdueFactor = 3
)

// Pacer times the batches for one receiver. The zero value is ready for concurrent use.
type Pacer struct {
	// Flush returns the time for which a batch occupies a disk, which takes one at a time. Optional.
	Flush func() time.Duration

	took   Estimate // of successful batches
	waited Estimate // the same, less callCost for each call

	mu             sync.Mutex
	batches, calls int       // in flight
	lastStart      time.Time // of the latest batch
	lastProgress   time.Time // the latest success, or start with nothing in flight
	hung           bool      // an overdue batch has failed, and none has succeeded since
}

// Batch is a batch in flight.
type Batch struct {
	start           time.Time
	calls, allCalls int
}

// Begin records that a batch is being sent. The caller must pass the result to End.
func (p *Pacer) Begin(calls int) Batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastStart = time.Now()
	if p.batches == 0 {
		p.lastProgress = p.lastStart
	}
	p.batches++
	p.calls += calls
	return Batch{p.lastStart, calls, p.calls}
}

// End records that a batch has completed. The time of a failure says nothing about the round trip.
func (p *Pacer) End(b Batch, succeeded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	took := now.Sub(b.start)
	if succeeded {
		p.took.Observe(took)
		p.waited.Observe(took - time.Duration(max(b.allCalls, p.calls))*callCost)
		p.lastProgress = now
		p.hung = false
	} else if p.isOverdue(took) {
		p.hung = true
	}
	p.batches--
	p.calls -= b.calls
}

// Overlaps reports whether batches spend enough time on the network to overlap.
func (p *Pacer) Overlaps() bool {
	flush := p.FlushTime()
	return p.waited.Get()-flush >= max(MinRoundTrip, flush/2)
}

// Delay returns how long the next batch should wait, so that limit batches span a round trip. It
// returns false if that batch should wait for one in flight instead: batches do not overlap, the
// limit is reached, or the receiver hangs.
func (p *Pacer) Delay(limit int) (time.Duration, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.batches == 0 {
		return 0, true
	}
	if !p.Overlaps() || p.batches >= limit || p.hung || p.isOverdue(time.Since(p.lastProgress)) {
		return 0, false
	}
	gap := max(p.took.Get()/time.Duration(limit), p.FlushTime(), minGap)
	return max(0, gap-time.Since(p.lastStart)), true
}

// FlushTime returns the result of Flush, or 0 if it is nil.
func (p *Pacer) FlushTime() time.Duration {
	if p.Flush == nil {
		return 0
	}
	return p.Flush()
}

func (p *Pacer) isOverdue(took time.Duration) bool { return took > overdueFactor*p.took.Get() }
