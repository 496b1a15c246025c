package propose

import (
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/logcommand"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/signal"
)

// The leader serves queued questions one at a time. Each search runs on a state that includes all
// earlier choices, committed or not, so choices never conflict with each other, only with other writes.
// A choice that repeats the last one needs no search, and is applied to that state only if a search follows.
// A request is rejected for lack of capacity only on the basis of committed state, because a pending
// choice may still fail.

// pendingChoice is a choice that has been proposed but has no result yet.
type pendingChoice struct {
	*chooseRequest
	*proposal
	batcher *batcher
	txn     tree.Txn
}

// choiceBatch holds the choices made by one call of chooseBatch.
type choiceBatch struct {
	choices []pendingChoice
	// deferred holds requests that fit only if a pending choice fails, or that amend the claim of one. They are
	// served again when this batch completes.
	deferred []*chooseRequest
	// conflicted holds requests whose choice was invalidated by a concurrent write. It is set by
	// awaitResults.
	conflicted []*chooseRequest
}

// pendingChoices holds the batches that await their commit.
type pendingChoices struct {
	batches []*choiceBatch // oldest first
	count   int            // of their choices

	// state is base with the choices applied, except for those in unapplied. Both are nil if it must be computed again.
	base, state *tree.State
	unapplied   []tree.Txn
	// chooser has made the last choice on state.
	chooser candidates.Chooser
}

// add records a batch. Each of its choices must have been passed to advance.
func (p *pendingChoices) add(batch *choiceBatch) {
	p.batches = append(p.batches, batch)
	p.count += len(batch.choices)
}

func (p *pendingChoices) remove(batch *choiceBatch) {
	p.batches = slices.DeleteFunc(p.batches, func(o *choiceBatch) bool { return o == batch })
	p.count -= len(batch.choices)
	p.forget()
}

// forget drops the states, which may be outdated.
func (p *pendingChoices) forget() { *p = pendingChoices{batches: p.batches, count: p.count} }

// rebase makes s the state on which the choices are made.
func (p *pendingChoices) rebase(s *tree.State, at tree.Time) {
	if p.base == s {
		return
	}
	p.base, p.state = s, s
	p.unapplied = nil
	for _, b := range p.batches {
		for i := range b.choices {
			p.unapplied = append(p.unapplied, b.choices[i].txn)
		}
	}
	p.current(at)
}

// advance records the effect of a choice that has been proposed.
func (p *pendingChoices) advance(c *Evaluation) {
	if c.State == nil {
		p.unapplied = append(p.unapplied, c.Command.Txn)
		return
	}
	p.state = c.State
}

// current returns the base state with all choices applied. Errors are ignored: a choice fails here if the base
// already includes it (its consumers exist) or if a concurrent write invalidated it.
func (p *pendingChoices) current(at tree.Time) *tree.State {
	if len(p.unapplied) > 0 {
		next := p.state.Batch()
		for _, txn := range p.unapplied {
			_, _ = next.Apply(at, txn, nil)
		}
		p.state, p.unapplied = next.State(), nil
	}
	return p.state
}

// runChooser serves the requests in queue until the node stops. Requests whose searches exceed the
// limits of s move to its slow queue, or fail if that is nil or full.
func (pr *Proposer) runChooser(queue <-chan *chooseRequest, s *searcher) {
	var pending pendingChoices
	completed := make(chan *choiceBatch, maxPendingChoices)
	for {
		incoming := queue
		if pending.count >= maxPendingChoices {
			incoming = nil
		}
		var group []*chooseRequest
		select {
		case req := <-incoming:
			group = append(group, req)
		case batch := <-completed:
			pending.remove(batch)
			group = slices.Concat(batch.conflicted, batch.deferred)
		case <-pr.Stopped():
			return
		}
		for len(completed) > 0 {
			batch := <-completed
			pending.remove(batch)
			group = slices.Concat(batch.conflicted, batch.deferred, group)
		}
		for len(incoming) > 0 && len(group) < maxChoicesPerBatch {
			group = append(group, <-incoming)
		}
		if signal.Closed(pr.Stopped()) {
			return // the waiting callers also see the stop
		}
		if len(group) == 0 {
			continue
		}
		if batch := pr.chooseBatch(group, &pending, s); batch != nil {
			go func() {
				batch.awaitResults()
				completed <- batch
			}()
		}
	}
}

// chooseBatch serves a group of requests. It proposes a choice for each one that has no immediate
// result, adds those choices to pending, and returns them, or nil if there are none.
func (pr *Proposer) chooseBatch(group []*chooseRequest, pending *pendingChoices, s *searcher) *choiceBatch {
	view, at := pr.View(), pr.Now()
	pending.rebase(view.Tree, at)
	var batch choiceBatch
	for _, req := range group {
		if term := pr.Leads(); term == nil || req.term == nil || *term != *req.term {
			req.finish(fsm.Result{}, errs.New(errs.NoLeader, nil, "this node is not the confirmed leader"))
			continue
		}
		if req.attempts == 0 && req.ctx.Err() != nil {
			continue // awaitChoice reports the cancellation
		}
		if s.returnToMainQueue(req) {
			continue
		}
		if chosen, ok := req.question.predict(view, pending.state, at, &pending.chooser); ok {
			pr.addChoice(&batch, req, &chosen, pending)
			continue
		}
		state := pending.current(at)
		choice, n := &req.question.Choice, len(batch.deferred)
		if amendsPendingClaim(choice, view.Tree, state) || (n > 0 && sameSearch(&batch.deferred[n-1].question.Choice, choice)) {
			batch.deferred = append(batch.deferred, req)
			continue
		}
		chosen, err := s.search(req, view, state, at, &pending.chooser)
		if err == nil && state != view.Tree && chosen.Result != nil && chosen.Result.Refused != nil {
			// The obstacle may be an uncommitted choice, so check the committed state.
			if chosen, err = s.search(req, view, view.Tree, at, new(candidates.Chooser)); err == nil && chosen.Result == nil {
				batch.deferred = append(batch.deferred, req)
				continue
			}
		}
		switch {
		case errors.Is(err, candidates.ErrTooHard):
			if err := s.queueLongSearch(req, err); err != nil {
				req.finish(fsm.Result{}, err)
			}
		case err != nil:
			req.finish(fsm.Result{}, searchError(err))
		case chosen.Result != nil:
			req.finish(*chosen.Result, nil)
		default:
			pr.addChoice(&batch, req, &chosen, pending)
		}
	}
	if len(batch.choices) > 0 {
		pending.add(&batch)
		return &batch
	}
	if len(pending.batches) == 0 {
		pending.forget() // an idle leader must not keep an old state alive
	}
	if len(batch.deferred) > 0 { // requests are deferred only if a batch is pending
		last := pending.batches[len(pending.batches)-1]
		last.deferred = append(last.deferred, batch.deferred...)
	}
	return nil
}

// addChoice proposes a choice and adds it to batch, unless its caller has given up.
func (pr *Proposer) addChoice(batch *choiceBatch, req *chooseRequest, chosen *Evaluation, pending *pendingChoices) {
	if req.attempts == 0 && !req.taken.CompareAndSwap(false, true) {
		return
	}
	p, by, err := pr.proposeChosen(req, chosen)
	if err != nil {
		req.finish(fsm.Result{}, err)
		return
	}
	batch.choices = append(batch.choices, pendingChoice{req, p, by, chosen.Command.Txn})
	pending.advance(chosen)
}

// awaitResults waits for the result of every choice and delivers it, except for conflicts that can be
// retried.
func (b *choiceBatch) awaitResults() {
	for _, c := range b.choices {
		result, err := c.batcher.await(c.ctx, c.proposal)
		if c.attempts++; err != nil || !LostRace(&result) {
			c.finish(result, err)
		} else if c.attempts == maxChooseAttempts {
			c.finish(fsm.Result{}, conflictsError())
		} else {
			b.conflicted = append(b.conflicted, c.chooseRequest)
		}
	}
}

// proposeChosen enqueues a choice for the log, with its marker.
func (pr *Proposer) proposeChosen(req *chooseRequest, c *Evaluation) (*proposal, *batcher, error) {
	if err := pr.checkMemory(c.Command, req.source); err != nil {
		return nil, nil, err
	}
	command, _, err := logcommand.Encode(c.Command)
	if err != nil {
		return nil, nil, err
	}
	b := pr.entries.forCommand(command)
	p, err := b.enqueue(req.ctx, command, req.question.Marker(c, command), req.source)
	return p, b, err
}
