package waitqueue

import (
	"context"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// This file keeps slow rounds from delaying the claims that compete with no waiting claim.

// serveUncontested proposes the claims that need no round. It is called while the throttle postpones one.
func (q *Queue) serveUncontested(ctx context.Context) {
	q.rounds.dirty, q.rounds.postponed = false, true
	view := q.config.View()
	in := q.input(view)
	h := q.newRoundHandler(ctx, view, in.At)
	q.scheduler.ServeUncontested(in, h)
	h.runDeferred()
	q.watch(ctx, view)
}

// isUncontested reports whether no round could reject a transaction in favour of a waiting claim, or of a holder that
// returns to the queue.
func (q *Queue) isUncontested(txn tree.Txn) bool {
	return len(q.refusals.returning) == 0 && !q.scheduler.Contests(txn) && !scheduler.ChangesBackfill(q.config.View().Tree, txn)
}
