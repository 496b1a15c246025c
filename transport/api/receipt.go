package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// receiptTimeout limits the wait for the receipt of an outcome, which delays the response.
const receiptTimeout = 2 * time.Second

// serveOnce serves a write that is not a transaction, and has a request ID. Receipts in the log make a
// repetition on any node get r.repeated instead of a second effect.
//
// The effect and its receipt are not atomic. If only the first receipt exists, the write runs again,
// and counts as done if its object is gone. After an attempt that is known to have failed, it does not.
func (c *call) serveOnce(r route) (response, error) {
	request := sha256.Sum256(fmt.Appendf(nil, "%q %s %q %s%s", c.out.identity.User, r.method, c.r.URL.Path, c.bodyBytes, c.query.Encode()))
	// A leader accepts no forwarded receipt without an origin. With it, the state machine checks the account.
	begun, err := c.s.node.Propose(c.originContext(), fsm.ReceiptBegun.Command(c.requestID, request))
	if err != nil {
		return response{}, err
	}
	// The state rejects every marker as invalid, after it has stored the result.
	if begun.Refused != nil && begun.Refused.Code != tree.CodeInvalid {
		rejected := fromTree(begun.Refused)
		c.markRequestIDError(rejected)
		return response{}, rejected
	}
	maybeDone := false
	if begun.Replayed {
		view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
		if err != nil {
			return response{}, err
		}
		if view = view.For(c.out.identity.User); view.HasReceipt(fsm.ReceiptDone, c.requestID, request) {
			return r.repeated(c)
		}
		maybeDone = !view.HasReceipt(fsm.ReceiptFailed, c.requestID, request)
	}
	resp, err := r.serve(c)
	switch {
	case err == nil:
		c.storeReceipt(fsm.ReceiptDone, request)
	case isNotFound(err) && maybeDone:
		c.storeReceipt(fsm.ReceiptDone, request)
		return r.repeated(c)
	case !maybeDone && wireError(err).Kind != wire.Unknown:
		c.storeReceipt(fsm.ReceiptFailed, request)
	}
	return resp, err
}

// storeReceipt records an outcome, also if the caller has gone. A failure must not hide the outcome,
// and is expected on a node that has just removed itself.
func (c *call) storeReceipt(outcome fsm.Receipt, request [32]byte) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.originContext()), receiptTimeout)
	defer cancel()
	if _, err := c.s.node.Propose(ctx, outcome.Command(c.requestID, request)); err != nil {
		c.s.log.Warn("cannot record the outcome of a request; a retry would run it again", "request_id", c.out.requestID, "error", err)
	}
}

// isNotFound reports whether err says that a member, join token or waiting claim does not exist.
func isNotFound(err error) bool {
	if e, ok := errors.AsType[*cluster.Error](err); ok {
		return e.Code == cluster.CodeMemberNotFound
	}
	e, ok := errors.AsType[*wire.Error](err)
	return ok && e.Code == wire.CodeConsumerNotFound
}
