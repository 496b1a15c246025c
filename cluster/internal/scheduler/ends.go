package scheduler

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

const (
	// undeclared is the end of a job that has only a lease.
	undeclared tree.Time = 0
	// never is the time of something that waiting does not bring about.
	never tree.Time = math.MaxInt64

	second tree.Time = 1e6
	hour             = 60 * 60 * second
)

// endOf returns when a claim gives back its resources: at its declared end, at an undeclared time, or never. It is the
// only source of ends for plans, backfill, limits and forecasts.
func (s *Scheduler) endOf(state *tree.State, c tree.Consumer) tree.Time {
	if !s.ends(state, c.UUID()) {
		return never
	}
	hold, _ := c.Hold()
	return c.DeclaredEnd(hold)
}

// certainEnd is like endOf, but a job without a declared end goes on for ever.
func (r *Round) certainEnd(c tree.Consumer) tree.Time {
	return max(r.at, cmp.Or(r.endOf(r.state, c), never))
}

// backfillEnd is like endOf, but a job without a declared end has its assumedEnd.
func (r *Round) backfillEnd(c tree.Consumer) tree.Time {
	end := r.endOf(r.state, c)
	if end == undeclared {
		return assumedEnd(c.CreatedAt(), r.at)
	}
	if end != never && c.CreatedAt() < r.at {
		end -= r.handover
	}
	return max(r.at, end)
}

// assumedEnd returns when backfill takes a job without a declared end to finish: after as long again as it has run,
// but within an hour. Otherwise one such job would keep the rest of a reserved machine idle.
func assumedEnd(started, now tree.Time) tree.Time { return now + min(hour, max(0, now-started)) }

// An ending is the declared end of a claim.
type ending struct {
	at tree.Time
	// jobSince is the start of a job, or never for a timed claim.
	jobSince tree.Time
	consumer tree.UUID
}

// compare orders equal ends: timed claims come first, and a job comes before those that it may run inside.
func (e ending) compare(o ending) int {
	return cmp.Or(cmp.Compare(e.at, o.at), cmp.Compare(o.jobSince, e.jobSince), slices.Compare(e.consumer[:], o.consumer[:]))
}

// endingsOf returns the declared ends of some consumers, the earliest first.
func (s *Scheduler) endingsOf(state *tree.State, consumers iter.Seq[tree.UUID]) (all []ending) {
	for id := range consumers {
		c, exists := state.FindConsumer(id)
		if !exists {
			continue
		}
		if end := s.endOf(state, c); end != undeclared && end != never {
			e := ending{at: end, jobSince: never, consumer: id}
			if hold, _ := c.Hold(); hold.Lease != 0 {
				e.jobSince = c.CreatedAt()
			}
			all = append(all, e)
		}
	}
	slices.SortFunc(all, ending.compare)
	return all
}
