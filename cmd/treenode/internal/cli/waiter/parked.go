package waiter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps parked jobs in step with their records, and in order when they return to the queue.

const (
	// parkedInterval is how often the waiter asks for the records of parked jobs.
	parkedInterval = 10 * time.Second
	// A job's turn ends with its claim, or after a gap, because the queue is silent while nothing is free. The first
	// few jobs get the long gap, which even a busy machine does not need for a request.
	longTurns         = 6
	longGap, shortGap = time.Second, 20 * time.Millisecond
	// maxTurnWait is how long a job waits for the others.
	maxTurnWait = 20 * time.Second
)

// A turn makes jobs that are resumed together enter the queue in order. Their tickets are not enough: what is free
// goes to the first request that arrives. A nil turn waits for nothing.
type turn struct {
	previous <-chan struct{}
	passed   chan struct{}
	once     sync.Once
	number   int
}

func newTurn(previous *turn) *turn {
	t := &turn{passed: make(chan struct{})}
	if previous != nil {
		t.previous, t.number = previous.passed, previous.number+1
	}
	return t
}

// take returns when the job may make its first request.
func (t *turn) take() {
	if t == nil {
		return
	}
	if t.previous != nil {
		select {
		case <-t.previous:
		case <-time.After(maxTurnWait):
		}
		t.previous = nil
	}
	gap := shortGap
	if t.number < longTurns {
		gap = longGap
	}
	time.AfterFunc(gap, t.pass)
}

func (t *turn) pass() {
	if t != nil {
		t.once.Do(func() { close(t.passed) })
	}
}

// watchParked briefly resumes each parked job whose record has ended or, after a restore, is missing. The job then
// ends, or gets its record back and is parked again.
func (s *server) watchParked(ctx context.Context) {
	for lifecycle.Pause(ctx, parkedInterval) {
		for connection, ids := range s.parkedByConnection() {
			for _, id := range s.changedRecords(ctx, connection, ids) {
				if e := s.takeParked(id); e != nil {
					s.resume(ctx, e, nil)
				}
			}
		}
	}
}

func (s *server) parkedByConnection() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids := map[string][]string{}
	for _, e := range s.parked {
		ids[e.connection] = append(ids[e.connection], e.id)
	}
	return ids
}

// changedRecords returns the jobs whose records do not wait. It returns none after an error, or if no job in the queue
// has that connection.
func (s *server) changedRecords(ctx context.Context, connection string, ids []string) []string {
	s.clients.mu.Lock()
	c := s.clients.byKey[connection]
	s.clients.mu.Unlock()
	if c == nil {
		return nil
	}
	list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: wire.JobSelection{Jobs: ids, States: []string{wire.JobCanceled, wire.JobFailed}}})
	if err != nil {
		return nil
	}
	changed := list.Unknown
	for i := range list.Jobs {
		changed = append(changed, list.Jobs[i].ID)
	}
	return changed
}

// takeParked counts a parked job as queued. It returns nil if the job is not parked.
func (s *server) takeParked(id string) *entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.jobs[id]
	i := slices.Index(s.parked, e)
	if i < 0 {
		return nil
	}
	s.parked = slices.Delete(s.parked, i, i+1)
	s.count(e, 1)
	return e
}
