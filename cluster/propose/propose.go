package propose

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/event"
	"github.com/treenode/treenode/cluster/retry"
	"github.com/treenode/treenode/fsm"
)

// Propose has the command executed by the cluster, whichever node leads, and
// returns its result once a majority has it on disk and this cluster's leader
// has applied it. A refusal by the state machine is in the result.
//
// It tries until the context ends (Timing.Request if it has no deadline),
// which the request id makes safe. The context also says where the change comes
// from, see WithOrigin. The caller has asked the policy of this node whether it is
// allowed; where another node leads, that one asks its own.
//
// The error is an *Error: errs.OutcomeUnknown if the command may have happened or may
// yet, otherwise it certainly has not and will not. errs.Busy comes at once where the
// commands inside Propose would weigh more than they may together.
func (pr *Proposer) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	return pr.observed(ctx, func(span Span) (fsm.Result, error) { return pr.proposeUntilDone(ctx, cmd, span) })
}

// observed counts and draws a proposal.
func (pr *Proposer) observed(ctx context.Context, propose func(Span) (fsm.Result, error)) (fsm.Result, error) {
	begun := time.Now()
	pr.proposing.Add(1)
	span := pr.Begin(ctx, SpanPropose, nil)
	result, err := propose(span)
	if span != nil {
		span.End(err)
	}
	pr.proposing.Add(-1)
	pr.Observe(event.Event{Kind: event.Proposal, Took: time.Since(begun), Count: 1, Err: err})
	return result, err
}

func (pr *Proposer) proposeUntilDone(ctx context.Context, cmd fsm.Command, span Span) (fsm.Result, error) {
	command, weight, err := pr.encode(cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	held := pr.holds(command)
	if !held.take(weight) {
		return fsm.Result{}, errs.New(errs.Busy, nil, "the commands on their way have %d bytes, the limit is %d", held.held.Load(), held.most)
	}
	defer held.give(weight)
	from, err := pr.sourceOf(ctx)
	if err != nil {
		return fsm.Result{}, errs.New(errs.Invalid, err, "where the change comes from")
	}
	return retry.UntilDone(within(ctx, span), pr, pr.Timeout, func(ctx context.Context) (fsm.Result, error) {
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
		command, err := pr.restrict(cmd, command, from)
		if err != nil {
			return fsm.Result{}, err
		}
		return pr.entries.of(command).submit(ctx, command, from)
	}
	return pr.forwards.of(command).submit(ctx, command, from)
}
