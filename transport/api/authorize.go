package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/origin"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

const authFailure = "an internal error kept the node from checking your credentials; tell an administrator if it persists"

// authError converts an authentication failure to an API error. It sets the Www-Authenticate and
// Retry-After headers in h.
func authError(err error, h http.Header) *wire.Error {
	var authErr *auth.Error
	if !errors.As(err, &authErr) {
		return reject(wire.CodeInternal, "", authFailure)
	}
	if authErr.Challenge != "" {
		h.Set("Www-Authenticate", authErr.Challenge)
	}
	if authErr.RetryAfter > 0 {
		h.Set("Retry-After", auth.Seconds(authErr.RetryAfter))
	}
	switch authErr.Status {
	case http.StatusUnauthorized:
		e := reject(wire.CodeUnauthenticated, "", "%s", authErr.Message)
		if authErr.NeedsCertificate {
			e.Reason = wire.ReasonCertificateRequired
		}
		return e
	case http.StatusTooManyRequests:
		return reject(wire.CodeRateLimited, "", "%s", authErr.Message)
	case http.StatusServiceUnavailable:
		return reject(wire.CodeAuthUnavailable, "", "%s", authErr.Message)
	}
	return reject(wire.CodeInternal, "", authFailure)
}

func forbidden(action string) *wire.Error {
	return reject(wire.CodeForbidden, "", "the policy does not allow %s to you", action)
}

// confirmTimeout limits the wait for an up-to-date state in confirmForbidden.
const confirmTimeout = 3 * time.Second

// confirmForbidden returns err, unless it forbids a stored user something by an account that may be out of
// date. A rejection is final, and a node that is behind or replays its log knows only earlier roles.
func (s *server) confirmForbidden(ctx context.Context, id *auth.Identity, err error) error {
	caller := callerOf(id, "")
	if wireError(err).Code != wire.CodeForbidden || !caller.Stored() || !id.Revoked.IsZero() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	view, readErr := s.node.Read(ctx, cluster.Linearizable, 0)
	if readErr != nil {
		return reject(wire.CodeAuthUnavailable, "", "your rights cannot be verified until the cluster has a leader and this node has caught up")
	}
	if changed := view.Tree.CheckCaller(caller); changed != nil {
		return fromTree(changed)
	}
	return err
}

// allowedAction returns the widest action by which the policy opens the route to a caller.
func (r *route) allowedAction(p *policy.Policy, id auth.Identity) (action string, ok bool) {
	switch {
	case r.action == "" || p.Allows(r.action, id, ""):
		return r.action, true
	case r.allowsHolds && p.Allows(policy.WriteHolds, id, ""):
		return policy.WriteHolds, true
	case r.allowsHolds && p.Allows(policy.WriteOwnClaims, id, ""):
		return policy.WriteOwnClaims, true
	case r.allowsAgents && p.Allows(policy.OwnHost, id, ""):
		return policy.OwnHost, true
	case r.ownAction != "" && p.Allows(r.ownAction, id, ""):
		return r.ownAction, true
	case r.allowsJobs && p.Allows(policy.WriteOwnJobs, id, ""):
		return policy.WriteOwnJobs, true
	}
	return policy.WriteHolds, false
}

// forbiddenFor returns the error for a caller who may not use the route. If it concerns the role user,
// it says which role would work.
func (r *route) forbiddenFor(p *policy.Policy, id auth.Identity) *wire.Error {
	if !id.Revoked.IsZero() {
		return fromTree(tree.RevokedTokenError())
	}
	if host := id.Host(); host != "" {
		return notOwnHostError(host)
	}
	e, isUser := forbidden(r.action), id.HasRole(policy.RoleUser)
	allows := func(role string) bool {
		id.Roles = []string{role}
		action, ok := r.allowedAction(p, id)
		return ok && action != policy.WriteOwnJobs
	}
	switch {
	case isUser && r.allowsHolds && id.Project == "":
		e.Message += "; a claim needs a token with a project"
	case isUser && allows("admin"):
		e.Message += "; ask an administrator"
	case !isUser && len(id.Roles) > 0 && allows(policy.RoleUser):
		e.Message += "; a token with the role user may do this"
	case !isUser && len(id.Roles) > 0 && r.allowsHolds:
		e.Message += "; for a claim that ends, " + policy.WriteHolds + " is enough"
	}
	return e
}

// caller returns the caller as the state machine sees them.
func (c *call) caller() *tree.Caller { return callerOf(&c.out.identity, c.action) }

func callerOf(id *auth.Identity, action string) *tree.Caller {
	return &tree.Caller{User: id.User, Project: id.Project, Action: action, Token: id.Token, Roles: id.Roles}
}

// isRestricted reports whether the state decides what the caller may change.
func isRestricted(caller *tree.Caller) bool {
	return caller.Confined() || caller.Action == policy.OwnHost
}

// refreshIdentity authorizes a stored user again, because a body can take long to arrive. The state
// machine has the last word on a transaction, but other requests do not reach it.
func (c *call) refreshIdentity(r *route) error {
	id := &c.out.identity
	if r.body == nil || !c.caller().Stored() || !id.Revoked.IsZero() {
		return nil
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return err
	}
	if u, valid := view.Tree.UserByToken(id.Token); !valid {
		id.Revoked = c.s.now()
	} else if u.Project != id.Project || !slices.Equal(u.Roles, id.Roles) {
		id.Project = u.Project
		id.Roles = u.Roles
		id.System = u.Project == ""
	} else {
		return nil
	}
	action, ok := r.allowedAction(c.s.policy, *id)
	if !ok {
		return r.forbiddenFor(c.s.policy, *id)
	}
	c.action = action
	return nil
}

// read returns a state in which the caller still has the account with which they were authorized. The
// node may have been behind then, and have caught up only for this read.
func (c *call) read(ctx context.Context, level cluster.Level, index uint64) (*fsm.View, error) {
	view, err := c.s.node.Read(ctx, level, index)
	if err != nil {
		return nil, err
	}
	if rejected := view.Tree.CheckCaller(c.caller()); rejected != nil && c.out.identity.Revoked.IsZero() {
		return nil, fromTree(rejected)
	}
	return view, nil
}

// authorizeTxn checks each operation against the policy, since a transaction may contain any. It returns
// the transaction as it must be proposed.
func (c *call) authorizeTxn(txn tree.Txn) (tree.Txn, error) {
	if err := c.adoptReleasedJobs(&txn); err != nil {
		return txn, err
	}
	caller := c.caller()
	if isRestricted(caller) {
		view, err := c.viewForRules(tree.RulesFifth)
		if err != nil {
			return txn, err
		}
		txn.Caller = caller
		oldRules := view.Tree.Rules() < tree.RulesFifth
		if c.action == policy.WriteOwnJobs {
			// Reject these before they are proposed, so that a revoked token can't fill the log.
			if oldRules || (view.Unused(c.requestID) && !view.Tree.ChangesOnlyOwnJobs(&txn)) {
				return txn, c.route.forbiddenFor(c.s.policy, c.out.identity)
			}
		}
		if oldRules {
			txn = c.pinned(txn)
		}
	}
	i, action := Denied(c.s.policy, c.out.identity, c.action, &txn)
	if action == "" {
		return txn, nil
	}
	apiErr := forbidden(action)
	if host := caller.Host(); host != "" {
		apiErr = notOwnHostError(host)
	} else if caller.Confined() {
		apiErr = c.holdsOnlyError(action, faultyField(caller, &txn, i))
	}
	apiErr.Op = &i
	return txn, apiErr
}

// Denied returns the index and action of the first operation that the policy does not allow to id. The
// action is empty if all are allowed. Each operation needs the same action as the route that performs
// it alone. checked is the action of the request's route, which the caller has already verified. If it
// confines the caller, and txn has no Caller, its preconditions must enforce that.
func Denied(p *policy.Policy, id auth.Identity, checked string, txn *tree.Txn) (op int, action string) {
	if caller := callerOf(&id, checked); isRestricted(caller) {
		if i := slices.IndexFunc(txn.Ops, func(op tree.Op) bool { return !caller.MaySend(op) }); i >= 0 {
			return i, tree.Action(txn.Ops[i])
		}
		if txn.Caller == nil {
			return deniedBeforeLevel9(caller, txn)
		}
		return 0, ""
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
