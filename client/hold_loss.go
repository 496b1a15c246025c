package client

import (
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// This file tells a claim that somebody has released from one whose lease ran out. Only the second may be
// made again.
//
// The store records each lease that runs out, so a claim that is gone without a record was released. For a
// claim that is older than those records, the node's recent changes tell, or else its audit log.

// lossHistoryLimit is how many of a claim's latest audit records are searched for its loss.
const lossHistoryLimit = 20

// recentLoss renews the claim, and asks for the change that took its resources.
func (h *Held) recentLoss(ctx context.Context, timeout time.Duration) (claimState, *wire.HoldLoss, error) {
	h.c.renewer.mu.Lock()
	consumer, index := h.chosen.Consumer, h.index
	h.c.renewer.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := h.c.renewer.send(ctx, h.c, &index, h)
	h.c.renewer.mu.Lock()
	s := h.own(claimStates(resp)(consumer))
	h.c.renewer.mu.Unlock()
	if err != nil || len(resp.Losses) != 1 {
		return s, nil, err
	}
	return s, &resp.Losses[0], nil
}

// auditedLoss finds the change that ended the claim in the audit logs. It asks all nodes, because each lacks
// what happened while it was away for long. It returns an error only if none responds.
func (h *Held) auditedLoss(ctx context.Context) (*wire.HoldLoss, error) {
	h.c.renewer.mu.Lock()
	consumer, index := h.chosen.Consumer, h.index
	h.c.renewer.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, maxRenewTimeout)
	defer cancel()
	type result struct {
		history wire.History
		err     error
	}
	endpoints := h.c.Endpoints()
	results := make(chan result, len(endpoints))
	for _, endpoint := range endpoints {
		go func() {
			history, err := h.c.HistoryPage(WithEndpoint(ctx, endpoint), "consumer:"+consumer, time.Time{}, lossHistoryLimit, "")
			results <- result{history, err}
		}()
	}
	var silent []error
	for range endpoints {
		r := <-results
		if loss := lossIn(r.history, consumer, index); loss != nil {
			return loss, nil
		}
		if isUndecided(r.err) {
			silent = append(silent, r.err)
		}
	}
	if len(silent) == len(endpoints) {
		return nil, silent[0]
	}
	return nil, nil //nolint:nilnil // no log has the change, or the caller may read none
}

// isUndecided reports whether err is that of a request which the cluster has neither served nor rejected.
func isUndecided(err error) bool { return IsNotApplied(err) || IsUnknown(err) }

// lossIn returns the change after a log index that ended a claim, or nil. A release takes precedence.
func lossIn(history wire.History, consumer string, index uint64) (loss *wire.HoldLoss) {
	for _, r := range history.Records {
		switch {
		case r.Index <= index || r.Outcome != "applied" || r.Replayed:
		case slices.Contains(r.Ops, "end_holds"):
			loss = &wire.HoldLoss{Consumer: consumer, Expired: true}
		case slices.Contains(r.Ops, "release") || slices.Contains(r.Did, "released"):
			return &wire.HoldLoss{Consumer: consumer, User: r.User, Client: r.Client}
		}
	}
	return loss
}

// unrecorded reports whether the state does not tell why a leased claim is gone. The caller holds renewer.mu.
func (h *Held) unrecorded(s claimState) bool {
	return s.hold == nil && !s.now.IsZero() && !s.resumable && !h.watched && !h.restored && !h.endedOnPurpose(s)
}

// checkNotReleased is for a new claim that is gone, before its holder asks for another. The error has the code
// CodeConsumerNotFound if somebody has released the claim. Any other error means that this is not known yet.
func (h *Held) checkNotReleased(ctx context.Context) error {
	s, loss, err := h.recentLoss(ctx, maxRenewTimeout)
	if CodeOf(err) == wire.CodeInvalid { // the node is too old to tell
		return nil
	}
	if err != nil {
		return err
	}
	h.c.renewer.mu.Lock()
	onPurpose, unrecorded := h.endedOnPurpose(s), h.unrecorded(s)
	h.c.renewer.mu.Unlock()
	if unrecorded && loss == nil {
		if loss, err = h.auditedLoss(ctx); err != nil {
			return err
		}
	}
	by := ""
	switch {
	case s.hold == nil && loss != nil && !loss.Expired:
		by = " (" + requesterName(loss) + ")"
	case !onPurpose:
		return nil
	}
	return errorf(wire.CodeConsumerNotFound, "", "the claim of consumer %s is gone: somebody released it%s", h.Chosen().Consumer, by)
}
