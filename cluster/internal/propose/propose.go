package propose

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/logcommand"
	"github.com/treenode/treenode/cluster/peer"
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
	return pr.Start(ctx, cmd).Result()
}

// measurement is a call whose metrics and trace span are being recorded.
type measurement struct {
	start time.Time
	span  Span
}

func (pr *Proposer) beginMeasurement(ctx context.Context) measurement {
	pr.proposing.Add(1)
	return measurement{time.Now(), pr.Begin(ctx, SpanPropose, nil)}
}

func (pr *Proposer) endMeasurement(m measurement, err error) {
	if m.span != nil {
		m.span.End(err)
	}
	pr.proposing.Add(-1)
	pr.Observe(event.Event{Kind: event.Proposal, Took: time.Since(m.start), Count: 1, Err: err})
}

// instrument runs propose and records its metrics and trace span.
func (pr *Proposer) instrument(ctx context.Context, propose func(Span) (fsm.Result, error)) (fsm.Result, error) {
	m := pr.beginMeasurement(ctx)
	result, err := propose(m.span)
	pr.endMeasurement(m, err)
	return result, err
}

// Call is a call of Propose whose first attempt has begun. One goroutine at a time may use it.
type Call struct {
	pr          *Proposer
	ctx         context.Context
	cancel      context.CancelFunc
	measurement measurement

	cmd     fsm.Command
	command []byte // cmd, encoded
	from    *source
	budget  *budget // nil unless size bytes are reserved in it
	size    int
	// err is why no attempt can be made.
	err    error
	latest attempt
}

// attempt is one try at a command. It is over if queued is nil, unless err is an *unloggedRejection.
type attempt struct {
	queue  *batcher
	queued *proposal
	result fsm.Result
	err    error
}

// Start is like Propose, but returns once the command is queued. The caller must call Result.
func (pr *Proposer) Start(ctx context.Context, cmd fsm.Command) *Call {
	c := &Call{pr: pr, cmd: cmd, measurement: pr.beginMeasurement(ctx)}
	c.ctx, c.cancel = retry.WithDeadline(withSpan(ctx, c.measurement.span), pr.Timeout)
	panicked := true
	defer func() {
		if panicked { // the caller gets no Call to finish
			c.release()
		}
	}()
	c.err = c.prepare()
	if c.err == nil {
		c.latest = c.beginAttempt()
	}
	panicked = false
	return c
}

// release frees the call's timer and memory.
func (c *Call) release() {
	c.cancel()
	if c.budget != nil {
		c.budget.release(c.size)
	}
}

// Succeeded waits for the first attempt, and reports whether it was applied and not rejected. Result then
// does not block.
func (c *Call) Succeeded() bool {
	result, err := c.latest.await(c.ctx)
	return c.err == nil && err == nil && result.Refused == nil
}

// Result retries if necessary, and returns what Propose returns. It must be called exactly once.
func (c *Call) Result() (result fsm.Result, err error) {
	defer c.release()
	err = c.err
	if err == nil {
		isFirst, unanswered := true, false
		result, err = retry.UntilDone(c.ctx, c.pr, c.pr.Timeout, func(ctx context.Context) (fsm.Result, error) {
			if !isFirst {
				c.latest = c.beginAttempt()
			}
			isFirst = false
			result, err := c.latest.await(ctx)
			unanswered = unanswered || isUnanswered(err)
			if unanswered && result.Refused != nil && !result.Replayed && c.pr.queueMayReject(c.cmd, c.from) {
				return fsm.Result{}, uncertainRejection()
			}
			return result, err
		})
		err = c.explainUnread(err)
	}
	c.pr.endMeasurement(c.measurement, err)
	return result, err
}

// explainUnread replaces the error of a leader that is too old to decode the command.
func (c *Call) explainUnread(err error) error {
	if refusal, ok := errors.AsType[*peer.Error](err); !ok || refusal.Code != peer.CodeBadRequest {
		return err
	}
	if level := c.cmd.Level(); level > max(fsm.LevelOldest, c.pr.View().Level()) {
		return errs.New(errs.NotReady, nil, "the leader runs an older version, which does not support log format level %d: upgrade it first", level)
	}
	return err
}

// isUnanswered reports whether an attempt that ended with err may still be executed.
func isUnanswered(err error) bool { return err != nil && errs.CodeIn(err) == errs.OutcomeUnknown }

// uncertainRejection replaces a rejection that an unanswered attempt can overturn. retry.UntilDone does not retry its
// code, and reports it as an unknown outcome.
func uncertainRejection() error {
	return errs.New(errs.NotReady, nil, "the claim was rejected, but an earlier attempt got no response")
}

// prepare encodes the command and its origin, and reserves their memory.
func (c *Call) prepare() (err error) {
	c.command, c.size, err = logcommand.Encode(c.cmd)
	if err != nil {
		return err
	}
	budget := c.pr.budgetFor(c.command)
	if !budget.reserve(c.size) {
		return errs.New(errs.Busy, nil, "the node is busy: commands in progress use %d bytes, the limit is %d", budget.used.Load(), budget.limit)
	}
	c.budget = budget
	c.from, err = sourceFromContext(c.ctx)
	if err != nil {
		return errs.New(errs.Invalid, err, "the caller's identity is invalid")
	}
	return nil
}

// beginAttempt queues the command for the log, or for the leader.
func (c *Call) beginAttempt() attempt {
	pr, cmd := c.pr, c.cmd
	if err := pr.Usable(); err != nil {
		return attempt{err: err}
	}
	if err := pr.checkLevel(); err != nil {
		return attempt{err: err}
	}
	command, queues := c.command, &pr.forwards
	switch _, self, ok := pr.Leader(); {
	case !ok:
		return attempt{err: errs.New(errs.NoLeader, nil, "no leader is known")}
	case self:
		if err := pr.EnsureReadable(c.ctx, cmd); err != nil {
			return attempt{err: err}
		}
		if err := pr.check(c.ctx, cmd, command, c.from); err != nil {
			return attempt{err: err}
		}
		queues = &pr.entries
	}
	queue := queues.forCommand(command)
	queued, err := queue.enqueue(c.ctx, command, nil, c.from)
	return attempt{queue: queue, queued: queued, err: err}
}

// await returns the attempt's outcome. It may be called again.
func (a *attempt) await(ctx context.Context) (fsm.Result, error) {
	if a.queued != nil {
		a.result, a.err = a.queue.await(ctx, a.queued)
		a.queued = nil
	} else if a.err != nil {
		a.result, a.err = resultOf(a.err)
	}
	return a.result, a.err
}
