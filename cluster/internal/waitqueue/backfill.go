package waitqueue

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A claim may use what is reserved for another in two cases, because it can't delay the other then:
//
//   - Backfill: its declared end is no later than the earliest time at which the other could start.
//   - It is nested in a job, and the other can't start before such a job has ended.

// A gap describes how reservations keep the claims of one shape from what is free.
type gap struct {
	changes uint64 // of the scheduler, when the gap was found
	// reservations are those in the way. There are none unless the shape would fit without them.
	reservations []*reservation
	// until is the latest end with which the shape fits now, or 0.
	until tree.Time
}

// gapOf returns the gap of an entry's shape at this point of the round.
func (r *round) gapOf(e *Entry) *gap {
	g := &e.group.shape.gap
	if g.changes == r.changes {
		return g
	}
	*g = gap{changes: r.changes}
	if len(r.idle) == 0 {
		return g
	}
	inTheWay := r.inTheWay(e.claim)
	if len(inTheWay) == 0 || !r.fits(e.claim, r.open) {
		return g
	}
	var ends []tree.Time
	for _, res := range inTheWay {
		if res.backfillUntil > r.at {
			ends = append(ends, res.backfillUntil)
		}
	}
	slices.Sort(ends)
	ends, g.reservations = slices.Compact(ends), inTheWay
	if n := sort.Search(len(ends), func(i int) bool { return !r.fits(e.claim, r.openUntil(g, ends[i], false)) }); n > 0 {
		g.until = ends[n-1]
	}
	return g
}

// inTheWay returns the reservations that keep something idle which a claim might use.
func (r *round) inTheWay(c *Claim) (found []*reservation) {
	below, _ := r.base.Find(tree.ByUUID(c.below()))
	path := pathOf(below)
	reaches := func(p *part) bool {
		return (len(path) == 0 || len(p.path) == 0 || slices.Contains(p.path, path[0]) || slices.Contains(path, p.machine)) && c.wants(p.class)
	}
	for _, res := range r.idle {
		if slices.ContainsFunc(res.parts, reaches) {
			found = append(found, res)
		}
	}
	return found
}

// openUntil returns the state for a claim with the given end: it lacks what the claim may not use.
func (r *round) openUntil(g *gap, end tree.Time, nested bool) *tree.State {
	s := r.open
	for _, res := range g.reservations {
		if end > res.backfillUntil && (!nested || !res.stuck) {
			s = hide(s, r.at, res.idle)
		}
	}
	return s
}

func (r *round) fits(c *Claim, s *tree.State) bool {
	_, _, err := candidates.Choose(s, r.at, c.search(quickSteps))
	return err == nil
}

// tryReserved accepts or rejects an entry that fits only with reserved resources, or returns false if it has
// to wait.
func (r *round) tryReserved(e *Entry) bool {
	g := r.gapOf(e)
	if len(g.reservations) == 0 {
		return false
	}
	nested := len(e.claim.within) > 0 && slices.ContainsFunc(g.reservations, func(res *reservation) bool { return res.stuck })
	if nested && r.try(e, r.openUntil(g, never, true)) {
		return true
	}
	end := e.claim.end(r.at, r.base.LongestDuration(e.claim.user))
	if end > g.until && (!nested || end == never) {
		return false
	}
	e.backfill = true
	defer func() { e.backfill = false }()
	return r.try(e, r.openUntil(g, end, nested))
}

// nextShort drops the entries of a blocked group up to the first that is short enough for backfill.
func (r *round) nextShort(entries []*Entry) []*Entry {
	if len(entries) == 0 {
		return nil
	}
	until := r.gapOf(entries[0]).until
	if until == 0 {
		return nil
	}
	longest := r.base.LongestDuration(entries[0].claim.user)
	for len(entries) > 0 && (entries[0].Skip || entries[0].claim.end(r.at, longest) > until) {
		entries = entries[1:]
	}
	return entries
}

// take records the choice that the handler has made for an entry on s. next is s with that choice.
func (r *round) take(e *Entry, s, next *tree.State) {
	r.changes++
	if sh := e.group.shape; sh.blockedIn != r.rounds { // the next of its shape plans anew
		sh.owner, sh.reserved = nil, nil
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

// claimOps returns the operations that repeat a claim which was made in s.
func claimOps(c *Claim, s *tree.State, at tree.Time) []tree.Op {
	claim := tree.Claim{Consumers: slices.Clone(c.choice.Consumers)}
	ops := []tree.Op{claim}
	for i := range claim.Consumers {
		id := claim.Consumers[i].Consumer
		consumer, ok := s.FindConsumer(id)
		if !ok {
			return nil
		}
		claim.Consumers[i].Allocations = allocationsOf(consumer)
		if hold, ends := consumer.Hold(); ends {
			ops = append(ops, tree.SetHold{Consumer: id, For: max(0, int64(hold.Until-at)), Lease: hold.Lease})
			if hold.HoldTerms != (tree.HoldTerms{}) {
				ops = append(ops, tree.SetHoldTerms{Consumer: id, HoldTerms: hold.HoldTerms})
			}
		}
	}
	return ops
}

func allocationsOf(c tree.Consumer) (all []tree.AllocationOf) {
	for _, a := range c.Allocations() {
		all = append(all, tree.AllocationOf{Provider: tree.ByUUID(a.Provider.UUID()), Class: a.Class, Amount: a.Amount})
	}
	return all
}

// ChangesBackfill reports whether a transaction gives a new end or lease to a claim that got in by backfill.
func ChangesBackfill(s *tree.State, txn tree.Txn) bool {
	return slices.ContainsFunc(txn.Ops, func(op tree.Op) bool {
		set, ok := op.(tree.SetHold)
		if !ok || set.For == 0 && set.Lease == 0 {
			return false
		}
		hold, _ := s.HoldOf(set.Consumer)
		return hold.Backfill
	})
}

// checkExtensions returns a rejection if a transaction, which leads to next, lets a claim that got in by
// backfill end too late for a reservation.
func (r *round) checkExtensions(txn tree.Txn, next *tree.State) *tree.Error {
	for i, op := range txn.Ops {
		set, _ := op.(tree.SetHold)
		before, _ := r.base.FindConsumer(set.Consumer)
		after, _ := next.FindConsumer(set.Consumer)
		old, _ := r.base.HoldOf(set.Consumer)
		hold, ends := next.HoldOf(set.Consumer)
		if !old.Backfill || !ends {
			continue
		}
		latest, end := never, after.DeclaredEnd(hold)
		for _, res := range r.inForce {
			if slices.ContainsFunc(res.lacking, func(p *part) bool { return p.waitsFor(before) }) {
				latest = min(latest, max(res.backfillUntil, before.DeclaredEnd(old)))
			}
		}
		if old.Until == 0 || latest == never || end != 0 && end <= latest {
			continue
		}
		left := time.Duration(max(0, latest-r.at-(before.DeclaredEnd(old)-old.Until))) * time.Microsecond
		return &tree.Error{Code: tree.CodeCapacityExceeded, Op: i, Field: "for_seconds", Consumer: set.Consumer.String(), Message: fmt.Sprintf(
			"the claim was allowed to start early because it would end before a waiting claim needs its resources; it may last at most %v more", left.Truncate(time.Second))}
	}
	return nil
}

// waitsFor reports whether a claim holds something that the part could use.
func (p *part) waitsFor(c tree.Consumer) bool {
	return slices.ContainsFunc(p.usable, func(id tree.UUID) bool { return amountOf(c, id, p.class) > 0 })
}
