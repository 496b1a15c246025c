package api

import (
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// policy.WriteOwnClaims, which the role user has, is policy.WriteHolds (hold_rights.go) with two more
// restrictions. The leader enforces both (package propose):
//
//   - Only the caller's own claims can be changed: the precondition is tree.OwnClaims.
//   - New claims leave alone what is reserved for waiting ones.

// isConfined reports whether an action allows changing only some expiring claims.
func isConfined(action string) bool {
	return action == policy.WriteHolds || action == policy.WriteOwnClaims
}

// confined reports whether the caller may change only expiring claims of their project, or their own.
func (c *call) confined() bool { return isConfined(c.action) }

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
	}
	return policy.WriteHolds, false
}

// forbiddenFor returns the error for a caller who may not use the route. If it concerns the role user,
// it says which role would work.
func (r *route) forbiddenFor(p *policy.Policy, id auth.Identity) *wire.Error {
	if host := id.Host(); host != "" {
		return notOwnHostError(host)
	}
	e, isUser := forbidden(r.action), id.HasRole(policy.RoleUser)
	allows := func(role string) bool {
		id.Roles = []string{role}
		_, ok := r.allowedAction(p, id)
		return ok
	}
	switch {
	case isUser && r.allowsHolds && id.Project == "":
		e.Message += "; a claim needs a token with a project"
	case isUser && allows("admin"):
		e.Message += "; ask an administrator"
	case !isUser && len(id.Roles) > 0 && allows(policy.RoleUser):
		e.Message += "; a token with the role user may do this"
	}
	return e
}

// requireOwnClaimsSupport rejects a change by policy.WriteOwnClaims while old members are present. They
// can enforce neither of its restrictions.
func (c *call) requireOwnClaimsSupport() error {
	if c.action != policy.WriteOwnClaims {
		return nil
	}
	upgraded, err := c.upgraded()
	if err == nil && !upgraded {
		return reject(wire.CodeNotReady, "", "the role user can claim once all members of the cluster use log level %d; until then, use the role member", fsm.LevelOwnHolds)
	}
	return err
}

// confinementHint says how to change a transaction that failed ownHolds, or returns "".
func confinementHint(id auth.Identity, txn *tree.Txn, op int) string {
	if op >= len(txn.Ops) {
		return ""
	}
	claim, ok := txn.Ops[op].(tree.Claim)
	switch {
	case !ok:
		return ""
	case slices.ContainsFunc(claim.Consumers, func(c tree.ConsumerClaim) bool { return c.Project != id.Project || c.User != id.User }):
		return ": leave out --user and --project"
	}
	return ": add --for, such as --for 4h, or use \"treenode run\""
}

// notOwnClaimError explains why a user may not change a consumer that is not an expiring claim of their
// project. It returns nil if the caller may not read claims.
func (c *call) notOwnClaimError(consumer tree.UUID, index uint64) *wire.Error {
	if c.action != policy.WriteOwnClaims || !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") {
		return nil
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Session, index)
	if err != nil {
		return nil
	}
	var e *wire.Error
	switch claim, ok := view.Tree.FindConsumer(consumer); {
	case !ok:
		e = reject(wire.CodeConsumerNotFound, "", "consumer %s has no allocations", consumer)
	case claim.User() != c.out.identity.User:
		e = fromTree(tree.NotOwnClaim(claim.Person()))
	case claim.Project() != c.out.identity.Project:
		e = reject(wire.CodeForbidden, "", "the claim belongs to project %s; use your token of that project", claim.Project())
	default:
		e = reject(wire.CodeForbidden, "", "the claim has no end; ask an administrator to change it")
	}
	e.Consumer = consumer.String()
	return e
}

// allocates reports whether op gives a consumer allocations.
func allocates(op tree.Op, consumer tree.UUID) bool {
	claim, _ := op.(tree.Claim)
	return slices.ContainsFunc(claim.Consumers, func(c tree.ConsumerClaim) bool { return c.Consumer == consumer && len(c.Allocations) > 0 })
}
