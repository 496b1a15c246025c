package scheduler

import (
	"container/heap"
	"errors"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// Input is what a round depends on, besides the entries.
type Input struct {
	// State must include the choices that are proposed but not yet applied. At is the cluster's time.
	State *tree.State
	At    tree.Time
	// Fair orders the entries by their users' recent GPU time, and only then by arrival. It has no effect on a
	// state without GPU times.
	Fair bool
	// Withheld is what no entry may get.
	Withheld []Amount
	// Returning are refused claims whose holders are about to wait again. No entry may get their resources, or
	// their share of a limit.
	Returning []Refused
	// Pacer may postpone expensive work. If it is nil, all work is done at once.
	Pacer Pacer
}

// An Offer is what a round lets an entry choose from.
type Offer struct {
	State *tree.State
	// MaxSteps, if not 0, limits the search.
	MaxSteps int
	// Backfill is set if the claim may use what is kept for others, because of its end. It must record that in
	// its tree.HoldTerms.
	Backfill bool
}

// Handler chooses providers for the entries of one round, and is notified of the round's decisions.
type Handler interface {
	// Choose places an entry's claim on the offered state, and returns the state with that claim. The
	// rejection has CodeCapacityExceeded if there is no room. If the search needs more than the offer's
	// steps, the error is candidates.ErrTooHard.
	Choose(e *Entry, o Offer) (next *tree.State, rejected *tree.Error, err error)
	// Accept reports that it is the entry's turn, with the choice just made. Later entries of
	// this round cannot get the same resources.
	Accept(e *Entry)
	// Reject reports that waiting cannot help the entry, with a rejection or an error.
	Reject(e *Entry, rejected *tree.Error, err error)
}

// Round is one pass over the entries. It is valid until the next one begins.
type Round struct {
	*Scheduler
	handler Handler
	pacer   Pacer
	at      tree.Time
	fair    bool

	base  *tree.State // at the start of the round
	open  *tree.State // with the earlier entries' choices, and without what is unavailable
	state *tree.State // open, without what the earlier entries have reserved
	// derivation identifies the steps that have led from base to open and state.
	derivation digest

	// inForce are the reservations in state, in their order. idle are those that keep something free, and
	// roaming those that another machine could replace.
	inForce, idle, roaming []*reservation
	// outer holds the claims of the jobs whose nested claims wait, and outerShares how much of each limit they use.
	outer       map[tree.UUID]bool
	outerShares map[limitKey]int64
	// needed is how much of each project and user limit is set aside for earlier entries that still
	// wait. stuck is how much of that is for entries that can't start before a nested claim has.
	needed, stuck map[limitKey]int64
}

// Round evaluates the entries in order, and tells h its decisions. The caller removes the decided entries, or
// sets their Skip.
func (s *Scheduler) Round(in Input, h Handler) *Round {
	r := s.begin(in, h)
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
	r.handler = nil
	s.forgetIfEmpty()
	return r
}

// begin returns a round that has evaluated no entry yet.
func (s *Scheduler) begin(in Input, h Handler) *Round {
	r := &Round{
		Scheduler: s, handler: h, pacer: in.Pacer, at: in.At, fair: in.Fair && in.State.Rules() >= tree.RulesFifth, base: in.State, open: in.State,
		outer: map[tree.UUID]bool{}, outerShares: map[limitKey]int64{}, needed: map[limitKey]int64{}, stuck: map[limitKey]int64{},
	}
	if s.latest == nil || s.latest.base != r.base {
		s.epoch++
	}
	s.latest = r
	s.rounds++
	s.changes++
	for _, refused := range in.Returning {
		for _, a := range refused.Allocations {
			r.withhold(Amount{a.Provider.UUID, a.Class, a.Amount})
			for _, key := range limitsOf(refused.Project, refused.User, a.Class) {
				r.needed[key] += a.Amount
			}
		}
	}
	for _, a := range in.Withheld {
		r.withhold(a)
	}
	r.state = r.open
	for name, u := range s.users {
		u.gpuTime = 0
		if r.fair {
			u.gpuTime = r.base.GPUTime(name, r.at)
		}
	}
	return r
}

// withhold keeps an amount from all entries.
func (r *Round) withhold(a Amount) {
	r.open = hide(r.open, r.at, []Amount{a})
	r.derivation.addAmounts([]Amount{a})
	r.derivation.add(0) // a reservation of the same amount leads to another open state
}

// addOuter notes the claim of a job whose nested claim waits.
func (r *Round) addOuter(id tree.UUID) {
	c, ok := r.base.FindConsumer(id)
	if !ok || r.outer[id] {
		return
	}
	r.outer[id] = true
	addShares(r.outerShares, c)
}

// evaluate accepts, rejects or blocks entries[0]. The other entries are the rest of its group. It returns
// those that the round should still evaluate.
func (r *Round) evaluate(entries []*Entry) []*Entry {
	e := entries[0]
	g := e.group
	if g.blockedIn == r.rounds { // e is short enough to pass the first of its group
		if r.blockedByLimit(e.claim) != nil {
			return nil
		}
		r.tryReserved(e)
		return r.nextShort(entries[1:])
	}
	g.why, g.gapUntil = Explanation{Cause: ForTurn}, 0
	if rejected := r.base.BeyondDuration(e.claim.user, e.claim.choice.For); rejected != nil && e.claim.choice.Lease == 0 {
		r.handler.Reject(e, rejected, nil) // the others of its group may have other durations
		return entries[1:]
	}
	if rejected := r.aboveLimit(e.claim); rejected != nil {
		r.rejectAll(entries, rejected)
		return nil
	}
	if l := r.blockedByLimit(e.claim); l != nil {
		g.why = Explanation{Cause: ForLimit, Limit: l, Reserved: l.Used+l.More-r.setAsideFor(e.claim, keyOf(l)) <= l.Limit}
	} else if r.tryRoom(e) {
		return entries[1:]
	}
	return r.block(entries)
}

// block keeps the shares that the first entry of a group needs, or rejects the group if it can never fit. It
// returns the entries that the round should still evaluate.
func (r *Round) block(entries []*Entry) []*Entry {
	e := entries[0]
	g := e.group
	g.blockedIn = r.rounds
	v := r.judge(e)
	g.why.Obstacle = v.obstacle
	switch res := g.shape.reserved; {
	case v.never:
		r.rejectAll(entries, &tree.Error{Code: tree.CodeCapacityExceeded, Op: -1, Message: "the claim would not fit even on idle machines"})
	case v.helpless: // it may wait for long, and must not stop the rest of its project
	case g.why.Limit != nil:
		r.waitForLimit(e.claim, g.why.Limit)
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
func (r *Round) tryRoom(e *Entry) bool {
	g, sh := e.group, e.group.shape
	first := sh.blockedIn != r.rounds
	if first && r.try(e, r.state, false) {
		return true
	}
	if !sh.undecided && r.tryReserved(e) {
		return true
	}
	if !sh.undecided {
		gap := r.gapOf(e)
		g.why, g.gapUntil = Explanation{Cause: ForRoom, Reserved: len(gap.reservations) > 0}, gap.until
	}
	if first {
		sh.blockedIn = r.rounds
		r.reserve(e)
	}
	return false
}

// try accepts or rejects an entry, or returns false if s has no room for it.
func (r *Round) try(e *Entry, s *tree.State, backfill bool) bool {
	sh := e.group.shape
	next, rejected, err := r.handler.Choose(e, Offer{State: s, MaxSteps: quickSteps, Backfill: backfill})
	sh.undecided = false
	if errors.Is(err, candidates.ErrTooHard) {
		sh.undecided = !r.paced(Search, e.claim, sh.searchedInVain, func() {
			next, rejected, err = r.handler.Choose(e, Offer{State: s, Backfill: backfill})
			sh.searchedInVain = next == nil
		})
		if sh.undecided {
			return false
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
		if _, again, _ := r.handler.Choose(e, Offer{State: r.base, MaxSteps: quickSteps}); again != nil && again.Code == rejected.Code {
			r.handler.Reject(e, again, nil)
		}
	}
	return true
}

// take records the choice that the handler has made for an entry on s. next is s with that choice.
func (r *Round) take(e *Entry, s, next *tree.State) {
	r.changes++
	r.derivation.add(r.changes) // no other round has the same choice
	if sh := e.group.shape; sh.blockedIn != r.rounds {
		sh.dropPlan()
	}
	if len(r.inForce) == 0 {
		r.open, r.state = next, next
		return
	}
	r.open = apply(r.open, r.at, claimOps(e.claim, next, r.at)...)
	if s == r.state {
		r.state = next
		return
	}
	r.state, r.idle = r.open, nil
	for _, res := range r.inForce {
		r.enforce(res)
	}
}

func (r *Round) rejectAll(entries []*Entry, rejected *tree.Error) {
	for _, e := range entries {
		if !e.Skip {
			r.handler.Reject(e, rejected, nil)
		}
	}
}
