package waitqueue

import (
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// maxConflicts limits how often a request's choice may be rejected because of a concurrent write.
const maxConflicts = 16

// errExecuted stops the evaluation of a request that already has its claim.
var errExecuted = errors.New("the request has already been executed")

// serve runs one round on the current state, and proposes the claims whose turn it is.
func (q *Queue) serve(ctx context.Context) {
	q.dirty = false
	q.rounds++
	view, at := q.config.View(), q.config.Now()
	h := &roundHandler{Queue: q, ctx: ctx, input: Input{View: view, At: at, Chooser: new(candidates.Chooser)}}
	base := q.withProposals(view.Tree, at)
	q.scheduler.unavailable, q.scheduler.setAside = q.refusedAmounts(base), q.refusedShares(base)
	q.scheduler.tentative, q.heldBack = len(q.proposed) > 0, nil
	q.decideAdmissions(q.scheduler.round(base, at, h))
	for _, f := range h.deferred {
		f()
	}
	for _, w := range q.waiters {
		w.waited = w.waited || !w.request.NoWait
	}
	q.respondDue()
	q.watch(ctx, view)
}

// withProposals applies the in-flight choices to s. It skips those that s rejects: they are already
// applied, or conflict with a concurrent write.
func (q *Queue) withProposals(s *tree.State, at tree.Time) *tree.State {
	if len(q.proposed) == 0 {
		return s
	}
	batch := s.Batch()
	for _, w := range q.proposed {
		_, _ = batch.Apply(at, w.decision.Txn, nil)
	}
	return batch.State()
}

// roundHandler is the Handler of one round of a Queue.
type roundHandler struct {
	*Queue
	ctx      context.Context //nolint:containedctx // of the term; the handler lasts for one call
	input    Input
	deferred []func() // removals, which must wait for the end of the round
}

// Choose implements Handler.
func (h *roundHandler) Choose(e *Entry, s *tree.State, maxSteps int) (next *tree.State, rejected *tree.Error, err error) {
	w, in := h.waiters[e], h.input
	in.State, in.MaxSteps, in.Backfill = s, maxSteps, e.backfill
	w.decision, err = w.request.Choose(in)
	next, w.decision.Next = w.decision.Next, nil // a waiter must not keep an old state alive
	switch result := w.decision.Result; {
	case err != nil:
		return nil, nil, err
	case result == nil:
		return next, nil, nil
	case result.Refused != nil:
		return nil, result.Refused, nil
	}
	return nil, nil, errExecuted
}

// Accept implements Handler.
func (h *roundHandler) Accept(e *Entry) {
	w := h.waiters[e]
	hasLastCall := slices.ContainsFunc(w.calls, func(c *call) bool { return c.NoWait || c.Last && c.due })
	if len(w.calls) == 0 || h.rebuilding() && !hasLastCall {
		w.decided, h.heldBack = true, append(h.heldBack, w)
		return
	}
	wait, err := w.decision.Propose()
	if err != nil {
		h.respond(w, response{err: err})
		h.await(w, reconnectGrace)
		return
	}
	w.inFlight, e.Skip, h.proposed = true, true, append(h.proposed, w)
	go func(ctx context.Context, q *Queue) {
		result, err := wait(ctx)
		q.send(func() { q.complete(w, result, err) })
	}(h.ctx, h.Queue)
}

// Reject implements Handler.
func (h *roundHandler) Reject(e *Entry, rejected *tree.Error, err error) {
	w := h.waiters[e]
	var r response
	switch {
	case errors.Is(err, errExecuted):
		r.result = *w.decision.Result
	case len(w.calls) == 0:
		w.decided = true
		return // no request is open; the next one is evaluated afresh
	case errors.Is(err, candidates.ErrTooHard):
		r.err = errs.New(errs.Deadline, err, "the claim needs fewer conditions, or fewer providers to search")
	case err != nil:
		r.err = errs.New(errs.Internal, err, "an internal error stopped the search for the claim's resources")
	default:
		r.result = h.rejection(rejected)
	}
	h.deferred = append(h.deferred, func() { h.finish(w, r) })
}

// rejection is the result of a request that is rejected without a log entry.
func (q *Queue) rejection(e *tree.Error) fsm.Result {
	view := q.config.View()
	return fsm.Result{Index: view.Index, Revision: view.Tree.Revision(), Refused: e}
}

// complete handles the result of a waiter's proposal.
func (q *Queue) complete(w *waiter, result fsm.Result, err error) {
	i := slices.Index(q.proposed, w)
	q.proposed, w.inFlight, q.dirty = slices.Delete(q.proposed, i, i+1), false, true
	if err == nil && (result.Refused == nil || result.Refused.Code == tree.CodeGivenUp) {
		q.finish(w, response{result: result})
		return
	}
	if err == nil && result.Refused.Code.OfCaller() { // the client may return with its new account
		q.respond(w, response{result: result})
		q.await(w, reconnectGrace)
		return
	}
	// Unless the proposal failed, another change was faster: the next round chooses again.
	if w.conflicts++; err == nil && w.conflicts >= maxConflicts {
		err = errs.New(errs.Busy, nil, "the claim conflicted with concurrent changes %d times; try again", maxConflicts)
	}
	if err != nil || len(w.calls) == 0 {
		q.respond(w, response{err: err})
	}
	q.await(w, reconnectGrace)
}
