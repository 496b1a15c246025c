package scheduler

import (
	"slices"
	"sort"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A claim may use the reservation or the share of another in two cases, because it can't delay the other then:
//
//   - Backfill: its declared end is no later than the earliest time at which the other could start.
//   - It is nested in a job, and the other can't start before such a job has ended.
//
// A claim without a lease does not end with the job in which it is made, so it needs backfill. See also injob.go.

// A gap describes how reservations keep the claims of one shape from what is free.
type gap struct {
	// reservations are those in the way. There are none unless the shape would fit without them.
	reservations []*reservation
	// until is the latest end with which the shape fits now, or 0.
	until tree.Time
}

// gapOf returns the gap of an entry's shape at this point of the round.
func (r *Round) gapOf(e *Entry) gap {
	cached := &e.group.shape.cached.gap
	if !cached.isCurrent(r, r.changes) {
		cached.put(r.changes, r.findGap(e.claim))
	}
	return cached.value
}

func (r *Round) findGap(c *Claim) gap {
	if len(r.idle) == 0 {
		return gap{}
	}
	g := gap{reservations: r.inTheWay(c)}
	if len(g.reservations) == 0 || !r.fits(c, r.open) {
		return gap{}
	}
	var ends []tree.Time
	for _, res := range g.reservations {
		if res.backfillUntil > r.at {
			ends = append(ends, res.backfillUntil)
		}
	}
	slices.Sort(ends)
	ends = slices.Compact(ends)
	if n := sort.Search(len(ends), func(i int) bool { return !r.fits(c, r.openUntil(g, ends[i], false)) }); n > 0 {
		g.until = ends[n-1]
	}
	return g
}

// inTheWay returns the reservations that keep something idle which a claim might use.
func (r *Round) inTheWay(c *Claim) (found []*reservation) {
	below, _ := r.base.Find(tree.ByUUID(c.Below()))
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
func (r *Round) openUntil(g gap, end tree.Time, nested bool) *tree.State {
	s := r.open
	for _, res := range g.reservations {
		if end > res.backfillUntil && (!nested || !res.stuck) {
			s = hide(s, r.at, res.idle)
		}
	}
	return s
}

func (r *Round) fits(c *Claim, s *tree.State) bool {
	_, _, err := candidates.Choose(s, r.at, c.search(quickSteps))
	return err == nil
}

// endIfStarted returns the declared end of a claim that starts now, or never.
func (r *Round) endIfStarted(c *Claim) tree.Time { return c.end(r.at, r.base.LongestDuration(c.user)) }

// window returns the latest end with which an entry's claim could start at this point of the round. It is never if
// the claim needs no end, and 0 if none would do.
func (r *Round) window(e *Entry) tree.Time {
	c := e.claim
	if r.exceedsLimit(c) {
		return 0
	}
	until := never
	if e.group.shape.blockedIn == r.rounds || !r.fits(c, r.state) {
		until = r.gapOf(e).until
	}
	if until == 0 {
		return 0
	}
	for _, p := range r.limitPartsOf(c) {
		until = min(until, r.latestEndUnder(p.key, p.amount, c.isNested()))
	}
	if until <= r.at {
		return 0
	}
	return until
}

// tryBackfill accepts or rejects an entry whose end is within its window, or returns false if it has to wait.
func (r *Round) tryBackfill(e *Entry) bool {
	if end := r.endIfStarted(e.claim); end == never || end > r.window(e) || (r.settleFor(e) && end > r.window(e)) {
		return false
	}
	if e.group.shape.blockedIn != r.rounds && r.try(e, r.state, true) {
		return true
	}
	return r.tryGap(e)
}

// tryReserved accepts or rejects an entry that is within its limits but fits only with reserved resources, or returns
// false if it has to wait.
func (r *Round) tryReserved(e *Entry) bool {
	g := r.gapOf(e)
	if g.yieldsTo(e.claim) && r.try(e, r.openUntil(g, never, true), false) {
		return true
	}
	return r.tryGap(e)
}

// tryGap offers an entry the reserved resources that it may use because of its end.
func (r *Round) tryGap(e *Entry) bool {
	g, end := r.gapOf(e), r.endIfStarted(e.claim)
	nested := g.yieldsTo(e.claim) || (r.isBriefInOpenJob(e.claim) && g.isStuck())
	if end == never || (end > g.until && !nested) {
		return false
	}
	if r.settleFor(e) {
		return r.tryGap(e)
	}
	return r.try(e, r.openUntil(g, end, nested), true)
}

// settleFor calls settleTimes if an entry's gap may depend on a crowd, and reports whether the gap may have changed.
func (r *Round) settleFor(e *Entry) bool {
	return slices.ContainsFunc(r.crowded, func(res *reservation) bool { return res.owner.claim.sharesClassWith(e.claim) }) && r.settleTimes()
}

// yieldsTo reports whether a claim may use some of the reservations, however long it lasts.
func (g gap) yieldsTo(c *Claim) bool { return c.isNested() && g.isStuck() }

// isStuck reports whether some of the reservations wait for a job that can't end.
func (g gap) isStuck() bool {
	return slices.ContainsFunc(g.reservations, func(res *reservation) bool { return res.stuck })
}

// mayHaveEnd reports false if a window is costly, because it depends on the claims under a limit, and is of no use to
// the entries of a group.
func (r *Round) mayHaveEnd(entries []*Entry) bool {
	return len(r.shares.untimed) == 0 || slices.ContainsFunc(entries, func(e *Entry) bool { return r.endIfStarted(e.claim) != never })
}

// nextShort drops the entries of a blocked group up to the first that is short enough for backfill.
func (r *Round) nextShort(entries []*Entry) []*Entry {
	if len(entries) == 0 || !r.mayHaveEnd(entries) {
		return nil
	}
	until := r.window(entries[0])
	if until == 0 || until == never {
		return nil
	}
	longest := r.base.LongestDuration(entries[0].claim.user)
	for len(entries) > 0 && (entries[0].Skip || entries[0].claim.end(r.at, longest) > until) {
		entries = entries[1:]
	}
	return entries
}
