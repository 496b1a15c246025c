package scheduler

import (
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/holdrule"
)

// A service may have thousands of locks or small pools, each with claims that wait for as long as the holders live. While
// nothing in its pool is free, a group has nothing to keep, so it is parked: rounds do not visit it.
//
// The group is active again when something in the pool is free, when its claims may need a share of a limit, or when it gets a
// new claim, as it does with each poll of a client. Any other change, such as a shorter longest duration, takes effect only then.
//
// Its reservation still matters to the plans of later entries for the same pool, and to extensions of the pool's claims.
// A round restores it for those. A claim for a lock has neither a reservation nor a share.

// A parking says when a parked group must be active again.
type parking struct {
	// path is the top of the group's pool, and its ancestors.
	path []tree.UUID
	// providers is as in Claim.numProviders. A new provider may be outside the pool.
	providers int64
}

// IsLock reports whether the claim is for locks alone.
func (c *Claim) IsLock() bool { return len(c.amounts) == 1 && c.amounts[0].Class == holdrule.LockClass }

// ClaimsOnlyLocks reports whether a transaction claims locks, and nothing else.
func ClaimsOnlyLocks(txn tree.Txn) bool {
	var all []tree.AllocationOf
	for _, op := range txn.Ops {
		claim, _ := op.(tree.Claim)
		for _, c := range claim.Consumers {
			all = append(all, c.Allocations...)
		}
	}
	return len(all) > 0 && !slices.ContainsFunc(all, func(a tree.AllocationOf) bool { return a.Class != holdrule.LockClass })
}

// heldLock returns the only provider that can serve a claim, if that is a lock which is held.
func (r *Round) heldLock(c *Claim) (lock tree.Provider, ok bool) {
	if !c.IsLock() || c.isInJob() {
		return lock, false
	}
	lock, exists := r.real.Find(tree.ByUUID(c.Below()))
	return lock, exists && standsAlone(lock) && len(lock.Aggregates()) == 0 && c.findsFull(r.real, lock.UUID())
}

// standsAlone reports whether a provider has neither a parent nor children.
func standsAlone(p tree.Provider) bool {
	for range p.Children() {
		return false
	}
	return p.IsRoot()
}

// findsFull reports whether a subtree has a class of the claim, but nothing free of its classes that is in service.
func (c *Claim) findsFull(s *tree.State, pool tree.UUID) bool {
	top, exists := s.Find(tree.ByUUID(pool))
	hasClass := false
	return exists && !anyBelow(top, func(p tree.Provider) bool {
		return slices.ContainsFunc(c.amounts, func(res candidates.Resource) bool {
			inventory, _ := p.Inventory(res.Class)
			hasClass = hasClass || inventory.Used > 0
			return inventory.Used < inventory.Capacity() && !s.Service().Out(p)
		})
	}) && hasClass
}

// numProviders counts the providers of the claim's classes. It is 0 for a lock, because locks come and go all the time.
func (c *Claim) numProviders(s *tree.State) (n int64) {
	if c.IsLock() {
		return 0
	}
	for _, res := range c.amounts {
		n += numWithClass(s, res.Class)
	}
	return n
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
	if sh.reserved == nil || ((sh.reserved.behind || sh.reserved.owner != e) && slices.ContainsFunc(r.inForce, isActiveRival)) {
		return
	}
	if top, ok := r.poolOf(c); ok && c.findsFull(r.real, top.UUID()) && !r.needsShare(r.base, c) {
		r.park(e.group, parking{pathOf(top), c.numProviders(r.real)})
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
	for g, p := range r.parked {
		c := g.entries[0].claim
		if r.needsShare(r.base, c) || (changed && (c.numProviders(r.real) != p.providers || !c.findsFull(r.real, p.path[0]))) {
			r.activate(g)
			r.activateRivals(g.entries[0])
		}
	}
}

// restoreParked makes the reservations of the parked groups whose first entries are selected, in their order.
func (r *Round) restoreParked(selects func(first *Entry, p parking) bool) {
	var entries []*Entry
	for g, p := range r.parked {
		if first := skip(g.entries); len(first) > 0 && g.shape.blockedIn != r.rounds && !first[0].claim.IsLock() && selects(first[0], p) {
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
	var path []tree.UUID // stays empty if the entry may use any pool
	if top, ok := r.poolOf(e.claim); ok {
		path = pathOf(top)
	}
	r.restoreParked(func(first *Entry, p parking) bool {
		overlaps := len(path) == 0 || slices.Contains(path, p.path[0]) || slices.Contains(p.path, path[0])
		return overlaps && first.compareTurn(e) < 0 && e.claim.sharesClassWith(first.claim)
	})
}

// restoreBehind makes the reservations of the parked groups that may wait for a running claim.
func (r *Round) restoreBehind(c tree.Consumer) {
	var above []tree.UUID
	for _, a := range c.Allocations() {
		above = append(above, pathOf(a.Provider)...)
	}
	r.restoreParked(func(_ *Entry, p parking) bool { return slices.Contains(above, p.path[0]) })
}
