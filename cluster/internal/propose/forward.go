package propose

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/cluster/internal/retry"
	"github.com/treenode/treenode/cluster/logcommand"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
)

// A follower forwards its queued commands to the leader in batches, because a call costs both nodes as
// much as a command does. See forward_wire.go for the encoding.

// maxForwardsInFlight limits the concurrent calls that forward commands to the leader.
const maxForwardsInFlight = 32

// forward sends a batch of commands to the current leader.
func (pr *Proposer) forward(batch []*proposal, release func(succeeded bool)) {
	leader, self, ok := pr.Leader()
	if !ok || self {
		// The callers retry, and then propose locally if this node is the leader.
		failAll(batch, errs.New(errs.NoLeader, nil, "the leader changed before the command was forwarded"))
		release(false)
		return
	}
	go func() {
		ctx, cancel := forwardContext(batch)
		defer cancel()
		// If the leader changes, the callers retry with the same request IDs.
		ctx, cancel = pr.UntilReplaced(ctx, leader)
		defer cancel()
		start := time.Now()
		resp, err := pr.Call(ctx, leader, peer.VerbOrigins, encodeForward(batch))
		end := time.Now()
		release(err == nil) // do this first: delivering the results triggers the clients' next commands
		pr.Observe(event.Event{Kind: event.Forward, Took: end.Sub(start), Count: len(batch), Err: err})
		if err != nil {
			failAll(batch, retry.CallError(err))
			return
		}
		results, err := decodeResults(resp, len(batch))
		if err != nil {
			// The leader processed the batch, but the results are unknown.
			failAll(batch, errs.New(errs.OutcomeUnknown, err, "cannot decode the leader's response"))
			return
		}
		failpoint.Reach(failpoint.CommitRelayed)
		for i, p := range batch {
			if p.trace != nil {
				results[i].timings = &proposalTimings{sent: start, received: end}
			}
			p.done <- results[i]
		}
	}()
}

// forwardContext returns a context that expires at the latest deadline in the batch.
func forwardContext(batch []*proposal) (context.Context, context.CancelFunc) {
	var last time.Time
	for _, p := range batch {
		if p.deadline.IsZero() {
			return context.WithCancel(context.Background())
		}
		if p.deadline.After(last) {
			last = p.deadline
		}
	}
	return context.WithDeadline(context.Background(), last)
}

// checkForwarded decodes and validates a forwarded command. An invalid command must never reach the
// log: an entry that the state machine cannot decode halts every node permanently.
func checkForwarded(f forwardedCommand) (fsm.Command, *source, error) {
	if err := logcommand.CheckSize(f.command); err != nil {
		return fsm.Command{}, nil, err
	}
	cmd, err := fsm.DecodeCommand(f.command)
	if err != nil {
		return fsm.Command{}, nil, &peer.Error{Code: peer.CodeBadRequest, Message: fmt.Sprintf("cannot decode the command: %v", err)}
	}
	from, err := decodeSource(f.origin)
	if err != nil {
		return fsm.Command{}, nil, &peer.Error{Code: peer.CodeBadRequest, Message: fmt.Sprintf("cannot decode the caller's identity in the forwarded command: %v", err)}
	}
	return cmd, from, nil
}

// unidentifiedError refuses a change from a node that does not authenticate its clients. That node reports
// errs.NotReady, because the same request may succeed at another one.
func unidentifiedError() *peer.Error {
	return &peer.Error{Code: peer.CodeNotRead, Message: "the forwarded change does not identify its caller; use the same authentication settings on every node"}
}

// enqueueForwarded validates and authorizes a command from another node, and enqueues it for the log.
func (pr *Proposer) enqueueForwarded(ctx context.Context, f forwardedCommand) (*proposal, error) {
	cmd, from, err := checkForwarded(f)
	if err != nil {
		return nil, err
	}
	if from == nil && pr.Config.Authorize != nil {
		return nil, unidentifiedError()
	}
	if err := pr.authorize(from, cmd); err != nil {
		return nil, err
	}
	if err := pr.EnsureReadable(ctx, cmd); err != nil {
		return nil, unsupportedError(err)
	}
	if err := pr.check(ctx, cmd, f.command, from); err != nil {
		return nil, err
	}
	var span Span
	if len(f.span) > 0 {
		span = pr.Begin(ctx, SpanPropose, f.span)
	}
	p, err := pr.entries.forCommand(f.command).enqueue(withSpan(ctx, span), f.command, nil, from)
	if err != nil && span != nil {
		span.End(err)
	}
	return p, err
}

// HandleForward handles a peer.VerbOrigins request.
func (pr *Proposer) HandleForward(ctx context.Context, body []byte) ([]byte, error) {
	if _, self, _ := pr.Leader(); !self || !pr.View().HasSupportedRules() {
		return nil, &peer.Error{Code: peer.CodeNotLeader, Message: "this node is not the leader"}
	}
	commands, err := decodeForward(body)
	if err != nil {
		return nil, err
	}
	proposals := make([]*proposal, len(commands))
	enqueueErrs := make([]error, len(commands))
	for i, command := range commands {
		proposals[i], enqueueErrs[i] = pr.enqueueForwarded(ctx, command)
	}
	var resp []byte
	for i, p := range proposals {
		result, err := resultOf(enqueueErrs[i])
		if enqueueErrs[i] == nil {
			result, err = pr.entries.forCommand(commands[i].command).await(ctx, p)
			p.trace.end(err)
		}
		resp = appendResult(resp, result, err)
	}
	failpoint.Reach(failpoint.CommitForwarded)
	return resp, nil
}

// toPeerError converts err for the response to a follower. It is the inverse of decodeError.
func toPeerError(err error) *peer.Error {
	var e *errs.Error
	var peerErr *peer.Error
	switch {
	case errors.As(err, &peerErr):
		return peerErr
	case !errors.As(err, &e):
		return &peer.Error{Code: peer.CodeInternal, Message: err.Error()}
	}
	code := peer.CodeInternal
	switch e.Code {
	case errs.NoLeader:
		code = peer.CodeNotLeader
	case errs.Busy, errs.Deadline:
		code = peer.CodeBusy
	case errs.Stopping, errs.NotReady:
		code = peer.CodeNotReady
	case errs.MemoryFull:
		return &peer.Error{Code: peer.CodeNotRead, Message: memoryFullTag + e.Text()}
	case errs.TooLarge:
		code = peer.CodeTooLarge
	case errs.Invalid, errs.MemberNotFound, errs.MemberExists, errs.LastVoter, errs.ClusterMismatch:
		code = peer.CodeRefused
	case errs.Forbidden:
		return &peer.Error{Code: peer.CodeForbidden, Message: e.Text()}
	case errs.OutcomeUnknown, errs.Halted:
		code = peer.CodeOutcome
	case errs.Internal:
	}
	return &peer.Error{Code: code, Message: e.Error()}
}

// unsupportedError converts the error for a forwarded command that some member cannot decode. It
// replaces errs.NotReady, which the follower would take as a change of leader.
func unsupportedError(err error) error {
	if e, ok := errors.AsType[*errs.Error](err); ok && e.Code == errs.NotReady {
		return &peer.Error{Code: peer.CodeNotRead, Message: e.Text()}
	}
	return err
}
