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

// unidentified is what the sender of a request is told of whom nobody knows who
// it is. Challenge and time to come back go into the header.
func unidentified(err error, h http.Header) *wire.Error {
	var told *auth.Error
	if !errors.As(err, &told) {
		return reject(wire.CodeInternal, "", "internal error")
	}
	if told.Challenge != "" {
		h.Set("Www-Authenticate", told.Challenge)
	}
	if told.RetryAfter > 0 {
		h.Set("Retry-After", auth.Seconds(told.RetryAfter))
	}
	switch told.Status {
	case http.StatusUnauthorized:
		return reject(wire.CodeUnauthenticated, "", "%s", told.Message)
	case http.StatusTooManyRequests:
		return reject(wire.CodeRateLimited, "", "%s", told.Message)
	case http.StatusServiceUnavailable:
		return reject(wire.CodeAuthUnavailable, "", "%s", told.Message)
	}
	return reject(wire.CodeInternal, "", "internal error")
}

func forbidden(action string) *wire.Error {
	return reject(wire.CodeForbidden, "", "the policy does not allow %s to you", action)
}

// allowed asks the policy about each operation: a transaction may hold any.
func (c *call) allowed(txn *tree.Txn) error {
	i, action := Denied(c.s.policy, c.out.identity, c.action, txn)
	if action == "" {
		return nil
	}
	e := forbidden(action)
	if c.action == policy.WriteHolds {
		e = c.notOwnHolds(action)
	}
	e.Op = &i
	return e
}

// Denied returns the first of a change's operations that the policy does not allow
// to somebody, and the action that it is; no action where all are allowed. Each is
// asked about as the route that does it alone asks. One action was asked about
// before: that of the change's own route. Where this was policy.WriteHolds, the change has to
// be one of claims of the own project that end.
func Denied(p *policy.Policy, id auth.Identity, asked string, txn *tree.Txn) (op int, action string) {
	if asked == policy.WriteHolds {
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
		if action != asked && !p.Allows(action, id, "") {
			return i, action
		}
		asked = action
	}
	return 0, ""
}

// from is the request's context with where its changes come from.
func (c *call) from() context.Context {
	return cluster.WithOrigin(c.r.Context(), origin.Of(c.r, c.out.identity, c.action, c.out.requestID))
}
