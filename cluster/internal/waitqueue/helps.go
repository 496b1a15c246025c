package waitqueue

import (
	"context"
	"slices"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// Helps reports whether the forecast starts a waiting claim sooner if the claims in more end now, besides those in
// ended. A claim that waits within one of those jobs does not count, because it would end with it.
func (q *Queue) Helps(ctx context.Context, ended, more []tree.UUID) (helps bool, err error) {
	if q.Len() == 0 {
		return false, nil
	}
	all := slices.Concat(ended, more)
	var without, with *scheduler.Simulation
	err = q.do(ctx, func() {
		in := q.input(q.config.View())
		without = q.scheduler.Simulate(afterRelease(in, ended))
		with = q.scheduler.Simulate(afterRelease(in, all))
	})
	if err != nil {
		return false, err
	}
	sooner := RunForecast(with).Delays(RunForecast(without))
	err = q.do(ctx, func() {
		helps = slices.ContainsFunc(sooner, func(d scheduler.Delay) bool {
			w := q.waiters.byEntry[d.Entry]
			return w != nil && w.isListed() && !d.Entry.Claim().IsWithin(all)
		})
	})
	return err == nil && helps, err
}

// afterRelease returns in without the claims of some consumers. Those that are gone already are skipped.
func afterRelease(in scheduler.Input, consumers []tree.UUID) scheduler.Input {
	for _, id := range consumers {
		release := tree.Txn{Ops: []tree.Op{tree.Release{Consumers: []tree.UUID{id}}}}
		if next, _, err := in.State.Apply(in.At, release, nil); err == nil {
			in.State = next
		}
	}
	return in
}
