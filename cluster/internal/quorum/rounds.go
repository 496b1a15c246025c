package quorum

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/internal/pace"
)

// maxRoundsInFlight limits the rounds that overlap.
const maxRoundsInFlight = 16

// rounds runs queries on behalf of all waiting callers: one at a time, or several
// if a round trip is long. A caller gets the result of a round that started after
// its call, never of one already in flight.
type rounds struct {
	query func(context.Context) (uint64, error)
	// limit returns a further limit on the rounds in flight. Optional.
	limit func() int

	mu    sync.Mutex
	next  *round      // the round that callers join; its query has not started
	timer *time.Timer // calls run when next is due
	pacer pace.Pacer
}

type round struct {
	callers int
	batch   pace.Batch
	done    chan struct{}
	index   uint64
	err     error
}

func (r *rounds) join(ctx context.Context) (uint64, error) {
	r.mu.Lock()
	if r.next == nil {
		r.next = &round{done: make(chan struct{})}
	}
	joined := r.next
	joined.callers++
	if joined.callers == 1 && r.checkDue() {
		go r.run()
	}
	r.mu.Unlock()
	select {
	case <-joined.done:
		return joined.index, joined.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// checkDue reports whether the next round may start now. If not, a timer or the end
// of a round checks again. The caller holds r.mu.
func (r *rounds) checkDue() bool {
	delay, ok := r.pacer.Delay(r.maxInFlight())
	switch {
	case delay == 0:
	case r.timer == nil:
		r.timer = time.AfterFunc(delay, r.run)
	default:
		r.timer.Reset(delay)
	}
	return ok && delay == 0
}

// maxInFlight returns how many rounds may be in flight.
func (r *rounds) maxInFlight() int {
	switch {
	case !r.pacer.Overlaps():
		return 1 // without the cost of r.limit
	case r.limit == nil:
		return maxRoundsInFlight
	}
	return min(maxRoundsInFlight, r.limit())
}

// run runs rounds for as long as one is due.
func (r *rounds) run() {
	for current := r.takeNext(); current != nil; current = r.takeNext() {
		ctx, cancel := context.WithTimeout(context.Background(), roundTimeout)
		current.index, current.err = r.query(ctx)
		cancel()
		r.pacer.End(current.batch, current.err == nil)
		close(current.done)
	}
}

// takeNext closes the next round to further callers and returns it, or nil if none
// is due.
func (r *rounds) takeNext() *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil || !r.checkDue() {
		return nil
	}
	current := r.next
	r.next = nil
	current.batch = r.pacer.Begin(current.callers)
	return current
}
