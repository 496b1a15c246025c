package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/origin"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// authError converts an authentication failure to an API error. It sets the Www-Authenticate and
// Retry-After headers in h.
func authError(err error, h http.Header) *wire.Error {
	var authErr *auth.Error
	if !errors.As(err, &authErr) {
		return reject(wire.CodeInternal, "", "internal error")
	}
	if authErr.Challenge != "" {
		h.Set("Www-Authenticate", authErr.Challenge)
	}
	if authErr.RetryAfter > 0 {
		h.Set("Retry-After", auth.Seconds(authErr.RetryAfter))
	}
	switch authErr.Status {
	case http.StatusUnauthorized:
		return reject(wire.CodeUnauthenticated, "", "%s", authErr.Message)
	case http.StatusTooManyRequests:
		return reject(wire.CodeRateLimited, "", "%s", authErr.Message)
	case http.StatusServiceUnavailable:
		return reject(wire.CodeAuthUnavailable, "", "%s", authErr.Message)
	}
	return reject(wire.CodeInternal, "", "internal error")
}

func forbidden(action string) *wire.Error {
	return reject(wire.CodeForbidden, "", "the policy does not allow %s to you", action)
}

// authorizeTxn checks each operation against the policy, since a transaction may contain any.
func (c *call) authorizeTxn(txn *tree.Txn) error {
	i, action := Denied(c.s.policy, c.out.identity, c.action, txn)
	if action == "" {
		return nil
	}
	apiErr := forbidden(action)
	if c.confined() {
		apiErr = c.holdsOnlyError(action, txn, i)
	}
	if c.action == policy.OwnHost {
		apiErr = notOwnHostError(c.out.identity.Host())
	}
	apiErr.Op = &i
	return apiErr
}

// Denied returns the index and action of the first operation that the policy does not allow to id. The
// action is empty if all are allowed. Each operation needs the same action as the route that performs
// it alone. checked is the action of the request's route, which the caller has already verified. If it
// is policy.WriteHolds or policy.WriteOwnClaims, the transaction may change only holds of id's project.
func Denied(p *policy.Policy, id auth.Identity, checked string, txn *tree.Txn) (op int, action string) {
	if checked == policy.OwnHost {
		return deniedToAgent(id.Host(), txn)
	}
	if isConfined(checked) {
		i, ok := ownHolds(id, txn)
		if ok {
			return 0, ""
		}
		if len(txn.Ops) == 0 {
			return 0, policy.WriteConsumers
		}
		return i, tree.Action(txn.Ops[i])
	}
	for i, op := range txn.Ops {
		action := tree.Action(op)
		if action != checked && !p.Allows(action, id, "") {
			return i, action
		}
		checked = action
	}
	return 0, ""
}

// originContext returns the request's context, annotated with the caller for the audit log.
func (c *call) originContext() context.Context {
	return cluster.WithOrigin(c.r.Context(), origin.Of(c.r, c.out.identity, c.action, c.out.requestID))
}
