package waiter

import (
	"context"
	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/handover"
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
	// A job's turn ends with a response, or after a gap, because the queue is silent to a known ticket while nothing is free. The first
	// few jobs get the long gap, which even a busy machine does not need for a request.
	longTurns         = 6
	longGap, shortGap = time.Second, 20 * time.Millisecond
	// maxTurnWait is how long a job waits for the others.
	maxTurnWait = 20 * time.Second
)

// A turn makes jobs enter the queue in order. Their tickets are not enough: what is free
// goes to the first request that arrives. A nil turn waits for nothing.
type turn struct {
	previous <-chan struct{}
	passed   chan struct{}
	once     sync.Once
	number   int
}

func newTurn(previous *turn) *turn {
	t := &turn{passed: make(chan struct{})}
	if previous != nil && !previous.hasPassed() {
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

// skip is for a job that makes no further request. The next one must still not pass the earlier ones.
func (t *turn) skip() {
	t.take()
	t.pass()
}

func (t *turn) hasPassed() bool {
	select {
	case <-t.passed:
		return true
	default:
		return false
	}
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
		for _, ids := range s.parkedByAccount() {
			for _, id := range s.changedRecords(ctx, ids) {
				if e := s.takeParked(id); e != nil {
					s.resume(ctx, e, nil)
				}
			}
		}
	}
}

func (s *server) parkedByAccount() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids := map[string][]string{}
	for _, e := range s.parked {
		ids[e.account] = append(ids[e.account], e.id)
	}
	return ids
}

// changedRecords returns those of an account's jobs whose records do not wait. It returns none after an error.
func (s *server) changedRecords(ctx context.Context, ids []string) (changed []string) {
	s.ask(ctx, ids[len(ids)-1], func(c *client.Client, o *Order) error {
		owner := o.owner()
		owner.Jobs, owner.States = ids, []string{wire.JobCanceled, wire.JobFailed}
		list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: owner})
		changed = list.Unknown
		for i := range list.Jobs {
			changed = append(changed, list.Jobs[i].ID)
		}
		return err
	})
	return changed
}

// ask calls f with the client and the order of a parked job, unless they can't be had. Errors are for the next call
// to outlast: the jobs show as out of touch meanwhile.
func (s *server) ask(ctx context.Context, id string, f func(*client.Client, *Order) error) {
	o, err := s.dir.load(id)
	if err != nil {
		return
	}
	c, err := s.clients.get(ctx, &o.Connection)
	if err != nil {
		return
	}
	defer c.release()
	if client.CodeOf(f(c.Client, o)) == wire.CodeClusterMismatch {
		handover.FollowRestore(c.Client)
	}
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
