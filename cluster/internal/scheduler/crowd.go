package scheduler

import (
	"cmp"
	"math"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// A part in a large pool lists only a sample of its providers and reads only a sample of their claims; see pool.go.
// Its crowd stands for the others:
//
//   - Each round adds the providers that have become free, so all that is free is reserved.
//   - Later plans do not count on the ends of the crowd's claims, just as if its providers were hidden.
//   - The time at which the sample has room may be too late, but never too early. That is enough to refuse backfill.
//     Before a round allows backfill or an extension, it reads all ends; see Round.settleTimes.

// A crowd is what a part omits. It is immutable.
type crowd struct {
	// kinds describe the omitted providers, except for those in avoid. It is empty if only claims are omitted.
	kinds []kind
	avoid []tree.UUID
	// size is how many twins of each kind, and how many claims on each provider, the part reads at least. It exceeds
	// the amount that the part needs, and only claims for the part's class count. So if the claims in the sample all end,
	// the part has room.
	size int64
	// first are consumers that are read besides the sample, each once. They may have ended, or have another class.
	first []tree.UUID
}

// A kind describes some siblings that would be twins if they were idle.
type kind struct {
	parent     uint32
	total      int64
	traits     []string
	aggregates []tree.UUID
}

// omit notes that a usable provider stands for more than the part lists.
func (p *part) omit(v *survey, provider tree.Provider) {
	if p.crowd == nil {
		p.crowd = &crowd{avoid: v.claim.choice.Request.Avoid}
	}
	p.crowd.size = max(p.crowd.size, v.claim.sampleSize(provider))
	if v.omitted[provider.Number()] > 0 && !p.inCrowd(provider) {
		inventory, _ := provider.Inventory(p.class)
		p.crowd.kinds = append(p.crowd.kinds, kind{provider.ParentNumber(), inventory.Total, provider.Traits(), provider.Aggregates()})
	}
}

// inCrowd reports whether a provider is of a kind that the part omits.
func (p *part) inCrowd(provider tree.Provider) bool {
	return p.crowd != nil && slices.ContainsFunc(p.crowd.kinds, func(k kind) bool {
		if k.parent != provider.ParentNumber() {
			return false
		}
		inventory, ok := provider.Inventory(p.class)
		return ok && inventory.Total == k.total && slices.Equal(k.traits, provider.Traits()) && slices.Equal(k.aggregates, provider.Aggregates())
	}) && !slices.Contains(p.crowd.avoid, provider.UUID())
}

func (p *part) isCrowded() bool { return p.crowd != nil }

func (pl *plan) isCrowded() bool { return slices.ContainsFunc(pl.parts, (*part).isCrowded) }

// isKeptInCrowd reports whether an earlier entry waits for a provider's class, although r.state may not hide it.
func (r *Round) isKeptInCrowd(provider tree.Provider, class string) bool {
	return slices.ContainsFunc(r.crowded, func(res *reservation) bool {
		return slices.ContainsFunc(res.lacking, func(p *part) bool { return p.class == class && p.inCrowd(provider) })
	})
}

// extended returns the plan with what is free of its crowds in s, and with the claims of some consumers.
func (pl *plan) extended(s *tree.State, consumers []tree.UUID) *plan {
	if !pl.isCrowded() {
		return pl
	}
	next := *pl
	next.parts = slices.Clone(pl.parts)
	for i, p := range pl.parts {
		if p.isCrowded() {
			next.parts[i] = p.extended(s, consumers)
		}
	}
	return &next
}

func (p *part) extended(s *tree.State, consumers []tree.UUID) *part {
	var more []tree.Provider
	walker := tree.TwinWalker{Enough: func(tree.Provider) int64 { return p.crowd.size }}
	for _, k := range p.crowd.kinds {
		if parent, exists := s.ByNumber(k.parent); exists {
			more = walker.AppendChildren(parent, more)
		}
	}
	more = slices.DeleteFunc(more, func(provider tree.Provider) bool {
		inventory, _ := provider.Inventory(p.class)
		return inventory.Used >= inventory.Capacity()
	})
	for _, id := range consumers {
		if c, exists := s.FindConsumer(id); exists {
			for _, a := range c.Allocations() {
				more = append(more, a.Provider)
			}
		}
	}
	next := *p
	next.usable = slices.Clone(p.usable)
	next.amounts = slices.Clone(p.amounts)
	next.most = slices.Clone(p.most)
	next.crowd = new(*p.crowd)
	next.crowd.first = consumers
	for _, provider := range more {
		if !slices.Contains(next.usable, provider.UUID()) && p.inCrowd(provider) {
			next.usable = append(next.usable, provider.UUID())
			next.amounts = append(next.amounts, 0)
			next.most = append(next.most, p.total())
		}
	}
	return &next
}

// claimsOn returns the claims for the part's class on a usable provider, as far as the part reads them. It may
// return others too.
func (p *part) claimsOn(s *tree.State, provider tree.Provider) []tree.Consumer {
	if p.crowd == nil {
		all, _ := sampleClaims(provider, p.class, math.MaxInt64)
		return all
	}
	sample, more := sampleClaims(provider, p.class, p.crowd.size)
	if !more {
		return sample
	}
	last := sample[len(sample)-1].UUID()
	for _, id := range p.crowd.first {
		if c, exists := s.FindConsumer(id); exists && slices.Compare(id[:], last[:]) > 0 {
			sample = append(sample, c)
		}
	}
	return sample
}

// firstInCrowds returns the holders of the plan's crowds that end first. With them, the plan's times are exact.
func (pl *plan) firstInCrowds(s *tree.State, endOf func(tree.Consumer) tree.Time) (first []tree.UUID) {
	service := s.Service()
	for _, p := range pl.parts {
		if !p.isCrowded() || p.match(p.supply(s), false) != nil {
			continue
		}
		helps := func(c tree.Consumer) bool {
			return slices.ContainsFunc(c.Allocations(), func(a tree.Allocation) bool { return p.canUse(a) && !service.IsOut(a.Provider) })
		}
		found := firstToEnd(s, p.class, p.crowd.size, helps, func(id tree.UUID, _ tree.Hold) tree.Time {
			if c, exists := s.FindConsumer(id); exists {
				return endOf(c)
			}
			return never
		})
		first = append(first, slices.DeleteFunc(found, func(id tree.UUID) bool { return slices.Contains(first, id) })...)
	}
	return first
}

// exact returns the plan with the holders of its crowds that end first.
func (pl *plan) exact(s *tree.State, endOf func(tree.Consumer) tree.Time) *plan {
	return pl.extended(s, pl.firstInCrowds(s, endOf))
}

// firstToEnd returns up to n consumers that count and have an end, the earliest first. Only holders of the class may count.
// It passes over their holds, and calls endOf only for those whose Until is early enough.
func firstToEnd(s *tree.State, class string, n int64, counts func(tree.Consumer) bool, endOf func(tree.UUID, tree.Hold) tree.Time) (consumers []tree.UUID) {
	var first []ending
	latest := never
	for id, hold := range endsAmong(s, []string{class}) {
		if hold.Until-handover >= latest && s.HasOwnEnd(id, hold) {
			continue
		}
		at := endOf(id, hold)
		if at >= latest {
			continue
		}
		if c, exists := s.FindConsumer(id); !exists || !counts(c) {
			continue
		}
		i, _ := slices.BinarySearchFunc(first, at+1, func(e ending, at tree.Time) int { return cmp.Compare(e.at, at) })
		if first = slices.Insert(first, i, ending{at: at, consumer: id}); int64(len(first)) >= n {
			first, latest = first[:n], first[n-1].at
		}
	}
	for _, e := range first {
		consumers = append(consumers, e.consumer)
	}
	return consumers
}

// settleTimes makes the times of the reservations in crowds exact, and reports whether it had anything to do. Each shape
// remembers the consumers that end first, so the next rounds refuse the same backfill without reading all ends again.
func (r *Round) settleTimes() bool {
	changed := false
	for _, res := range r.crowded {
		if !res.settled {
			first := res.firstInCrowds(r.open, r.backfillEnd)
			res.plan = res.extended(r.open, first)
			res.settled, changed = true, true
			res.shape.firstToEnd = first
		}
	}
	if changed {
		r.enforceAll()
	}
	return changed
}
