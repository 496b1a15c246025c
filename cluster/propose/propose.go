package propose

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/retry"
	"github.com/treenode/treenode/fsm"
)

// Propose executes cmd through the current leader. It returns the result once a majority has stored the
// command and the leader has applied it. A rejection by the state machine is part of the result, not an
// error.
//
// Propose retries until ctx ends, or for Config.Timeout if ctx has no deadline; the request ID makes
// retries safe. ctx also carries the origin of the change (see WithOrigin). The caller must have
// checked this node's policy. If another node is the leader, it checks its own policy too.
//
// An error is an *errs.Error. errs.OutcomeUnknown means that the command may have been applied or may
// still be; any other code guarantees that it never will be. errs.Busy is returned immediately if the
// commands in all active calls would exceed their memory limit.
func (pr *Proposer) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	return pr.instrument(ctx, func(span Span) (fsm.Result, error) { return pr.proposeUntilDone(ctx, cmd, span) })
}

// instrument runs propose and records its metrics and trace span.
func (pr *Proposer) instrument(ctx context.Context, propose func(Span) (fsm.Result, error)) (fsm.Result, error) {
	start := time.Now()
	pr.proposing.Add(1)
	span := pr.Begin(ctx, SpanPropose, nil)
	result, err := propose(span)
	if span != nil {
		span.End(err)
	}
	pr.proposing.Add(-1)
	pr.Observe(event.Event{Kind: event.Proposal, Took: time.Since(start), Count: 1, Err: err})
	return result, err
}

func (pr *Proposer) proposeUntilDone(ctx context.Context, cmd fsm.Command, span Span) (fsm.Result, error) {
	command, size, err := pr.encode(cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	budget := pr.budgetFor(command)
	if !budget.reserve(size) {
		return fsm.Result{}, errs.New(errs.Busy, nil, "the node is busy: commands in progress use %d bytes, the limit is %d", budget.used.Load(), budget.limit)
	}
	defer budget.release(size)
	from, err := pr.sourceFromContext(ctx)
	if err != nil {
		return fsm.Result{}, errs.New(errs.Invalid, err, "the caller's identity is invalid")
	}
	return retry.UntilDone(withSpan(ctx, span), pr, pr.Timeout, func(ctx context.Context) (fsm.Result, error) {
		return pr.proposeOnce(ctx, cmd, command, from)
	})
}

func (pr *Proposer) proposeOnce(ctx context.Context, cmd fsm.Command, command []byte, from *source) (fsm.Result, error) {
	if err := pr.Usable(); err != nil {
		return fsm.Result{}, err
	}
	switch _, self, ok := pr.Leader(); {
	case !ok:
		return fsm.Result{}, errs.New(errs.NoLeader, nil, "no leader is known")
	case self:
		if err := pr.CommandRead(ctx, cmd, command); err != nil {
			return fsm.Result{}, err
		}
		command, err := pr.restrict(ctx, cmd, command, from)
		if err != nil {
			return resultOf(err)
		}
		return pr.entries.forCommand(command).submit(ctx, command, from)
	}
	return pr.forwards.forCommand(command).submit(ctx, command, from)
}
