package scheduler

import (
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file shares the limits of projects and users among waiting claims, in the queue's order.

// limitKey identifies a limit. It has either a project or a user.
type limitKey struct{ project, user, class string }

func keyOf(l *tree.BeyondLimit) limitKey {
	if l.User != "" {
		return limitKey{user: l.User, class: l.Class}
	}
	return limitKey{project: l.Project, class: l.Class}
}

// A limitPart is an amount that counts towards a limit, if that is set.
type limitPart struct {
	key    limitKey
	amount int64
}

// partsOf returns what some allocations count towards the limits of their project and user.
func partsOf(project, user string, allocations []tree.AllocationOf) (parts []limitPart) {
	for _, a := range allocations {
		if user != "" {
			parts = append(parts, limitPart{limitKey{user: user, class: a.Class}, a.Amount})
		}
	}
	for _, a := range allocations {
		parts = append(parts, limitPart{limitKey{project: project, class: a.Class}, a.Amount})
	}
	return parts
}

// limitParts returns what a claim counts towards limits, those of its user first.
func (c *Claim) limitParts() []limitPart {
	totals := make([]tree.AllocationOf, len(c.amounts))
	for i, res := range c.amounts {
		totals[i] = tree.AllocationOf{Class: res.Class, Amount: res.Amount}
	}
	return partsOf(c.project, c.user, totals)
}

// beyond returns the rejection that more of a limit would get on s, or nil.
func beyond(s *tree.State, key limitKey, more int64) *tree.Error {
	if key.user != "" {
		return s.BeyondUser(key.user, key.class, more)
	}
	return s.Beyond(key.project, key.class, more)
}

// limitOf returns a limit and how much of it is used at this point of the round, or nil if it is not set.
func (r *Round) limitOf(key limitKey) *tree.BeyondLimit {
	const tooMuch = math.MaxInt64 / 2
	if rejected := beyond(r.open, key, tooMuch); rejected != nil {
		return rejected.Limit
	}
	return nil
}

func (r *Round) hasLimits() bool { return r.base.NumLimits()+r.base.NumUserLimits() > 0 }

// A share is what a round sets aside of some limits for one waiting claim.
type share struct {
	owner *Entry // nil for a refused claim whose holder is not back yet
	parts []limitPart
	// stuck is set if the owner can't start before a nested claim has.
	stuck bool
	// notBefore is a time before which the owner is known not to start, or 0.
	notBefore tree.Time
}

// yieldsTo reports whether a claim may use the share, however long it lasts.
func (s *share) yieldsTo(c *Claim) bool { return s.stuck && c.isNested() }

// shares are those of one round.
type shares struct {
	// needed has the sums of all shares, and stuck those of the stuck ones.
	needed, stuck map[limitKey]int64
	// untimed are the shares that are not in uses yet; see earliest.go.
	untimed []*share
	uses    map[limitKey][]limitUse
}

func newShares() shares {
	return shares{needed: map[limitKey]int64{}, stuck: map[limitKey]int64{}, uses: map[limitKey][]limitUse{}}
}

// total returns how much of a limit a claim must leave to earlier ones. A nested claim need not leave
// anything to those that wait for a nested claim themselves.
func (s *shares) total(key limitKey, nested bool) int64 {
	if nested {
		return s.needed[key] - s.stuck[key]
	}
	return s.needed[key]
}

// setAside keeps a share from later entries.
func (r *Round) setAside(s *share) {
	s.parts = slices.DeleteFunc(s.parts, func(p limitPart) bool { return r.limitOf(p.key) == nil })
	for _, p := range s.parts {
		r.shares.needed[p.key] += p.amount
		if s.stuck {
			r.shares.stuck[p.key] += p.amount
		}
	}
	if len(s.parts) > 0 {
		r.shares.untimed = append(r.shares.untimed, s)
	}
}

// aboveLimit returns the rejection of a claim that exceeds a limit all by itself.
func (r *Round) aboveLimit(c *Claim) *tree.Error {
	if !r.hasLimits() {
		return nil
	}
	for _, p := range c.limitParts() {
		if rejected := beyond(r.base, p.key, p.amount); rejected != nil && p.amount > rejected.Limit.Limit {
			return rejected
		}
	}
	return nil
}

// blockedByLimit returns the limit that leaves no room for a claim after the earlier ones.
func (r *Round) blockedByLimit(c *Claim) *tree.BeyondLimit {
	if !r.hasLimits() {
		return nil
	}
	for _, p := range c.limitParts() {
		if rejected := beyond(r.open, p.key, p.amount+r.shares.total(p.key, c.isNested())); rejected != nil {
			return rejected.Limit
		}
	}
	return nil
}

// exceedsLimit reports whether the running claims leave too little of a limit for a claim.
func (r *Round) exceedsLimit(c *Claim) bool {
	if !r.hasLimits() {
		return false
	}
	return slices.ContainsFunc(c.limitParts(), func(p limitPart) bool { return beyond(r.open, p.key, p.amount) != nil })
}

// keepShareWithRoom sets aside the share of an entry that has a reservation.
func (r *Round) keepShareWithRoom(e *Entry, res *reservation) {
	if !r.hasLimits() {
		return
	}
	s := &share{owner: e, parts: e.claim.limitParts(), stuck: res.stuck}
	if e.claim.isOnOneMachine(r.base) {
		s.notBefore = res.backfillUntil
	}
	r.setAside(s)
}

// keepShareAtLimit sets aside the share of an entry that a limit blocks, unless endless claims leave too
// little of that limit.
func (r *Round) keepShareAtLimit(e *Entry, l *tree.BeyondLimit) {
	key := keyOf(l)
	left := l.Limit - r.endlessShare(key) - r.ownPart(e.claim, l)
	if left < 0 {
		return
	}
	s := &share{owner: e, parts: e.claim.limitParts(), stuck: r.shares.stuck[key] > 0 || r.outerShares[key] > left}
	if l.User != "" { // a user at their limit must not stop the project
		s.parts = slices.DeleteFunc(s.parts, func(p limitPart) bool { return p.key.user == "" })
	}
	r.setAside(s)
}

// ownPart returns how much of the limit that blocks a claim the claim itself needs.
func (r *Round) ownPart(c *Claim, l *tree.BeyondLimit) int64 {
	return l.More - r.shares.total(keyOf(l), c.isNested())
}

// endlessShare returns how much of a limit endless claims use.
func (r *Round) endlessShare(key limitKey) (sum int64) {
	for _, use := range slices.Backward(r.runningUnder(key)) {
		if use.until != never {
			break
		}
		sum += use.amount
	}
	return sum
}
