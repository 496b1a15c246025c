package waiter

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps parked jobs in step with their records, and in order when they return to the queue.

const (
	// The waiter reads the records of parked jobs every minParkedInterval+parkedInterval. A job's end makes it read them
	// sooner, but at most once per minParkedInterval.
	minParkedInterval, parkedInterval = time.Second, 9 * time.Second
	// A job's turn ends when the queue responds, or after a timeout, because the queue does not respond to a known ticket
	// while nothing is free. The timeout is longGap for the first longTurns jobs, and shortGap for the rest. Even a busy
	// machine sends a request within longGap.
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

// skip ends the turn of a job that makes no further request. It still waits for the earlier jobs, so that the next job
// cannot overtake them.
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

// watchParked compares the parked jobs with their records, from time to time and when a job in the queue is canceled.
func (s *server) watchParked(ctx context.Context) {
	for sleep.For(ctx, minParkedInterval) {
		select {
		case <-s.jobEnded:
		case <-time.After(parkedInterval):
		}
		for _, ids := range s.parkedByAccount() {
			s.followRecords(ctx, ids)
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

// followRecords retires an account's parked jobs that have ended without a start. It briefly resumes the jobs whose records
// are missing, as after a restore, so that the records are added again.
func (s *server) followRecords(ctx context.Context, ids []string) {
	var list wire.JobList
	s.ask(ctx, ids[len(ids)-1], func(c *client.Client, o *Order) (err error) {
		selection := o.owner()
		selection.Jobs, selection.States = ids, []string{wire.JobCanceled, wire.JobFailed}
		list, err = c.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		return err
	})
	changed := map[string]*wire.Job{}
	for _, id := range list.Unknown {
		changed[id] = nil
	}
	for i := range list.Jobs {
		changed[list.Jobs[i].ID] = &list.Jobs[i]
	}
	for _, e := range s.takeParked(changed) {
		o, err := s.dir.load(e.id)
		if record := changed[e.id]; err != nil || record == nil || record.StartedAt != nil || o.Offer != nil {
			s.resume(ctx, e, nil)
		} else {
			o.log("%s never started: %s", o.Job.Label(), record.Reason)
			s.dir.retire(*o)
			s.leave(ctx, e, false)
		}
	}
}

// ask calls f with the client and the order of a parked job. It does nothing if either is unavailable. It reports no
// errors, because the next call tries again, and the jobs show as out of touch meanwhile.
func (s *server) ask(ctx context.Context, id string, f func(*client.Client, *Order) error) {
	o, err := s.dir.load(id)
	if err != nil {
		return
	}
	c, err := s.clients.get(ctx, &o.Connection, o.Self.User)
	if err != nil {
		return
	}
	defer c.release()
	if client.CodeOf(f(c.Client, o)) == wire.CodeClusterMismatch {
		c.Client.FollowRestore()
	}
}

// takeParked removes the jobs with the given IDs from parked, and returns them. server.leave must later be called for each.
func (s *server) takeParked(ids map[string]*wire.Job) (taken []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parked = slices.DeleteFunc(s.parked, func(e *entry) bool {
		_, named := ids[e.id]
		if named {
			taken = append(taken, e)
		}
		return named
	})
	return taken
}
