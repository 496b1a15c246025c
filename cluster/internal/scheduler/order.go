package scheduler

import (
	"bytes"
	"cmp"
	"container/heap"

	"github.com/treenode/treenode/fsm/tree"
)

// In order of arrival, a round visits the entries by their arrival. In the fair order, it visits those that want
// GPUs by their users' scores, and only then by arrival. A score is the user's recent GPU time, plus turnTime for
// each GPU that the round has given the user so far.
//
// Scores say nothing about other resources. So an entry that wants no GPU goes as soon as it has arrived before
// the entry that would otherwise be next: no later arrival passes it, and it passes GPU entries only for as long
// as one that arrived after it does.

// turnTime is ten minutes, in microseconds.
const turnTime = 10 * 60 * 1e6

// Arrival is a place in the order of arrival.
type Arrival struct {
	Since tree.Time
	// ID orders equal times.
	ID tree.UUID
}

// Compare orders two arrivals.
func (a Arrival) Compare(o Arrival) int {
	return cmp.Or(cmp.Compare(a.Since, o.Since), bytes.Compare(a.ID[:], o.ID[:]))
}

// isFair reports whether a round is in the fair order, which needs GPU times.
func (in *Input) isFair() bool { return in.Fair && in.State.Rules() >= tree.RulesFifth }

// scoreAt returns a user's score at the beginning of a round. It looks a millisecond ahead, so that a claim which
// has just started ends a tie of its user, however soon the next round comes.
func scoreAt(s *tree.State, user string, at tree.Time) int64 {
	const lead = 1e3
	return s.GPUTime(user, at+lead)
}

// setScores gives the users the scores with which a round begins.
func (s *Scheduler) setScores(in *Input) {
	for name, u := range s.users {
		u.gpuTime, u.score = 0, 0
		if in.isFair() {
			u.gpuTime = in.State.GPUTime(name, in.At)
			u.score = scoreAt(in.State, name, in.At) + in.Given[name]*turnTime
		}
	}
}

// An itinerary has the entries that a round has yet to visit.
type itinerary struct {
	// scored are the groups that want GPUs, and unscored the others.
	scored, unscored cursors
}

func (s *Scheduler) itinerary() *itinerary {
	it := &itinerary{scored: make(cursors, 0, len(s.groups))}
	for _, g := range s.groups {
		switch entries := skip(g.entries); {
		case len(entries) == 0:
		case g.wantsGPUs():
			it.scored = append(it.scored, entries)
		default:
			it.unscored = append(it.unscored, entries)
		}
	}
	heap.Init(&it.scored)
	heap.Init(&it.unscored)
	return it
}

// visit calls f with the entry that is next, followed by the rest of its group, until none is left. f returns those
// of them that are still to be visited. It may raise the score of their user.
func (it *itinerary) visit(f func(entries []*Entry) []*Entry) {
	for len(it.scored)+len(it.unscored) > 0 {
		next := it.next()
		entries := (*next)[0]
		u := entries[0].group.user
		score := u.score
		if rest := skip(f(entries)); len(rest) > 0 {
			(*next)[0] = rest
			heap.Fix(next, 0)
		} else {
			heap.Pop(next)
		}
		if u.score != score && u.groups > 1 {
			heap.Init(&it.scored)
		}
	}
}

// next returns the heap whose first entry is next.
func (it *itinerary) next() *cursors {
	switch {
	case len(it.unscored) == 0:
		return &it.scored
	case len(it.scored) == 0, it.unscored[0][0].arrival.Compare(it.scored[0][0].arrival) < 0:
		return &it.unscored
	}
	return &it.scored
}

func (g *group) wantsGPUs() bool { return g.entries[0].claim.gpus > 0 }

// score returns the score by which the entry is ordered.
func (e *Entry) score() int64 {
	if e.claim.gpus == 0 {
		return 0
	}
	return e.group.user.score
}

// skip drops the leading entries that rounds ignore.
func skip(entries []*Entry) []*Entry {
	for len(entries) > 0 && entries[0].Skip {
		entries = entries[1:]
	}
	return entries
}

// cursors is a heap of the remaining entries of some groups, ordered by the first of each.
type cursors [][]*Entry

// Len implements heap.Interface.
func (c cursors) Len() int { return len(c) }

// Less implements heap.Interface.
func (c cursors) Less(i, j int) bool {
	a, b := c[i][0], c[j][0]
	if a.score() != b.score() {
		return a.score() < b.score()
	}
	return a.arrival.Compare(b.arrival) < 0
}

// Swap implements heap.Interface.
func (c cursors) Swap(i, j int) { c[i], c[j] = c[j], c[i] }

// Push implements heap.Interface.
func (c *cursors) Push(x any) {
	entries, _ := x.([]*Entry)
	*c = append(*c, entries)
}

// Pop implements heap.Interface. Rounds have no use for the value.
func (c *cursors) Pop() any {
	*c = (*c)[:len(*c)-1]
	return nil
}
