package holds

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/errs"
)

const (
	// sendTimeout limits one attempt to send a batch to the leader.
	sendTimeout = 2 * time.Second
	// maxBatchSize limits the renewals and heartbeats in one batch. That many fit in one peer call, and
	// it is far above any expected load.
	maxBatchSize = 150_000
)

// queue sends renewals and heartbeats in batches, one batch at a time. A renewal always joins a batch
// that is sent after the renewal arrived.
type queue struct {
	send func(context.Context, keepalives) (batchResult, error)

	mu      sync.Mutex
	next    *batch
	running bool
}

// keepalives holds lease renewals and host heartbeats.
type keepalives struct {
	leases []Lease
	beats  []Beat
}

type batch struct {
	keepalives
	done chan struct{}
	// Set before done closes.
	index uint64
	gone  map[Lease]struct{}
	err   error
}

func (q *queue) submit(ctx context.Context, s keepalives) (Renewed, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &batch{done: make(chan struct{})}
	}
	b := q.next
	if waiting := len(b.leases) + len(b.beats); waiting+len(s.leases)+len(s.beats) > maxBatchSize {
		q.mu.Unlock()
		return Renewed{}, errs.New(errs.Busy, nil, "the leader is busy: %d claim renewals are already queued; try again", waiting)
	}
	b.leases, b.beats = append(b.leases, s.leases...), append(b.beats, s.beats...)
	if !q.running {
		q.running = true
		go q.run()
	}
	q.mu.Unlock()
	select {
	case <-b.done:
	case <-ctx.Done():
		return Renewed{}, errs.New(errs.Deadline, ctx.Err(), "timed out waiting for the claim's renewal")
	}
	if b.err != nil {
		return Renewed{}, b.err
	}
	r := Renewed{Index: b.index}
	for _, l := range s.leases {
		if _, gone := b.gone[l]; gone {
			r.Gone = append(r.Gone, l.Consumer)
		}
	}
	return r, nil
}

func (q *queue) run() {
	for {
		q.mu.Lock()
		current := q.next
		q.next = nil
		if current == nil {
			q.running = false
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		ctx, cancel := context.WithTimeout(context.Background(), sendTimeout)
		renewed, err := q.send(ctx, current.keepalives)
		cancel()
		current.index, current.err = renewed.index, err
		if len(renewed.gone) > 0 {
			current.gone = make(map[Lease]struct{}, len(renewed.gone))
			for _, l := range renewed.gone {
				current.gone[l] = struct{}{}
			}
		}
		close(current.done)
	}
}
