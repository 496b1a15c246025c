package api

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// Package tree decides which claims a confined caller may change; see tree.Caller. This file words its
// rejections, and checks a search before it waits in the queue.

// orHolds also opens the route to callers who only have policy.WriteHolds or policy.WriteOwnClaims.
func (r route) orHolds() route { r.allowsHolds = true; return r }

// orJobs is like orHolds, and also admits callers who only have policy.WriteOwnJobs.
func (r route) orJobs() route { r.allowsJobs = true; return r.orHolds() }

// maySeeClaim reports whether the caller may read a claim. A confined caller sees their own, and their
// project's that end.
func (c *call) maySeeClaim(claim tree.Consumer) bool {
	caller := c.caller()
	_, ends := claim.Hold()
	own := caller.Owns(claim.Project(), claim.User()) || c.early.mayHaveMade(claim.User(), claim.CreatedAt())
	return !caller.Confined() || own || (ends && claim.Project() == caller.Project)
}

// authorizeFind checks a find-and-claim, whose claims are all new.
func (c *call) authorizeFind(f wire.FindClaim, consumers []tree.ConsumerClaim) error {
	caller := c.caller()
	if !caller.Confined() {
		if !c.s.policy.Allows(policy.ReadProviders, c.out.identity, "") {
			return forbidden(policy.ReadProviders)
		}
		return nil
	}
	end, rejected := holdEnd(f.ForSeconds, f.LeaseSeconds)
	switch {
	case rejected != nil:
		return prefixField("find", rejected)
	case namesOtherOwner(caller, consumers):
		return c.holdsOnlyError(policy.WriteConsumers, tree.FieldOtherOwner)
	case end == tree.SetHold{}:
		return c.holdsOnlyError(policy.WriteConsumers, tree.FieldNoEnd)
	}
	return nil
}

func namesOtherOwner(caller *tree.Caller, claims []tree.ConsumerClaim) bool {
	return slices.ContainsFunc(claims, func(c tree.ConsumerClaim) bool { return c.Project != caller.Project || c.User != caller.User })
}

// restrictedChoice is choiceOf, but keeps a member's search away from cordons, which a pasted
// Placement query otherwise ignores. An older leader would reject that request.
func (c *call) restrictedChoice(s *tree.State, f wire.FindClaim, consumers []tree.ConsumerClaim) (*candidates.Choice, error) {
	choice, err := choiceOf(s, f, consumers)
	if err == nil && c.caller().Confined() && choice.Request.Rules == candidates.PerClass {
		choice.Request.InService = s.Rules() >= tree.RulesFourth
	}
	return choice, err
}

// holdsOnlyError returns the error for a confined caller's change that needs the action. field is
// tree.FieldNoEnd, tree.FieldOtherOwner or empty.
func (c *call) holdsOnlyError(action, field string) *wire.Error {
	e := forbidden(action)
	e.Message += fmt.Sprintf("; you may make only expiring claims, as user %s of project %s", c.out.identity.User, c.out.identity.Project)
	switch field {
	case tree.FieldOtherOwner:
		e.Message += ": leave out --user and --project"
	case tree.FieldNoEnd:
		e.Message += ": add --for, such as --for 4h, or use \"treenode run\""
	}
	return e
}

// confinedError returns the error for a rejection that concerns a confined caller's rights, or nil for
// any other. Only a user who may read claims learns whose a claim is, and whether it exists.
func (c *call) confinedError(e *tree.Error) *wire.Error {
	mayRead := c.action == policy.WriteOwnClaims && c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "")
	switch refused := e.Code == tree.CodeForbidden; {
	case !c.caller().Confined():
		return nil
	case refused && (e.Field == tree.FieldNoEnd || e.Field == tree.FieldOtherOwner):
		return c.holdsOnlyError(policy.WriteConsumers, e.Field)
	case e.Code != tree.CodeConsumerNotFound && (!refused || e.Field != tree.FieldOtherClaim):
		return nil
	case !mayRead:
		return reject(wire.CodeForbidden, "", "you lack the permission %s, and this consumer is not an expiring claim of your project", policy.WriteConsumers)
	}
	apiErr := fromTree(e)
	apiErr.Field, apiErr.Op = "", nil
	return apiErr
}
