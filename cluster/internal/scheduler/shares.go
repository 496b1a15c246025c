package scheduler

import "github.com/treenode/treenode/fsm/tree"

// This file shares the limits of projects and users among waiting claims, in the queue's order.

// limitKey identifies a limit. It has either a project or a user.
type limitKey struct{ project, user, class string }

func keyOf(l *tree.BeyondLimit) limitKey {
	if l.User != "" {
		return limitKey{user: l.User, class: l.Class}
	}
	return limitKey{project: l.Project, class: l.Class}
}

// limitsOf returns the limits that apply to a class of a claim, the user's first.
func limitsOf(project, user, class string) []limitKey {
	if user == "" {
		return []limitKey{{project: project, class: class}}
	}
	return []limitKey{{user: user, class: class}, {project: project, class: class}}
}

// aboveLimit returns the rejection of a claim that exceeds a limit all by itself.
func (r *Round) aboveLimit(c *Claim) *tree.Error {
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

func (r *Round) hasLimits() bool { return r.base.NumLimits()+r.base.NumUserLimits() > 0 }

// blockedByLimit returns the limit that leaves no room for a claim after the earlier ones.
func (r *Round) blockedByLimit(c *Claim) *tree.BeyondLimit {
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
func (r *Round) setAsideFor(c *Claim, key limitKey) int64 {
	if len(c.within) > 0 {
		return r.needed[key] - r.stuck[key]
	}
	return r.needed[key]
}

// chargeLimits sets aside the part of its user's limits, and optionally of its project's, that a
// waiting claim needs, so that later claims cannot use it.
func (r *Round) chargeLimits(c *Claim, project, stuck bool) {
	if !r.hasLimits() {
		return
	}
	charge := func(key limitKey, amount int64) {
		r.needed[key] += amount
		if stuck {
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
func (r *Round) waitForLimit(c *Claim, l *tree.BeyondLimit) {
	key := keyOf(l)
	left := l.Limit - r.endlessShare(key) - (l.More - r.setAsideFor(c, key))
	if left >= 0 {
		project := l.User == "" // a user at their limit must not stop the project
		r.chargeLimits(c, project, r.stuck[key] > 0 || r.outerShares[key] > left)
	}
}

// endlessShare returns how much of a limit claims without an end use.
func (r *Round) endlessShare(key limitKey) int64 {
	cached := &r.cached.endless
	if !cached.isCurrent(r, r.epoch) {
		cached.put(r.epoch, map[limitKey]int64{})
	}
	share, known := cached.value[key]
	if known {
		return share
	}
	filter := &tree.Choice{Owned: tree.Owned{Projects: []string{key.project}}}
	if key.user != "" {
		filter.Owned = tree.Owned{Users: []string{key.user}}
	}
	for c := range r.base.ConsumersAmong(filter, tree.UUID{}) {
		if filter.Holds(c) && !r.ends(r.base, c.UUID()) {
			share += totalOf(c, key.class)
		}
	}
	cached.value[key] = share
	return share
}

// totalOf returns how much of a class a consumer has.
func totalOf(c tree.Consumer, class string) (total int64) {
	for _, a := range c.Allocations() {
		if a.Class == class {
			total += a.Amount
		}
	}
	return total
}

// addShares adds a claim to the shares of its project and its user.
func addShares(shares map[limitKey]int64, c tree.Consumer) {
	for _, a := range c.Allocations() {
		for _, key := range limitsOf(c.Project(), c.User(), a.Class) {
			shares[key] += a.Amount
		}
	}
}
