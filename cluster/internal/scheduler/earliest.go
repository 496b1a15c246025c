package scheduler

import (
	"cmp"
	"slices"
	"sort"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// This file finds the earliest time at which the owner of a share could start, and so how long others may use
// that share. It supposes that every claim without a declared end finishes now. Rounds do this work only for an entry
// that has room, and that nothing but shares keeps waiting.

// A limitUse is an amount of a limit that is certain to be in use, or kept, until some time.
type limitUse struct {
	until  tree.Time
	amount int64
	// share is nil for a running claim.
	share *share
}

// runningUnder returns how the claims of r.base use a limit, the earliest end first. The caller must not modify
// the result.
func (r *Round) runningUnder(key limitKey) []limitUse {
	cached := &r.cached.running
	if !cached.isCurrent(r, r.epoch) {
		cached.put(r.epoch, map[limitKey][]limitUse{})
	}
	uses, known := cached.value[key]
	if known {
		return uses
	}
	filter := &tree.Choice{Owned: tree.Owned{Projects: []string{key.project}}}
	if key.user != "" {
		filter.Owned = tree.Owned{Users: []string{key.user}}
	}
	for c := range r.base.ConsumersAmong(filter, tree.UUID{}) {
		if !filter.Holds(c) {
			continue
		}
		if amount := totalOf(c, key.class); amount > 0 {
			uses = append(uses, limitUse{until: r.earliestEnd(c), amount: amount})
		}
	}
	slices.SortFunc(uses, func(a, b limitUse) int { return cmp.Compare(a.until, b.until) })
	cached.value[key] = uses
	return uses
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

// earliestEnd returns the time before which a claim is not expected to end, or 0 if it may end at any moment.
func (r *Round) earliestEnd(c tree.Consumer) tree.Time {
	if !r.ends(r.state, c.UUID()) {
		return never
	}
	hold, _ := c.Hold()
	// A user's longest duration cuts off a job that has declared no end. It says nothing about when that finishes.
	// Shorten keeps declared ends before that time.
	if hold.Lease != 0 && hold.Until == c.CreatedAt()+tree.Time(r.base.LongestDuration(c.User())) {
		return 0
	}
	return c.DeclaredEnd(hold)
}

// usesOf returns the running claims under a limit, and the shares that have a time, the earliest first.
func (r *Round) usesOf(key limitKey) []limitUse {
	uses, known := r.shares.uses[key]
	if !known {
		uses = slices.Clone(r.runningUnder(key))
		r.shares.uses[key] = uses
	}
	return uses
}

// timeShares finds the earliest start for each share that has none yet. Each depends on those before it.
func (r *Round) timeShares() {
	for _, s := range r.shares.untimed {
		until := r.earliestStart(s)
		for _, p := range s.parts {
			uses := r.usesOf(p.key)
			i := sort.Search(len(uses), func(i int) bool { return uses[i].until > until })
			r.shares.uses[p.key] = slices.Insert(uses, i, limitUse{until, p.amount, s})
		}
	}
	r.shares.untimed = nil
}

// earliestStart returns the time before which the owner of a share can't start, or 0.
func (r *Round) earliestStart(s *share) tree.Time {
	if s.owner == nil {
		return 0
	}
	c := s.owner.claim
	start := max(s.notBefore, r.earliestRoom(s.owner))
	for _, p := range c.limitParts() {
		start = max(start, r.earliestUnder(p, c))
	}
	for _, p := range c.limitParts() {
		r.estimatesChange = min(r.estimatesChange, r.missesBackfill(p, c, start))
	}
	return start
}

// missesBackfill returns when it becomes too late for a claim to use a share that its earliest start counts on, or
// never. That start may then move, so that others can use the claim's own share for longer.
func (r *Round) missesBackfill(p limitPart, c *Claim, start tree.Time) tree.Time {
	if r.limitOf(p.key) == nil {
		return never
	}
	at, end := never, r.endIfStarted(c)
	for _, use := range slices.Backward(r.usesOf(p.key)) {
		if use.until <= start || use.until < end {
			break
		}
		if use.share != nil && use.until != never {
			at = r.at + use.until - end + 1
		}
	}
	return at
}

// earliestUnder returns the time before which a limit has no room for its part of a claim, or 0.
func (r *Round) earliestUnder(p limitPart, c *Claim) tree.Time {
	limit := r.limitOf(p.key)
	if limit == nil {
		return 0
	}
	left, end := limit.Limit-p.amount, r.endIfStarted(c)
	for _, use := range slices.Backward(r.usesOf(p.key)) {
		if use.share != nil && (end <= use.until || use.share.yieldsTo(c)) {
			continue
		}
		left -= use.amount
		if left < 0 {
			return use.until
		}
	}
	return 0
}

// latestEndUnder returns the latest end with which more of a limit can be used beside the shares. It is never if they
// leave enough, and 0 if the running claims don't. nested omits the shares of entries that are stuck.
func (r *Round) latestEndUnder(key limitKey, more int64, nested bool) tree.Time {
	limit := r.limitOf(key)
	if limit == nil {
		return never
	}
	left := limit.Limit - limit.Used - more
	if left >= r.shares.total(key, nested) {
		return never
	}
	if (left < 0 && more > 0) || r.base.Rules() < tree.RulesFifth { // older members can't record a backfill
		return 0
	}
	r.timeShares()
	for _, use := range r.usesOf(key) {
		if use.share == nil || (nested && use.share.stuck) {
			continue
		}
		left -= use.amount
		if left < 0 {
			return min(use.until, never-1) // some end must be declared
		}
	}
	return never
}

// earliestRoom returns the time before which no machine has room for an entry, or 0. Unlike the time of a
// reservation, it holds for all machines: a share of a limit is needed wherever the entry starts.
func (r *Round) earliestRoom(e *Entry) tree.Time {
	cached, key := &e.group.shape.cached.earliestRoom, r.baseVersion(e.claim)
	if cached.isCurrent(r, key) {
		return cached.value
	}
	if !r.paced(Estimate, e.claim, true, func() { cached.put(key, r.findEarliestRoom(e.claim)) }) {
		return 0
	}
	return cached.value
}

func (r *Round) findEarliestRoom(c *Claim) tree.Time {
	consumers := allHolds(r.base)
	if providers := r.reach(c); providers != nil {
		consumers = consumersOf(providers)
	}
	var undeclared, declared []tree.UUID
	ends := map[tree.UUID]tree.Time{}
	for id := range consumers {
		consumer, _ := r.base.FindConsumer(id)
		ends[id] = r.earliestEnd(consumer)
		if ends[id] == 0 {
			undeclared = append(undeclared, id)
		} else if ends[id] != never {
			declared = append(declared, id)
		}
	}
	s, choice := r.release(r.base, slices.Values(undeclared)), c.search(planSteps)
	if _, _, err := candidates.Choose(s, r.at, choice); !isNoRoom(err) {
		return 0
	}
	slices.SortFunc(declared, func(a, b tree.UUID) int { return cmp.Compare(ends[a], ends[b]) })
	_, last, err := r.placeByEnds(s, choice, declared)
	if err != nil {
		return 0
	}
	return ends[last]
}
