package scheduler

import (
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A reservation is a set of resources on which a claim will fit once their current claims have ended.
// It is applied only to a round's hypothetical state, where it hides those resources from later
// entries.
type reservation struct {
	machine tree.UUID // the first machine that lacks room
	parts   []*part
	// marks are the plannedMarks at the time of the plan.
	marks []bool
	// refused is the claim from which the reservation was made, if it was not planned.
	refused tree.UUID
	// behind is set if the claim also needs what earlier ones have reserved. It reserves what they leave.
	behind bool

	// The remaining fields describe the latest round in which the reservation was in force.
	round uint64
	owner *Entry
	// lacking are the parts without room, and idle is what is free but kept for the owner.
	lacking []*part
	idle    []Amount
	// substitute is false if other providers than the planned ones have turned out not to do.
	substitute bool
	// backfillUntil is the earliest time at which there may be room: that by the declared ends, if all
	// other timed and leased claims ended now.
	backfillUntil tree.Time
	// stuck is set if there will be no room before a nested claim has been served.
	stuck bool
}

// reserve hides from later entries what e needs.
func (r *Round) reserve(e *Entry) {
	if !r.keepRefused(e) {
		r.replan(e)
	}
	res := e.group.shape.reserved
	if res == nil || r.yields(e, res) {
		return
	}
	res.round, res.owner = r.rounds, e
	r.inForce = append(r.inForce, res)
	r.enforce(res)
}

// enforce hides a reservation in the round's state, and notes what it keeps idle and when it will have room.
func (r *Round) enforce(res *reservation) {
	supplies := make([][]int64, len(res.parts))
	res.substitute = false // if all parts had room with substitutes, the claim would not be waiting
	for i, p := range res.parts {
		supplies[i] = p.supply(r.state)
		res.substitute = res.substitute || p.match(supplies[i], true) == nil
	}
	var hidden []Amount
	res.lacking, res.idle = nil, nil
	for i, p := range res.parts {
		taken := p.match(supplies[i], res.substitute)
		if taken == nil {
			res.lacking = append(res.lacking, p)
		}
		for k, id := range p.usable {
			free, all := supplies[i][k], int64(math.MaxInt64)
			if taken != nil {
				free, all = taken[k], taken[k]
			} else if free > p.most[k] { // such as the other shares of an idle GPU
				free, all = p.most[k], p.most[k]
			}
			if all > 0 {
				hidden = append(hidden, Amount{id, p.class, all})
			}
			if free > 0 {
				res.idle = append(res.idle, Amount{id, p.class, free})
			}
		}
	}
	if len(res.lacking) > 0 {
		res.machine = res.lacking[0].machine
	}
	r.setTimes(res)
	if len(res.idle) > 0 {
		r.idle = append(r.idle, res)
	}
	r.state = hide(r.state, r.at, hidden)
	r.derivation.addAmounts(hidden)
	r.changes++
}

// setTimes sets the times of a reservation that is about to be hidden.
func (r *Round) setTimes(res *reservation) {
	s := r.stateFor(res)
	res.backfillUntil, res.stuck = 0, false
	for _, p := range res.lacking {
		res.backfillUntil = max(res.backfillUntil, p.roomAt(s, p.mightSuffice, func(c tree.Consumer) tree.Time { return max(r.at, r.earliestEnd(c)) }))
	}
	if len(r.outer) > 0 {
		res.stuck = never == res.roomAt(s, res.substitute, func(c tree.Consumer) tree.Time {
			if r.outer[c.UUID()] {
				return never
			}
			return r.endOf(c, r.at)
		})
	}
	if res.behind { // it can't start before one of those that it waits for has
		soonest := never
		for _, earlier := range r.inForce[:slices.Index(r.inForce, res)] {
			if earlier.overlaps(res) {
				soonest, res.stuck = min(soonest, earlier.backfillUntil), res.stuck || earlier.stuck
			}
		}
		res.backfillUntil = max(res.backfillUntil, soonest)
	}
	if res.backfillUntil == never || r.base.Rules() < tree.RulesFifth { // older members can't record a backfill
		res.backfillUntil = 0
	}
}

// stateFor returns the state on which a reservation was planned.
func (r *Round) stateFor(res *reservation) *tree.State {
	if res.behind {
		return r.open
	}
	return r.state
}

func (res *reservation) overlaps(o *reservation) bool {
	return slices.ContainsFunc(res.parts, func(a *part) bool {
		return slices.ContainsFunc(o.parts, func(b *part) bool { return a.machine == b.machine && a.class == b.class })
	})
}

// certain returns the time at which declared ends guarantee room for a reservation that is behind no other, or never.
func (r *Round) certain(res *reservation) tree.Time {
	return res.roomAt(r.state, true, func(c tree.Consumer) tree.Time { return r.endOf(c, never) })
}

func (res *reservation) roomAt(s *tree.State, substitute bool, endOf func(tree.Consumer) tree.Time) (at tree.Time) {
	for _, p := range res.parts {
		at = max(at, p.roomAt(s, func(supply []int64) bool { return p.match(supply, substitute) != nil }, endOf))
	}
	return at
}

// endOf returns when a claim ends, or undeclared if it has only a lease.
func (r *Round) endOf(c tree.Consumer, undeclared tree.Time) tree.Time {
	switch hold, _ := c.Hold(); {
	case !r.ends(r.state, c.UUID()):
		return never
	case hold.Until == 0:
		return undeclared
	default:
		return max(r.at, c.DeclaredEnd(hold))
	}
}

// yields reports whether an entry does without its reservation in this round. In the fair order, claims
// that compete for the same machines have one reservation, that of the first: with one for each size of
// claim, several machines would drain while light users wait.
func (r *Round) yields(e *Entry, res *reservation) bool {
	if !r.fair || !res.refused.IsZero() || e.claim.isOnOneMachine(r.base) {
		return false
	}
	for _, first := range r.roaming {
		competes := slices.ContainsFunc(first.lacking, func(p *part) bool { return e.claim.wants(p.class) })
		if competes && first.machine != res.machine && r.couldUse(e, first.machine) && r.couldUse(first.owner, res.machine) {
			return true
		}
	}
	r.roaming = append(r.roaming, res)
	return false
}

// couldUse reports whether an entry's request would fit on a machine if that were idle.
func (r *Round) couldUse(e *Entry, machine tree.UUID) bool {
	cached := &e.group.shape.cached.machines
	if !cached.isCurrent(r, r.epoch) {
		cached.put(r.epoch, map[tree.UUID]bool{})
	}
	fits, known := cached.value[machine]
	if known {
		return fits
	}
	request := e.claim.search(quickSteps).Request
	if p, _ := r.base.Find(tree.ByUUID(machine)); request.Below.IsZero() || slices.Contains(pathOf(p), request.Below) {
		request.Below = machine
		explained, err := candidates.Explain(r.base, &request)
		fits = err == nil && explained.Found+explained.Taken > 0
	}
	cached.value[machine] = fits
	return fits
}

// keepRefused reserves the claim that an entry had to give back, and reports whether it still may. No
// plan would do that, because nothing says when the refused devices will be free.
func (r *Round) keepRefused(e *Entry) bool {
	sh, refused := e.group.shape, &e.Refused
	isGone := func(a tree.AllocationOf) bool {
		p, ok := r.state.Find(a.Provider)
		return !ok || slices.Contains(e.claim.choice.Request.Avoid, MachineOf(p)) // the entry has given that machine up
	}
	if len(refused.Allocations) == 0 || r.at >= e.RefusedUntil || slices.ContainsFunc(refused.Allocations, isGone) {
		if sh.reserved != nil && !sh.reserved.refused.IsZero() {
			sh.dropPlan()
		}
		return false
	}
	if sh.reserved == nil || sh.reserved.refused != refused.Consumer {
		res := r.newReservation(e.claim, tree.Claim{Consumers: []tree.ConsumerClaim{{Allocations: refused.Allocations}}})
		res.refused = refused.Consumer
		if res.machine.IsZero() {
			res.machine = res.parts[0].machine
		}
		sh.owner, sh.reserved = e, res
	}
	return true
}

// replan makes the reservation of e's shape, unless it was made for the same states.
func (r *Round) replan(e *Entry) {
	sh := e.group.shape
	planned, key := &sh.cached.planned, r.planVersion(e.claim)
	if !planned.isCurrent(r, key) {
		r.paced(Plan, e.claim, planned.filled, func() {
			old := sh.reserved
			sh.reserved = r.nextReservation(e.claim, old)
			planned.put(key, struct{}{})
			if old != nil && sh.reserved == nil { // the verdict must not be postponed
				sh.cached.verdict = cache[version, verdict]{}
			}
		})
	}
	if planned.filled {
		sh.owner = e
	}
}

// nextReservation returns the reservation that follows old, which may be nil. In order of arrival, a claim
// stays on its machine unless declared ends guarantee room sooner elsewhere, so that it never has to wait
// for a later claim. In the fair order, which lets later claims go first anyway, it takes the best machine.
func (r *Round) nextReservation(c *Claim, old *reservation) *reservation {
	var next *reservation
	placed, err := r.place(c, r.state)
	behind := isNoRoom(err) && r.state != r.open
	if behind {
		placed, err = r.place(c, r.open)
	}
	if err == nil {
		next = r.newReservation(c, placed)
		next.behind = behind
		if next.machine.IsZero() {
			next = nil
		}
	}
	if old == nil || isNoRoom(err) || !r.valid(old) || !r.suits(old, c) {
		return next
	}
	kept := r.renewed(old, c)
	if next == nil {
		return kept
	}
	if r.fair || old.behind || behind || r.certain(next) < r.certain(kept) {
		return next
	}
	return kept
}

// renewed returns a reservation of the same amounts as a valid one, with the providers that could supply them now.
// So it also covers a GPU that was added to its machine.
func (r *Round) renewed(old *reservation, c *Claim) *reservation {
	res := r.newReservation(c, tree.Claim{Consumers: []tree.ConsumerClaim{{Allocations: old.planned()}}})
	res.behind = old.behind
	return res
}

// planned returns what the plan takes of each provider.
func (res *reservation) planned() (planned []tree.AllocationOf) {
	for _, p := range res.parts {
		for i, amount := range p.amounts {
			if amount > 0 {
				planned = append(planned, tree.AllocationOf{Provider: tree.ByUUID(p.usable[i]), Class: p.class, Amount: amount})
			}
		}
	}
	return planned
}

// suits reports whether a claim still accepts the devices of its reservation. It does not once a GPU has broken,
// or a planned provider has changed in a trait or an aggregate that the claim names.
func (r *Round) suits(res *reservation, c *Claim) bool {
	for _, p := range res.parts {
		for _, id := range p.usable {
			provider, ok := r.state.Find(tree.ByUUID(id))
			if ok && !candidates.Substitutes(r.state, &c.choice.Request, p.class, provider)(provider) {
				return false
			}
		}
	}
	return slices.Equal(res.marks, res.plannedMarks(r.state, &c.choice.Request))
}

// valid reports whether a reservation will still be fulfilled by waiting. One whose parts are
// all free is not valid: the claim does not fit there, or it would have been served.
func (r *Round) valid(res *reservation) bool {
	endOf := func(c tree.Consumer) tree.Time { return r.endOf(c, 1) } // any time but 0 and never will do
	at := res.roomAt(r.state, false, endOf)
	if res.behind {
		return at == never && res.roomAt(r.open, false, endOf) != never
	}
	return at != 0 && at != never
}
