package waitqueue

import (
	"math"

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

// aboveLimit returns the rejection of a claim that exceeds a limit all by itself.
func (r *round) aboveLimit(c *Claim) *tree.Error {
	if !r.hasLimits() {
		return nil
	}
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

func (r *round) hasLimits() bool { return r.base.NumLimits()+r.base.NumUserLimits() > 0 }

// blockedByLimit returns the limit that leaves no room for a claim after the earlier ones.
func (r *round) blockedByLimit(c *Claim) *tree.BeyondLimit {
	if !r.hasLimits() {
		return nil
	}
	for _, res := range c.amounts {
		if rejected := r.state.BeyondUser(c.user, res.Class, res.Amount+r.setAsideFor(c, limitKey{user: c.user, class: res.Class})); rejected != nil {
			return rejected.Limit
		}
	}
	for _, res := range c.amounts {
		if rejected := r.state.Beyond(c.project, res.Class, res.Amount+r.setAsideFor(c, limitKey{project: c.project, class: res.Class})); rejected != nil {
			return rejected.Limit
		}
	}
	return nil
}

// setAsideFor returns how much of a limit a claim must leave to earlier ones. A nested claim need not leave
// anything to those that wait for a nested claim themselves.
func (r *round) setAsideFor(c *Claim, key limitKey) int64 {
	if len(c.within) > 0 {
		return r.needed[key] - r.stuck[key]
	}
	return r.needed[key]
}

// chargeLimits sets aside the part of its user's limits, and optionally of its project's, that a
// waiting claim needs, so that later claims cannot use it.
func (r *round) chargeLimits(c *Claim, project, stuck bool) {
	if !r.hasLimits() {
		return
	}
	charge := func(key limitKey, amount int64) {
		if r.needed[key] += amount; stuck {
			r.stuck[key] += amount
		}
	}
	for _, res := range c.amounts {
		if c.user != "" {
			charge(limitKey{user: c.user, class: res.Class}, res.Amount)
		}
		if project {
			charge(limitKey{project: c.project, class: res.Class}, res.Amount)
		}
	}
}

// waitForLimit sets aside what a claim needs that a limit blocks, unless claims without an end leave too
// little of that limit.
func (r *round) waitForLimit(c *Claim, l *tree.BeyondLimit) {
	key := keyOf(l)
	left := l.Limit - r.endlessShare(key) - (l.More - r.setAsideFor(c, key))
	if left >= 0 {
		project := l.User == "" // a user at their limit must not stop the project
		r.chargeLimits(c, project, r.stuck[key] > 0 || r.outerShares[key] > left)
	}
}

// endlessShare returns how much of a limit claims without an end use. It may be a second old, because it
// takes a pass over all holds.
func (r *round) endlessShare(key limitKey) int64 {
	if r.endless == nil || r.now().Sub(r.endlessSince) >= replanAfter {
		r.endless, r.endlessSince = map[limitKey]int64{}, r.now()
	}
	if share, ok := r.endless[key]; ok {
		return share
	}
	if r.endingShares == nil {
		r.endingShares = map[limitKey]int64{}
		for id := range allHolds(r.base) {
			if c, ok := r.base.FindConsumer(id); ok && r.ends(r.base, id) {
				addShares(r.endingShares, c)
			}
		}
	}
	const tooMuch = math.MaxInt64 / 2
	exceeded := r.base.Beyond(key.project, key.class, tooMuch)
	if key.user != "" {
		exceeded = r.base.BeyondUser(key.user, key.class, tooMuch)
	}
	if exceeded != nil {
		r.endless[key] = exceeded.Limit.Used - r.endingShares[key]
	}
	return r.endless[key]
}

// addShares adds a claim to the shares of its project and its user.
func addShares(shares map[limitKey]int64, c tree.Consumer) {
	for _, a := range c.Allocations() {
		shares[limitKey{project: c.Project(), class: a.Class}] += a.Amount
		if c.User() != "" {
			shares[limitKey{user: c.User(), class: a.Class}] += a.Amount
		}
	}
}
