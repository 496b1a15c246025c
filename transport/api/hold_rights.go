package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// A caller that has policy.WriteHolds, but not the right to change all claims, may make, extend
// and release claims that end, for its own project and under its own name. Two checks enforce it:
//
//   - Without a state, on the node that took the request and again on the leader (ownHolds):
//     the transaction has only operations on claims, its preconditions fix what each of its
//     consumers was before (pinHolds adds them), and from there each one ends up absent or a hold
//     of the caller. This check also works while old members are present.
//   - On the state that the transaction results in, in the order of the log: the leader adds
//     tree.OwnHolds (package propose), and a dry run adds it here. Only this check sees cordons.

// orHolds also opens the route to callers who only have policy.WriteHolds.
func (r route) orHolds() route { r.allowsHolds = true; return r }

// pinHolds adds preconditions so that txn can change only holds of the caller's project and new claims.
// A claim that gets its end in the same transaction must be new.
func pinHolds(id auth.Identity, txn *tree.Txn) {
	known := map[tree.UUID]bool{}
	for _, p := range txn.Preconditions {
		if p.Kind == tree.ConsumerAbsent {
			known[p.Consumer] = true
		}
	}
	getsEnd := map[tree.UUID]bool{}
	for _, op := range txn.Ops {
		if end, ok := op.(tree.SetHold); ok {
			getsEnd[end.Consumer] = true
		}
	}
	pin := func(consumer tree.UUID, claimed bool) {
		if known[consumer] {
			return
		}
		known[consumer] = true
		precondition := tree.Precondition{Kind: tree.ConsumerHeld, Consumer: consumer, Project: id.Project}
		if claimed && getsEnd[consumer] {
			precondition = tree.Precondition{Kind: tree.ConsumerAbsent, Consumer: consumer}
		}
		txn.Preconditions = append(txn.Preconditions, precondition)
	}
	for _, op := range txn.Ops {
		switch op := op.(type) {
		case tree.Claim:
			for i := range op.Consumers {
				claim := &op.Consumers[i]
				pin(claim.Consumer, len(claim.Allocations) > 0)
				setDefaultOwner(id, claim)
			}
		case tree.Release:
			for _, consumer := range op.Consumers {
				pin(consumer, false)
			}
		case tree.SetHold:
			pin(op.Consumer, false)
		case tree.SetName:
			if op.Of == tree.OfConsumer {
				pin(op.UUID, false)
			}
		case tree.SetDetails:
			pin(op.Consumer, false)
		}
	}
}

// setDefaultOwner fills in a claim's missing project and user from the caller's identity.
func setDefaultOwner(id auth.Identity, claim *tree.ConsumerClaim) {
	claim.Project, claim.User = cmp.Or(claim.Project, id.Project), cmp.Or(claim.User, id.User)
}

// ownHolds reports whether a transaction changes only holds of the caller's project and leaves
// only such holds, whatever state it meets. If not, op is the first operation at fault.
func ownHolds(id auth.Identity, txn *tree.Txn) (op int, ok bool) {
	if id.Project == "" {
		return 0, false
	}
	// pinned has the consumers that are known to be absent or holds of the project at the start.
	// holds has those that are holds at the current operation, and endless those that exist
	// without an end, with the operation that made them.
	pinned, holds, endless := map[tree.UUID]bool{}, map[tree.UUID]bool{}, map[tree.UUID]int{}
	for _, p := range txn.Preconditions {
		switch {
		case p.Kind == tree.ConsumerHeld && p.Project == id.Project:
			pinned[p.Consumer], holds[p.Consumer] = true, true
		case p.Kind == tree.ConsumerAbsent:
			pinned[p.Consumer] = true
		}
	}
	release := func(consumer tree.UUID) {
		delete(holds, consumer)
		delete(endless, consumer)
	}
	for i, op := range txn.Ops {
		ok := true
		switch op := op.(type) {
		case tree.Claim:
			for _, c := range op.Consumers {
				ok = ok && pinned[c.Consumer] && c.Project == id.Project && c.User == id.User
				switch {
				case !holds[c.Consumer]: // even without allocations: a search adds them later
					endless[c.Consumer] = i
				case len(c.Allocations) == 0:
					release(c.Consumer)
				}
			}
		case tree.Release:
			for _, consumer := range op.Consumers {
				ok = ok && pinned[consumer]
				release(consumer)
			}
		case tree.SetHold:
			_, created := endless[op.Consumer]
			ok = (created || holds[op.Consumer]) && (op.For != 0 || op.Lease != 0)
			holds[op.Consumer] = true
			delete(endless, op.Consumer)
		case tree.SetName:
			ok = op.Of == tree.OfConsumer && pinned[op.UUID]
		case tree.SetDetails:
			ok = pinned[op.Consumer]
		default:
			ok = false
		}
		if !ok {
			return i, false
		}
	}
	if len(endless) > 0 {
		return slices.Min(slices.Collect(maps.Values(endless))), false
	}
	return 0, true
}

// restricted returns a transaction as the leader would propose it for this caller.
func (c *call) restricted(txn tree.Txn) tree.Txn {
	if id := c.out.identity; c.confined() {
		own := tree.Precondition{Kind: tree.OwnHolds, Project: id.Project, User: id.User}
		if c.action == policy.WriteOwnClaims {
			own.Kind = tree.OwnClaims
		}
		txn.Preconditions = append(slices.Clip(txn.Preconditions), own)
	}
	return txn
}

// authorizeFind checks a find-and-claim as the transaction that the leader will make of it.
func (c *call) authorizeFind(f wire.FindClaim, consumers []tree.ConsumerClaim) error {
	if !c.confined() {
		if !c.s.policy.Allows(policy.ReadProviders, c.out.identity, "") {
			return forbidden(policy.ReadProviders)
		}
		return nil
	}
	end, rejected := findClaimEnd(f.ForSeconds, f.LeaseSeconds)
	if rejected != nil {
		return prefixField("find", rejected)
	}
	choice := candidates.Choice{For: end.For, Lease: end.Lease}
	txn := tree.Txn{Ops: choice.Ops(tree.Claim{Consumers: consumers}, 0)}
	for _, claim := range consumers {
		txn.Preconditions = append(txn.Preconditions, tree.Precondition{Kind: tree.ConsumerAbsent, Consumer: claim.Consumer})
	}
	if i, ok := ownHolds(c.out.identity, &txn); !ok {
		return c.holdsOnlyError(policy.WriteConsumers, &txn, i)
	}
	return nil
}

// restrictedChoice is choiceOf, but keeps a member's search away from cordons, which a pasted
// Placement query otherwise ignores. An older leader would reject that request.
func (c *call) restrictedChoice(s *tree.State, f wire.FindClaim, consumers []tree.ConsumerClaim) (*candidates.Choice, error) {
	choice, err := choiceOf(s, f, consumers)
	if err == nil && c.confined() && choice.Request.Rules == candidates.PerClass {
		choice.Request.InService = s.Rules() >= tree.RulesFourth
	}
	return choice, err
}

// holdsOnlyError returns the error for a change whose operation op fails ownHolds, and so needs the action.
func (c *call) holdsOnlyError(action string, txn *tree.Txn, op int) *wire.Error {
	e := forbidden(action)
	e.Message += fmt.Sprintf("; you may make only claims that end, as user %s of project %s", c.out.identity.User, c.out.identity.Project)
	e.Message += confinementHint(c.out.identity, txn, op)
	return e
}

// notOwnHoldError returns a forbidden error if txn failed because a claim is not a hold of the caller's
// project, and nil otherwise. It reveals whether the claim exists only to callers who may read claims.
func (c *call) notOwnHoldError(txn *tree.Txn, r *fsm.Result) *wire.Error {
	for _, conflict := range r.Refused.Conflicts {
		if p := &txn.Preconditions[conflict.Precondition]; p.Kind == tree.ConsumerHeld {
			op := slices.IndexFunc(txn.Ops, func(op tree.Op) bool { return allocates(op, p.Consumer) })
			if e := c.notOwnClaimError(p.Consumer, r.Index); e != nil && (op < 0 || e.Code != wire.CodeConsumerNotFound) {
				return e
			}
			if op >= 0 { // probably a new claim without an end
				return c.holdsOnlyError(policy.WriteConsumers, txn, op)
			}
			return reject(wire.CodeForbidden, "", "the policy does not allow %s to you, and your project has no claim here that ends by itself", policy.WriteConsumers)
		}
	}
	return nil
}
