package retry

import (
	"context"
	"errors"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
)

// retryDelay is how long to wait before a retry if the leader does not change.
const retryDelay = 20 * time.Millisecond

// Node is the state that UntilDone checks between attempts. Package replica
// implements it.
type Node interface {
	LeaderChanged() <-chan struct{}
	Usable() error
}

// UntilDone calls attempt until it succeeds, fails with a non-retryable error, or
// ctx is done. The timeout applies only if ctx has no deadline. The error is an
// *errs.Error that describes the outcome of all attempts together.
func UntilDone[T any](ctx context.Context, n Node, timeout time.Duration, attempt func(context.Context) (T, error)) (T, error) {
	ctx, cancel := WithDeadline(ctx, timeout)
	defer cancel()
	maybeApplied := false // an attempt may have reached a log
	for {
		changed := n.LeaderChanged()
		result, err := attempt(ctx)
		if err == nil {
			return result, nil
		}
		var e *errs.Error
		if !errors.As(err, &e) {
			e = errs.New(errs.Internal, err, "unexpected failure")
		}
		retriable := false
		switch e.Code {
		case errs.OutcomeUnknown:
			maybeApplied, retriable = true, true
		case errs.NoLeader, errs.Busy:
			retriable = true
		case errs.Stopping:
			retriable = n.Usable() == nil // the leader stopped, not this node
		default: // a definite failure that a retry would not change
		}
		if retriable && ctx.Err() == nil {
			Pause(ctx, changed)
		}
		if !retriable || ctx.Err() != nil {
			if maybeApplied && e.Code != errs.OutcomeUnknown {
				e = errs.New(errs.OutcomeUnknown, e, "the outcome is unknown: an earlier attempt may have succeeded")
			}
			var zero T
			return zero, e
		}
	}
}

// Pause waits for a leader change, but only briefly, because the same leader may
// also become ready or less busy.
func Pause(ctx context.Context, changed <-chan struct{}) {
	t := time.NewTimer(retryDelay)
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	case <-ctx.Done():
	}
}

// WithDeadline applies timeout to ctx if it has no deadline. The caller must call
// cancel, but cannot rely on it to cancel the context.
func WithDeadline(ctx context.Context, timeout time.Duration) (_ context.Context, cancel context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// CallError converts a failed call to the leader into the command's outcome.
func CallError(err error) *errs.Error {
	if callErr, ok := errors.AsType[*peer.CallError](err); ok {
		if !callErr.Sent {
			return errs.New(errs.NoLeader, err, "the leader can't be reached")
		}
		return errs.New(errs.OutcomeUnknown, err, "the leader did not answer")
	}
	if peerErr, ok := errors.AsType[*peer.Error](err); ok {
		switch peerErr.Code {
		case peer.CodeNotLeader, peer.CodeNotReady, peer.CodeOtherCluster:
			return errs.New(errs.NoLeader, err, "the node that received the request is no longer the leader")
		case peer.CodeBusy:
			return errs.New(errs.Busy, err, "the leader is busy")
		case peer.CodeTooLarge:
			return errs.New(errs.TooLarge, err, "the leader rejected the request as too large")
		case peer.CodeForbidden:
			return &errs.Error{Code: errs.Forbidden, Message: peerErr.Message}
		case peer.CodeNotRead:
			return &errs.Error{Code: errs.NotReady, Message: peerErr.Message}
		case peer.CodeBadRequest, peer.CodeRefused:
			// The cause is this node's membership or version, so another node may succeed.
			return errs.New(errs.NotReady, err, "the leader refused this node's request")
		case peer.CodeInternal, peer.CodeOutcome:
		}
	}
	return errs.New(errs.OutcomeUnknown, err, "the outcome is unknown")
}
