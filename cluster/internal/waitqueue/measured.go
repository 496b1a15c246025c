package waitqueue

import (
	"context"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

// Measured reports that an agent has just looked at devices, and cordoned those in use. That ends the
// refusals that nobody watches, instead of leaving a free device withheld until they lapse.
func (q *Queue) Measured(ctx context.Context, devices []tree.UUID) error {
	return q.do(ctx, func() {
		for _, id := range devices {
			w := q.refusals.withheld[id]
			if w == nil || time.Until(w.expires) > unwatchedRefusalFor {
				continue
			}
			// A refusal that has never been longer may be new, and is meant to last for two heartbeats. But
			// after "treenode agent --once" there are none.
			p, ok := q.config.View().Tree.Find(tree.ByUUID(id))
			if ok && (withholdFor(p) > unwatchedRefusalFor || !hasHeartbeats(p)) {
				delete(q.refusals.withheld, id)
				q.rounds.dirty = true
			}
		}
	})
}

// hasHeartbeats reports whether an agent is running on a device's host.
func hasHeartbeats(p tree.Provider) bool {
	for ok := true; ok; p, ok = p.Parent() {
		if _, has := p.Pulse(); has {
			return true
		}
	}
	return false
}
