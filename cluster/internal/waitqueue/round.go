package waitqueue

import (
	"container/heap"
	"errors"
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
	state   *tree.State // with the earlier entries' choices and reservations
	// reserved identifies the reservations in state.
	reserved checksums
	// needed is how much of each project and user limit is set aside for earlier entries that still
	// wait.
	needed map[limitKey]int64
}

// limitKey identifies a limit. It has either a project or a user.
type limitKey struct{ project, user, class string }

// Round evaluates the entries in ticket order. The state must include the choices that are
// proposed but not yet applied, and at is the cluster's time. Round returns the state with the
// round's choices, in which the reserved resources are unavailable.
func (s *Scheduler) Round(state *tree.State, at tree.Time, h Handler) *tree.State {
	s.rounds++
	r := round{Scheduler: s, handler: h, at: at, base: state, state: state, needed: map[limitKey]int64{}}
	pending := make(cursors, 0, len(s.groups))
	for _, g := range s.groups {
		if c := skip(g.entries); len(c) > 0 {
			pending = append(pending, c)
		}
	}
	heap.Init(&pending)
	for len(pending) > 0 {
		var rest []*Entry
		if r.evaluate(pending[0]) {
			rest = skip(pending[0][1:])
		}
		if len(rest) > 0 {
			pending[0] = rest
			heap.Fix(&pending, 0)
		} else {
			heap.Pop(&pending)
		}
	}
	return r.state
}

// evaluate accepts, rejects or blocks entries[0]. The other entries are the rest of its group. It
// reports whether the round should evaluate them too.
func (r *round) evaluate(entries []*Entry) bool {
	e := entries[0]
	g, sh := e.group, e.group.shape
	g.cause, g.limit = ForTurn, nil
	if rejected := r.base.BeyondDuration(e.claim.user, e.claim.choice.For); rejected != nil {
		r.handler.Reject(e, rejected, nil) // the others of its group may have other durations
		return true
	}
	if rejected := r.aboveLimit(e.claim); rejected != nil {
		r.rejectAll(entries, rejected)
		return false
	}
	if g.limit = r.blockedByLimit(e.claim); g.limit != nil {
		g.cause = ForLimit
		r.chargeLimits(e.claim, g.limit.User == "") // a user at their limit must not stop the project
	} else {
		if sh.blockedIn != r.rounds {
			if r.try(e) {
				return true
			}
			sh.blockedIn = r.rounds
			r.reserve(e)
		}
		if !sh.undecided {
			g.cause = ForRoom
		}
		// Without a reservation the claim may wait for long, for example for a machine that is
		// out of service, and must not stop the rest of its project.
		if sh.reserved != nil {
			r.chargeLimits(e.claim, true)
		}
	}
	if r.neverFits(e) {
		r.rejectAll(entries, &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1, Message: "the claim would not fit even on idle machines"})
	}
	return false
}

// try accepts or rejects an entry, or returns false if the entry has to wait for room.
func (r *round) try(e *Entry) bool {
	sh := e.group.shape
	next, rejected, err := r.handler.Choose(e, r.state, quickSteps)
	sh.undecided = false
	if errors.Is(err, candidates.ErrTooHard) {
		start := r.now()
		if sh.undecided = start.Before(sh.nextSearch) || !r.searches.ready(start); sh.undecided {
			return false
		}
		next, rejected, err = r.handler.Choose(e, r.state, 0)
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
		r.state, sh.feasible = next, true
		r.handler.Accept(e)
	case rejected.Code == tree.CodeCapacityExceeded || rejected.Code == tree.CodeLimitExceeded:
		return false
	case r.state == r.base:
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

// aboveLimit returns the rejection of a claim that exceeds a limit all by itself.
func (r *round) aboveLimit(c *Claim) *tree.Error {
	for _, res := range c.amounts {
		if rejected := r.base.Beyond(c.project, res.Class, res.Amount); rejected != nil && res.Amount > rejected.Limit.Limit {
			return rejected
		}
		if rejected := r.base.BeyondUser(c.user, res.Class, res.Amount); rejected != nil && res.Amount > rejected.Limit.Limit {
			return rejected
		}
	}
	return nil
}

// blockedByLimit returns the limit that leaves no room for a claim after the earlier ones.
func (r *round) blockedByLimit(c *Claim) *tree.BeyondLimit {
	for _, res := range c.amounts {
		if rejected := r.state.BeyondUser(c.user, res.Class, res.Amount+r.needed[limitKey{user: c.user, class: res.Class}]); rejected != nil {
			return rejected.Limit
		}
	}
	for _, res := range c.amounts {
		if rejected := r.state.Beyond(c.project, res.Class, res.Amount+r.needed[limitKey{project: c.project, class: res.Class}]); rejected != nil {
			return rejected.Limit
		}
	}
	return nil
}

// chargeLimits sets aside the part of its user's limits, and optionally of its project's, that a
// waiting claim needs, so that later claims cannot use it.
func (r *round) chargeLimits(c *Claim, project bool) {
	if r.state.NumLimits()+r.state.NumUserLimits() == 0 {
		return
	}
	for _, res := range c.amounts {
		if c.user != "" {
			r.needed[limitKey{user: c.user, class: res.Class}] += res.Amount
		}
		if project {
			r.needed[limitKey{project: c.project, class: res.Class}] += res.Amount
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

// cursors is a heap of the remaining entries of each group, ordered by their first ticket.
type cursors [][]*Entry

// Len implements heap.Interface.
func (c cursors) Len() int { return len(c) }

// Less implements heap.Interface.
func (c cursors) Less(i, j int) bool { return c[i][0].ticket.compare(c[j][0].ticket) < 0 }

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
