package waitqueue

import (
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/internal/scheduler"
	"github.com/treenode/treenode/fsm/tree"
)

// This file keeps slow rounds from delaying the claims that compete with no waiting claim.

var errNotPolling = errors.New("the client has no open request")

// serveUncontested proposes the claims that need no round. It is called while the throttle postpones one.
func (q *Queue) serveUncontested(ctx context.Context) {
	q.rounds.dirty, q.rounds.postponed = false, true
	if q.term.rebuilding() { // earlier claims may be missing
		return
	}
	view := q.config.View()
	in := q.input(view)
	h := interimHandler{q.newRoundHandler(ctx, view, in.At)}
	q.scheduler.ServeUncontested(in, h)
	h.runDeferred()
	q.watch(ctx, view)
}

// interimHandler chooses only for claims that can be proposed at once, because only a round holds claims back.
type interimHandler struct{ *roundHandler }

// Choose implements scheduler.Handler.
func (h interimHandler) Choose(e *scheduler.Entry, o scheduler.Scope) (*tree.State, *tree.Error, error) {
	w, rs := h.queue.waiting.byEntry[e], &h.queue.rounds
	if w.state != polling {
		return nil, nil, errNotPolling
	}
	// The choice replaces the one that the last round has made.
	rs.heldBack = slices.DeleteFunc(rs.heldBack, func(held *waitingClaim) bool { return held == w })
	return h.roundHandler.Choose(e, o)
}

// isUncontested reports whether no round could reject a transaction in favour of a waiting claim, or of a holder that
// returns to the queue.
func (q *Queue) isUncontested(txn tree.Txn) bool {
	return len(q.refusals.returning) == 0 && !q.scheduler.Contests(txn) && !scheduler.ChangesBackfill(q.config.View().Tree, txn)
}
