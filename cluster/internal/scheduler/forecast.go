package scheduler

import (
	"errors"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// maxForecastEntries is for how many claims at the front of the queue a start is forecast.
const maxForecastEntries = 256

// A Forecast plays the queue forward on a scheduler of its own, supposing that each claim ends exactly at its
// declared end, and that nobody else arrives. It is the Handler of that scheduler.
type Forecast struct {
	// Starts has the result of Run.
	Starts map[Arrival]tree.Time

	scheduler *Scheduler
	in        Input
	stop      func() bool
	ops       []tree.Op // of the latest choice
	decided   []*Entry  // in the current round
}

var errStopped = errors.New("the forecast was stopped")

// Forecast returns a forecast for entries, which are in the scheduler's order. It shares nothing mutable
// with s, so it can run on another goroutine.
func (s *Scheduler) Forecast(entries []*Entry, in Input) *Forecast {
	in.Pacer = nil
	f := &Forecast{Starts: map[Arrival]tree.Time{}, scheduler: New(s.ends), in: in}
	for _, e := range entries[:min(len(entries), maxForecastEntries)] {
		f.scheduler.insert(&Entry{arrival: e.arrival, claim: e.claim})
	}
	return f
}

// Run fills f.Starts, until stop returns true.
func (f *Forecast) Run(stop func() bool) {
	for f.stop = stop; f.scheduler.Len() > 0 && !stop(); {
		ending, end := f.nextToEnd()
		if end == never {
			break
		}
		f.in.At = max(f.in.At, end)
		f.in.State = apply(f.in.State, f.in.At, tree.Release{Consumers: ending})
		f.scheduler.Round(f.in, f)
		for _, e := range f.decided {
			f.scheduler.Remove(e)
		}
		f.decided = nil
	}
}

// nextToEnd returns the claims with the earliest declared end, and that end.
func (f *Forecast) nextToEnd() (consumers []tree.UUID, end tree.Time) {
	end = never
	for id, hold := range f.in.State.Holds(tree.UUID{}) {
		if hold.Until == 0 || hold.Until > end {
			continue
		}
		c, _ := f.in.State.FindConsumer(id)
		if at := c.DeclaredEnd(hold); at < end {
			consumers, end = []tree.UUID{id}, at
		} else if at == end && len(consumers) < perRelease {
			consumers = append(consumers, id)
		}
	}
	return consumers, end
}

// Choose implements Handler.
func (f *Forecast) Choose(e *Entry, o Offer) (*tree.State, *tree.Error, error) {
	if f.stop() {
		return nil, nil, errStopped
	}
	s := o.State
	choice := *e.claim.choice
	choice.Request.MaxSteps, choice.Names = quickSteps, nil
	Shorten(&choice, s)
	placed, next, err := candidates.Choose(s, f.in.At, &choice)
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
func (f *Forecast) Accept(e *Entry) {
	f.in.State = apply(f.in.State, f.in.At, f.ops...)
	f.decided = append(f.decided, e)
	f.Starts[e.arrival] = f.in.At
}

// Reject implements Handler.
func (f *Forecast) Reject(e *Entry, _ *tree.Error, _ error) { f.decided = append(f.decided, e) }
