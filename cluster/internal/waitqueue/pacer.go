package waitqueue

import (
	"maps"
	"time"

	"github.com/treenode/treenode/cluster/internal/scheduler"
)

const (
	// quickWork is the longest that a plan or a verdict may take and still be repeated after every change.
	quickWork = 5 * time.Millisecond
	// confirmAfter is the shortest time between two checks that waiting still helps a shape.
	confirmAfter = time.Second
	// throttleCredit is how much time a throttle can save up for a burst.
	throttleCredit = time.Second
)

// A throttle limits some work to a part of the time, after a burst.
type throttle struct{ next time.Time }

func (t *throttle) ready(now time.Time) bool { return !now.Before(t.next) }

// charge records work that ran from start to end, and may take a fifth of the time after a burst of about 200 ms.
func (t *throttle) charge(start, end time.Time) { t.chargeTimes(5, start, end) }

// chargeTimes records work that may take one nth of the time, after a burst of one nth of a second.
func (t *throttle) chargeTimes(n int, start, end time.Time) {
	if earliest := start.Add(-throttleCredit); t.next.Before(earliest) {
		t.next = earliest
	}
	t.next = t.next.Add(time.Duration(n) * end.Sub(start))
}

// Pacer is a scheduler.Pacer that goes by how long work has taken. It is not safe for concurrent use.
type Pacer struct {
	now func() time.Time
	// Each has its own throttle, so that repeated work cannot delay that for a new shape.
	searches, first, repeated throttle
	// pauses has the times before which some work is not repeated.
	pauses map[scheduler.Work]time.Time
}

// NewPacer returns a Pacer that reads the time from now.
func NewPacer(now func() time.Time) *Pacer {
	return &Pacer{now: now, pauses: map[scheduler.Work]time.Time{}}
}

// Run implements scheduler.Pacer.
func (p *Pacer) Run(w scheduler.Work, f func()) bool {
	start, t := p.now(), p.throttleOf(w)
	if !t.ready(start) || start.Before(p.pauses[w]) {
		return false
	}
	f()
	end := p.now()
	t.charge(start, end)
	took := end.Sub(start)
	w.Repeated = true
	if took > quickWork {
		p.pauses[w] = end.Add(10 * took)
	}
	if w.Kind == scheduler.Judge || w.Kind == scheduler.Confirm {
		w.Kind = scheduler.Confirm
		p.pauses[w] = end.Add(max(confirmAfter, 100*took))
	}
	return true
}

func (p *Pacer) throttleOf(w scheduler.Work) *throttle {
	switch {
	case w.Kind == scheduler.Search:
		return &p.searches
	case w.Repeated:
		return &p.repeated
	}
	return &p.first
}

// Expire forgets the pauses that are over.
func (p *Pacer) Expire() {
	now := p.now()
	maps.DeleteFunc(p.pauses, func(_ scheduler.Work, until time.Time) bool { return !now.Before(until) })
}
