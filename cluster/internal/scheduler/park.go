package scheduler

import (
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

// A service may have thousands of locks or small pools, each with claims that wait for as long as the holders live. While
// nothing in its pool is free, a group has nothing to keep, so it is parked: rounds do not visit it.
//
// The group is active again when something in the pool is free, when its claims can use more than that pool, when they may need
// a share of a limit, or when it gets a new claim, as it does with each poll of a client. Any other change, such as a shorter
// longest duration, takes effect only then.
//
// Its reservation still matters to the plans of later entries for the same pool, and to transactions that extend or take over the
// pool's claims. A round restores it for those. A claim for a lock has neither a reservation nor a share.

// A parking says when a parked group must be active again.
type parking struct {
	top     uint32   // the number of the pool's top
	classes []uint32 // those of the group
}

// A poolChecker checks many pools of one state.
type poolChecker struct {
	state   *tree.State
	walker  tree.TwinWalker
	members []tree.Provider
}

func newPoolChecker(s *tree.State) *poolChecker {
	return &poolChecker{state: s, walker: tree.TwinWalker{Enough: tree.OneTwin}}
}

// parkingIn returns the parking for a claim in a pool, and reports whether that is full.
func (k *poolChecker) parkingIn(top tree.Provider, c *Claim) (p parking, full bool) {
	p = parking{top: top.Number()}
	for _, res := range c.amounts {
		if class, known := k.state.ClassNumber(res.Class); known {
			p.classes = append(p.classes, class)
		}
	}
	return p, k.isFull(&p)
}

// isFull reports whether a pool has claims for the classes, and nothing free of them that is in service.
func (k *poolChecker) isFull(p *parking) (hasClaims bool) {
	top, exists := k.state.ByNumber(p.top)
	if !exists {
		return false
	}
	k.members = k.walker.AppendSubtree(top, k.members[:0])
	for _, member := range k.members {
		for _, class := range p.classes {
			free, capacity, _ := member.FreeOf(class)
			if free > 0 && !k.state.Service().IsOut(member) {
				return false
			}
			hasClaims = hasClaims || free < capacity
		}
	}
	return hasClaims
}

// IsLock reports whether the claim is for locks alone.
func (c *Claim) IsLock() bool { return len(c.amounts) == 1 && c.amounts[0].Class == holdrule.LockClass }

// ClaimsOnlyLocks reports whether a transaction claims locks, and nothing else.
func ClaimsOnlyLocks(txn tree.Txn) bool {
	all := claimedBy(txn)
	return len(all) > 0 && !slices.ContainsFunc(all, func(a tree.AllocationOf) bool { return a.Class != holdrule.LockClass })
}

// heldLock returns the parking for a claim that only one provider can serve, if that is a lock which is held.
func (r *Round) heldLock(c *Claim) (_ parking, held bool) {
	if !c.IsLock() || c.isInJob() {
		return parking{}, false
	}
	lock, exists := r.real.Find(tree.ByUUID(c.Below()))
	if !exists || !standsAlone(lock) || len(lock.Aggregates()) > 0 {
		return parking{}, false
	}
	return r.pools.parkingIn(lock, c)
}

// standsAlone reports whether a provider has neither a parent nor children.
func standsAlone(p tree.Provider) bool {
	for range p.Children() {
		return false
	}
	return p.IsRoot()
}

// needsShare reports whether a limit of a claim is too low for all waiting claims together.
func (s *Scheduler) needsShare(state *tree.State, c *Claim) bool {
	if c.IsLock() || state.NumLimits()+state.NumUserLimits() == 0 {
		return false
	}
	return slices.ContainsFunc(c.limitParts, func(p limitPart) bool { return beyond(state, p.key, s.requested[p.key]) != nil })
}

// parkIfFull parks the group of an entry that has found no room, if nothing is free that the entry could keep.
func (r *Round) parkIfFull(e *Entry) {
	c, sh := e.claim, e.group.shape
	if r.uncached || c.isInJob() || c.IsLock() || sh.undecided {
		return
	}
	// An active entry may give up at any time what this one waits for behind it.
	isActiveRival := func(res *reservation) bool {
		return res.owner.group != e.group && !r.isParked(res.owner.group) && res.owner.claim.competes(c)
	}
	if res := sh.reserved; res != nil && (res.behind || res.owner != e) && slices.ContainsFunc(r.inForce, isActiveRival) {
		return
	}
	if top, ok := r.poolOf(c); ok && !r.needsShare(r.base, c) {
		if p, full := r.pools.parkingIn(top, c); full {
			r.park(e.group, p)
		}
	}
}

// park takes a group out of the rounds.
func (s *Scheduler) park(g *group, p parking) {
	delete(s.active, g)
	s.parked[g] = p
}

// activate makes rounds visit a group.
func (s *Scheduler) activate(g *group) {
	delete(s.parked, g)
	s.active[g] = true
}

func (s *Scheduler) isParked(g *group) bool {
	_, parked := s.parked[g]
	return parked
}

// activateRivals activates the groups whose reservations may change with that of an entry.
func (s *Scheduler) activateRivals(e *Entry) {
	if len(s.parked) == 0 || e.group.blockedIn == 0 {
		return
	}
	for _, g := range s.subtrees.rivals(e.claim) {
		if g.entries[0].claim.sharesClassWith(e.claim) {
			s.activate(g)
		}
	}
}

// activateFreed activates the parked groups that the round must visit. last is the round before, or nil.
func (r *Round) activateFreed(last *Round) {
	changed := last == nil || last.real != r.real
	full := map[*shape]bool{} // many users may wait for the same pool
	for g, p := range r.parked {
		c := g.entries[0].claim
		isFull, known := full[g.shape]
		if changed && !known {
			isFull = r.isStillFull(c, &p)
			if g.shape.groups > 1 {
				full[g.shape] = isFull
			}
		}
		if (changed && !isFull) || r.needsShare(r.base, c) {
			r.activate(g)
			r.activateRivals(g.entries[0])
		}
	}
}

// isStillFull reports whether the pool in which a claim was parked is full, and is still all that the claim can use.
func (r *Round) isStillFull(c *Claim, p *parking) bool {
	switch {
	case !r.pools.isFull(p):
		return false
	case c.IsLock():
		return true
	case c.Below().IsZero():
		root, ok := r.onlyTreeOf(c)
		return ok && root.Number() == p.top
	}
	top, _ := r.base.ByNumber(p.top)
	return !r.reachesBeyond(c, top)
}

// restoreParked makes the reservations of those groups that are parked and whose first entries are selected, in their order.
func (r *Round) restoreParked(groups []*group, selects func(first *Entry) bool) {
	var entries []*Entry
	for _, g := range groups {
		if first := skip(g.entries); r.isParked(g) && len(first) > 0 && !first[0].claim.IsLock() && selects(first[0]) {
			entries = append(entries, first[0])
		}
	}
	slices.SortFunc(entries, (*Entry).compareTurn)
	for _, e := range entries {
		if sh := e.group.shape; sh.blockedIn != r.rounds {
			sh.blockedIn = r.rounds
			sh.reserved = r.reserve(e)
		}
	}
}

// restoreBefore makes the reservations of the parked groups that are before an entry, and may compete with it.
func (r *Round) restoreBefore(e *Entry) {
	if len(r.parked) == 0 {
		return
	}
	var rivals []*group
	if top, ok := r.poolOf(e.claim); ok {
		rivals = r.groupsAbove(top)
		for _, p := range e.claim.survey(top).providers[1:] {
			rivals = append(rivals, r.subtrees[p.UUID()]...)
		}
	} else {
		rivals = slices.Collect(maps.Keys(r.parked))
	}
	r.restoreParked(rivals, func(first *Entry) bool { return first.compareTurn(e) < 0 && e.claim.sharesClassWith(first.claim) })
}

// restoreBehind makes the reservations of the parked groups that may wait for an allocation.
func (r *Round) restoreBehind(a tree.Allocation) {
	r.restoreParked(r.groupsAbove(a.Provider), func(first *Entry) bool { return first.claim.wants(a.Class) })
}

// groupsAbove returns the groups whose claims may use all of a provider's subtree.
func (s *Scheduler) groupsAbove(p tree.Provider) (groups []*group) {
	for _, id := range append(pathOf(p), tree.UUID{}) {
		groups = append(groups, s.subtrees[id]...)
	}
	return groups
}
