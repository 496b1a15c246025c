package waitqueue

import (
	"context"
	"slices"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// This file keeps slow rounds from delaying the claims that compete with no waiting claim.

// serveUncontested proposes the claims that need no round. It is called while the throttle postpones one.
func (q *Queue) serveUncontested(ctx context.Context) {
	q.rounds.dirty, q.rounds.postponed = false, true
	view := q.config.View()
	in := q.input(view)
	h := interimHandler{q.newRoundHandler(ctx, view, in.At)}
	q.scheduler.ServeUncontested(in, h)
	h.runDeferred()
	q.watch(ctx, view)
}

// interimHandler is a roundHandler that finds claims held back already, by the last round or by an earlier interimHandler.
type interimHandler struct{ *roundHandler }

// Choose implements scheduler.Handler.
func (h interimHandler) Choose(e *scheduler.Entry, o scheduler.Scope) (*tree.State, *tree.Error, error) {
	w, rs := h.queue.waiting.byEntry[e], &h.queue.rounds
	// The choice replaces the one that was held back, even if it fails.
	rs.heldBack = slices.DeleteFunc(rs.heldBack, func(held *waitingClaim) bool { return held == w })
	return h.roundHandler.Choose(e, o)
}

// isUncontested reports whether no round could reject a transaction in favour of a waiting claim, or of a holder that
// returns to the queue.
func (q *Queue) isUncontested(txn tree.Txn) bool {
	return len(q.refusals.returning) == 0 && !q.scheduler.Contests(txn) && !scheduler.ChangesBackfill(q.config.View().Tree, txn)
}
