package waitqueue

import (
	"container/heap"
	"errors"
	"maps"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// Handler chooses providers for the entries of one round, and is notified of the round's decisions.
type Handler interface {
	// Choose places an entry's claim on a state, and returns the state with that claim. The
	// rejection has CodeCapacityExceeded if there is no room. If maxSteps is not 0 and the search
	// needs more, the error is candidates.ErrTooHard.
	Choose(e *Entry, s *tree.State, maxSteps int) (next *tree.State, rejected *tree.Error, err error)
	// Accept reports that it is the entry's turn, with the choice just made. Later entries of
	// this round cannot get the same resources.
	Accept(e *Entry)
	// Reject reports that waiting cannot help the entry, with a rejection or an error.
	Reject(e *Entry, rejected *tree.Error, err error)
}

// round is one pass over the queue.
type round struct {
	*Scheduler
	handler Handler
	at      tree.Time
	base    *tree.State // at the start of the round
	open    *tree.State // with the earlier entries' choices, and without what is unavailable
	state   *tree.State // open, without what the earlier entries have reserved
	// revision changes with base.
	revision uint64
	// reserved identifies the reservations in state. idle are those that keep something free, and roaming
	// those that another machine could replace.
	reserved      checksums
	idle, roaming []*reservation
	// outer holds the claims of the jobs whose nested claims wait.
	outer map[tree.UUID]bool
	// needed is how much of each project and user limit is set aside for earlier entries that still
	// wait. stuck is how much of that is for entries that can't start before a nested claim has.
	needed, stuck map[limitKey]int64
	// outerShares is how much of each limit the outer claims use.
	// endingShares is the same for all timed and leased claims; it is nil until it is needed.
	outerShares, endingShares map[limitKey]int64
	// fair is set if the round is in the fair order, which needs GPU times.
	fair bool
}

// Round evaluates the entries in the scheduler's order. The state must include the choices that are
// proposed but not yet applied, and at is the cluster's time.
func (s *Scheduler) Round(state *tree.State, at tree.Time, h Handler) { s.round(state, at, h) }

func (s *Scheduler) round(state *tree.State, at tree.Time, h Handler) *round {
	s.rounds++
	s.changes++
	s.inForce, s.roundAt = nil, at
	r := &round{
		Scheduler: s, handler: h, at: at, base: state, open: state, revision: 2 * state.Revision(), fair: s.fair && state.Rules() >= tree.RulesFifth,
		outer: map[tree.UUID]bool{}, needed: map[limitKey]int64{}, stuck: map[limitKey]int64{}, outerShares: map[limitKey]int64{},
	}
	if s.tentative {
		r.revision++
	}
	maps.Copy(r.needed, s.setAside)
	for _, a := range s.unavailable {
		r.open = hide(r.open, at, []amount{a})
	}
	r.state = r.open
	if r.fair {
		for name, u := range s.users {
			u.gpuTime = state.GPUTime(name, at)
		}
	}
	pending := make(cursors, 0, len(s.groups))
	for _, g := range s.groups {
		if c := skip(g.entries); len(c) > 0 {
			pending = append(pending, c)
			for _, id := range c[0].claim.within {
				r.addOuter(id)
			}
		}
	}
	heap.Init(&pending)
	for len(pending) > 0 {
		if rest := skip(r.evaluate(pending[0])); len(rest) > 0 {
			pending[0] = rest
			heap.Fix(&pending, 0)
		} else {
			heap.Pop(&pending)
		}
	}
	return r
}

// addOuter notes the claim of a job whose nested claim waits.
func (r *round) addOuter(id tree.UUID) {
	c, ok := r.base.FindConsumer(id)
	if !ok || r.outer[id] {
		return
	}
	r.outer[id] = true
	addShares(r.outerShares, c)
}

// evaluate accepts, rejects or blocks entries[0]. The other entries are the rest of its group. It returns
// those that the round should still evaluate.
func (r *round) evaluate(entries []*Entry) []*Entry {
	e := entries[0]
	g := e.group
	if g.blockedIn == r.rounds { // e is short enough to pass the first of its group
		if r.blockedByLimit(e.claim) != nil {
			return nil
		}
		r.tryReserved(e)
		return r.nextShort(entries[1:])
	}
	g.cause, g.limit, g.outlook, g.gapUntil = ForTurn, nil, Outlook{}, 0
	if rejected := r.base.BeyondDuration(e.claim.user, e.claim.choice.For); rejected != nil && e.claim.choice.Lease == 0 {
		r.handler.Reject(e, rejected, nil) // the others of its group may have other durations
		return entries[1:]
	}
	if rejected := r.aboveLimit(e.claim); rejected != nil {
		r.rejectAll(entries, rejected)
		return nil
	}
	if g.limit = r.blockedByLimit(e.claim); g.limit != nil {
		g.cause, g.outlook.Reserved = ForLimit, g.limit.Used+g.limit.More-r.setAsideFor(e.claim, keyOf(g.limit)) <= g.limit.Limit
	} else if r.tryRoom(e) {
		return entries[1:]
	}
	g.blockedIn = r.rounds
	v := r.judge(e)
	g.outlook.Obstacle = v.obstacle
	switch res := g.shape.reserved; {
	case v.never:
		r.rejectAll(entries, &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1, Message: "the claim would not fit even on idle machines"})
	case v.helpless: // it may wait for long, and must not stop the rest of its project
	case g.limit != nil:
		r.waitForLimit(e.claim, g.limit)
	default:
		if res != nil && res.round == r.rounds && (!res.behind || len(res.idle) > 0) {
			r.chargeLimits(e.claim, true, res.stuck)
		}
		return r.nextShort(entries[1:])
	}
	return nil
}

// tryRoom accepts or rejects an entry that is within its limits. Otherwise it notes why the entry waits,
// reserves what it needs, and returns false.
func (r *round) tryRoom(e *Entry) bool {
	g, sh := e.group, e.group.shape
	first := sh.blockedIn != r.rounds
	if first && r.try(e, r.state) || !sh.undecided && r.tryReserved(e) {
		return true
	}
	if !sh.undecided {
		gap := r.gapOf(e)
		g.cause, g.outlook.Reserved, g.gapUntil = ForRoom, len(gap.reservations) > 0, gap.until
	}
	if first {
		sh.blockedIn = r.rounds
		r.reserve(e)
	}
	return false
}

// try accepts or rejects an entry, or returns false if s has no room for it.
func (r *round) try(e *Entry, s *tree.State) bool {
	sh := e.group.shape
	next, rejected, err := r.handler.Choose(e, s, quickSteps)
	sh.undecided = false
	if errors.Is(err, candidates.ErrTooHard) {
		start := r.now()
		if sh.undecided = start.Before(sh.nextSearch) || !r.searches.ready(start); sh.undecided {
			return false
		}
		next, rejected, err = r.handler.Choose(e, s, 0)
		end := r.now()
		r.searches.charge(start, end)
		if next == nil {
			sh.nextSearch = end.Add(10 * end.Sub(start))
		}
	}
	switch {
	case err != nil:
		r.handler.Reject(e, nil, err)
	case rejected == nil:
		r.take(e, s, next)
		r.handler.Accept(e)
	case rejected.Code == tree.CodeCapacityExceeded || rejected.Code == tree.CodeLimitExceeded:
		return false
	case s == r.base:
		r.handler.Reject(e, rejected, nil)
	default:
		// The conflict, such as a duplicate name, may be with a hypothetical choice. Reject the entry
		// only if it also occurs on the real state.
		if _, again, _ := r.handler.Choose(e, r.base, quickSteps); again != nil && again.Code == rejected.Code {
			r.handler.Reject(e, again, nil)
		}
	}
	return true
}

func (r *round) rejectAll(entries []*Entry, rejected *tree.Error) {
	for _, e := range entries {
		if !e.Skip {
			r.handler.Reject(e, rejected, nil)
		}
	}
}

// throttled runs work if t allows it, and returns how long it took.
func (r *round) throttled(t *throttle, work func()) (took time.Duration, ran bool) {
	start := r.now()
	if !t.ready(start) {
		return 0, false
	}
	work()
	end := r.now()
	t.charge(start, end)
	return end.Sub(start), true
}

// skip drops the leading entries that rounds ignore.
func skip(entries []*Entry) []*Entry {
	for len(entries) > 0 && entries[0].Skip {
		entries = entries[1:]
	}
	return entries
}

// cursors is a heap of the remaining entries of each group, ordered by the first of them.
type cursors [][]*Entry

// Len implements heap.Interface.
func (c cursors) Len() int { return len(c) }

// Less implements heap.Interface.
func (c cursors) Less(i, j int) bool { return c[i][0].compare(c[j][0]) < 0 }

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
