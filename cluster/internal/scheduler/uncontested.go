package scheduler

import (
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A reservation or a share keeps only the classes that its entry requests. So a claim for other classes need not wait
// for a round, whose plans take long on a large farm.

// Contests reports whether an entry requests a class that a transaction claims.
func (s *Scheduler) Contests(txn tree.Txn) bool {
	return slices.ContainsFunc(claimedBy(txn), func(a tree.AllocationOf) bool { return s.classes[a.Class] > 0 })
}

// ServeUncontested accepts those entries without GPUs that fit, and whose classes no round could keep for another entry.
// A round would accept them too. It rejects no entry, and makes no plan or explanation, so a round must still follow.
func (s *Scheduler) ServeUncontested(in Input, h Handler) {
	contested := map[string]bool{}
	contest := func(c *Claim) {
		for _, res := range c.amounts {
			contested[res.Class] = true
		}
	}
	for _, o := range in.Occupied {
		contested[o.Class] = true
	}
	var groups []*group
	for _, g := range s.groups {
		if g.wantsGPUs() { // their order depends on scores, which only a round sets
			contest(g.entries[0].claim)
		} else {
			groups = append(groups, g)
		}
	}
	s.orderSubmitted(&in)
	r := &Round{Scheduler: s, real: in.State, base: in.State, open: in.State, pools: newPoolChecker(in.State)}
	visit(slices.Values(groups), func(entries []*Entry) []*Entry {
		e, c := entries[0], entries[0].claim
		if _, held := r.heldLock(c); held { // it keeps nothing
			return nil
		}
		isContested := slices.ContainsFunc(c.amounts, func(res candidates.Resource) bool { return contested[res.Class] })
		if !isContested && r.aboveDuration(c) == nil && !r.exceedsLimit(c) {
			// The next round meets a rejection or an error again, and reports it.
			if next, rejected, err := h.Choose(e, Scope{State: r.open, MaxSteps: quickSteps}); rejected == nil && err == nil {
				r.open = next
				e.group.shape.planned = planCache{} // the next entry must not stay on the machine that e gets
				h.Accept(e)
				return entries[1:]
			}
		}
		contest(c)
		return nil
	})
}
