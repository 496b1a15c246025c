package scheduler

import (
	"iter"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// This file has the rules for what is dirty, being cleaned or resting. A dirty leftover is like a job without a declared end,
// because a cleaner is expected to take it. One whose cleaning has failed is endless. Plans suppose that a claim's end frees
// its resources, but forecasts wait for the cleanings and rests that follow.

// AwaitsCleaner reports whether a consumer is a leftover that no cleaner has failed on.
func AwaitsCleaner(s *tree.State, consumer tree.UUID) bool {
	c, exists := s.FindConsumer(consumer)
	return exists && c.IsLeftover() && c.Type() == tree.TypeDirty
}

// endsAmong is like tree.State.HoldsAmong, but adds the leftovers that await a cleaner, each with the zero Hold.
func endsAmong(s *tree.State, classes []string) iter.Seq2[tree.UUID, tree.Hold] {
	return func(yield func(tree.UUID, tree.Hold) bool) {
		for id, hold := range s.HoldsAmong(classes) {
			if !yield(id, hold) {
				return
			}
		}
		dirty := tree.ConsumerFilter{Projects: []string{tree.AfterUseProject}, Types: []string{tree.TypeDirty}}
		if !holdsAnyOf(s, &dirty, classes) { // many dirty boards must not slow down the plans for GPUs
			return
		}
		for c := range s.ConsumersAmong(&dirty, tree.UUID{}) {
			if _, held := c.Hold(); !held && c.IsLeftover() && dirty.Matches(c) && !yield(c.UUID(), tree.Hold{}) {
				return
			}
		}
	}
}

// holdsAnyOf reports whether a consumer that matches the filter has one of some classes.
func holdsAnyOf(s *tree.State, filter *tree.ConsumerFilter, classes []string) (found bool) {
	for h := range s.Holdings(filter) {
		h.Amounts(func(class string, _ int64, _ int) { found = found || slices.Contains(classes, class) })
	}
	return found
}

// isBetweenUses reports whether a claim only keeps something from its next user until a cleaning or a rest is over.
func (r *Round) isBetweenUses(c tree.Consumer) bool {
	return c.IsCleaning() || (c.IsLeftover() && r.ends(r.state, c.UUID()))
}

// endClaims returns s after some claims have ended as expected, and the leftovers that this makes. It returns s if one of
// them does not exist.
func endClaims(s *tree.State, at tree.Time, consumers []tree.UUID) (_ *tree.State, leftovers []tree.UUID) {
	var used, clean []tree.UUID
	for _, id := range consumers {
		if c, exists := s.FindConsumer(id); exists && (c.IsLeftover() || c.IsCleaning()) {
			clean = append(clean, id)
		} else {
			used = append(used, id)
		}
	}
	if clean != nil {
		s = apply(s, at, tree.ReleaseClean{Consumers: clean})
	}
	batch := s.Batch()
	if _, err := batch.Apply(at, tree.Txn{Ops: []tree.Op{tree.Release{Consumers: used}}}, nil); err != nil {
		return s, nil
	}
	for _, after := range batch.Touched().Consumers() {
		if after.Exists() {
			leftovers = append(leftovers, after.UUID())
		}
	}
	return batch.State(), leftovers
}
