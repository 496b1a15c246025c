package waitqueue

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

const (
	// maxForecastEntries is for how many claims at the front of the queue a start is forecast, and
	// maxForecastTime how long that may take. The claims that it does not reach get none.
	maxForecastEntries = 256
	maxForecastTime    = 50 * time.Millisecond
	// forecastTTL is how long a forecast is used while the state and the entries stay the same.
	forecastTTL = time.Second
)

// A forecast plays the queue forward on a scheduler of its own, supposing that each claim ends exactly at its
// declared end, and that nobody else arrives. It is the Handler of that scheduler.
type forecast struct {
	// revision and entryChanges identify the state and the queue that it is for.
	revision, entryChanges uint64
	deadline               time.Time
	// starts has the result, by ticket.
	starts map[Ticket]tree.Time

	scheduler *Scheduler
	state     *tree.State
	at        tree.Time
	ops       []tree.Op // of the latest choice
	decided   []*Entry  // in the current round
}

// forecast returns a forecast for entries, which are in the scheduler's order. It shares nothing mutable
// with s, so it can run on another goroutine.
func (s *Scheduler) forecast(entries []*Entry, state *tree.State, at tree.Time) *forecast {
	f := &forecast{revision: state.Revision(), entryChanges: s.entryChanges, starts: map[Ticket]tree.Time{}, state: state, at: at}
	f.scheduler = NewScheduler(func() time.Time { return time.UnixMicro(int64(f.at)) }, s.ends)
	f.scheduler.fair, f.scheduler.unavailable = s.fair, s.unavailable
	for _, e := range entries[:min(len(entries), maxForecastEntries)] {
		f.scheduler.insert(&Entry{ticket: e.ticket, claim: e.claim})
	}
	return f
}

// run fills f.starts.
func (f *forecast) run(deadline time.Time) {
	for f.deadline = deadline; f.scheduler.Len() > 0 && time.Now().Before(deadline); {
		ending, end := f.nextToEnd()
		if end == never {
			break
		}
		f.at = max(f.at, end)
		f.state = apply(f.state, f.at, tree.Release{Consumers: ending})
		f.scheduler.Round(f.state, f.at, f)
		for _, e := range f.decided {
			f.scheduler.Remove(e)
		}
		f.decided = nil
	}
	f.scheduler, f.state, f.ops = nil, nil, nil // the queue keeps the result
}

// nextToEnd returns the claims with the earliest declared end, and that end.
func (f *forecast) nextToEnd() (consumers []tree.UUID, end tree.Time) {
	end = never
	for id, hold := range f.state.Holds(tree.UUID{}) {
		if hold.Until == 0 || hold.Until > end {
			continue
		}
		c, _ := f.state.FindConsumer(id)
		if at := c.DeclaredEnd(hold); at < end {
			consumers, end = []tree.UUID{id}, at
		} else if at == end && len(consumers) < perRelease {
			consumers = append(consumers, id)
		}
	}
	return consumers, end
}

// Choose implements Handler.
func (f *forecast) Choose(e *Entry, s *tree.State, _ int) (*tree.State, *tree.Error, error) {
	if time.Now().After(f.deadline) {
		return nil, nil, context.DeadlineExceeded
	}
	choice := *e.claim.choice
	choice.Request.MaxSteps, choice.Names = quickSteps, nil
	Shorten(&choice, s)
	placed, next, err := candidates.Choose(s, f.at, &choice)
	if isNoRoom(err) {
		return nil, &tree.Error{Code: tree.CodeCapacityExceeded}, nil
	}
	if rejected, ok := errors.AsType[*tree.Error](err); ok {
		return nil, rejected, nil
	}
	f.ops = choice.Ops(placed, 0)
	return next, nil, err
}

// Accept implements Handler.
func (f *forecast) Accept(e *Entry) {
	f.state, f.decided, f.starts[e.ticket] = apply(f.state, f.at, f.ops...), append(f.decided, e), f.at
}

// Reject implements Handler.
func (f *forecast) Reject(e *Entry, _ *tree.Error, _ error) { f.decided = append(f.decided, e) }
