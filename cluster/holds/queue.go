package holds

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm/tree"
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
	send func(context.Context, keepalives) (Renewed, error)

	mu      sync.Mutex
	next    *batch
	running bool
}

// keepalives holds lease renewals and host heartbeats.
type keepalives struct {
	consumers []tree.UUID
	beats     []Beat
}

type batch struct {
	keepalives
	done chan struct{}
	// Set before done closes.
	index uint64
	gone  map[tree.UUID]struct{}
	err   error
}

func (q *queue) submit(ctx context.Context, s keepalives) (Renewed, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &batch{done: make(chan struct{})}
	}
	b := q.next
	if waiting := len(b.consumers) + len(b.beats); waiting+len(s.consumers)+len(s.beats) > maxBatchSize {
		q.mu.Unlock()
		return Renewed{}, errs.New(errs.Busy, nil, "the leader is busy: %d claim renewals are already queued; try again", waiting)
	}
	b.consumers, b.beats = append(b.consumers, s.consumers...), append(b.beats, s.beats...)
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
	for _, consumer := range s.consumers {
		if _, gone := b.gone[consumer]; gone {
			r.Gone = append(r.Gone, consumer)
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
		current.index, current.err = renewed.Index, err
		if len(renewed.Gone) > 0 {
			current.gone = make(map[tree.UUID]struct{}, len(renewed.Gone))
			for _, consumer := range renewed.Gone {
				current.gone[consumer] = struct{}{}
			}
		}
		close(current.done)
	}
}
