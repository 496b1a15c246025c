package write

import (
	"cmp"
	"maps"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/policy"
)

// Until all members use format level 9, the state machine does not know the caller of a transaction, and
// the leader may be of an earlier release. This file confines callers as those releases do:
//
//   - The node that took the request adds preconditions that name the caller, and fix what each of the
//     transaction's consumers was before. That node and the leader then check, without a state, that
//     each consumer ends up absent or a hold of the caller (ownHolds).
//   - From level 8 on, the state machine checks the result against tree.Caller.AsPrecondition.

// pinned returns the transaction of a confined caller or an agent in its form before level 9.
func pinned(c *rest.Call, txn tree.Txn) tree.Txn {
	caller := c.Caller()
	txn = tree.Txn{Preconditions: slices.Clip(txn.Preconditions), Ops: slices.Clone(txn.Ops)}
	if caller.Confined() {
		pinHolds(caller, &txn)
	}
	if caller.Action != policy.WriteHolds { // which members before level 8 have too, so the leader adds it
		txn.Preconditions = append(txn.Preconditions, caller.AsPrecondition())
	}
	return txn
}

// deniedBeforeLevel9 is like Denied for a transaction that pinned has returned.
func deniedBeforeLevel9(caller *tree.Caller, txn *tree.Txn) (op int, action string) {
	if caller.Action == policy.OwnHost {
		if caller.Host() == caller.User || !slices.Contains(txn.Preconditions, caller.AsPrecondition()) {
			return 0, policy.WriteProviders
		}
		return 0, ""
	}
	switch i, ok := ownHolds(caller, txn); {
	case ok:
		return 0, ""
	case len(txn.Ops) == 0:
		return 0, policy.WriteConsumers
	default:
		return i, tree.Action(txn.Ops[i])
	}
}

// pinHolds adds preconditions so that txn can change only holds of the caller's project and new claims.
// A claim that gets its end in the same transaction must be new.
func pinHolds(id *tree.Caller, txn *tree.Txn) {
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
	for at, op := range txn.Ops {
		switch op := op.(type) {
		case tree.Claim:
			op.Consumers = slices.Clone(op.Consumers)
			for i := range op.Consumers {
				claim := &op.Consumers[i]
				pin(claim.Consumer, len(claim.Allocations) > 0)
				id.SetOwner(claim)
			}
			txn.Ops[at] = op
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

// ownHolds reports whether a transaction changes only holds of the caller's project and leaves
// only such holds, whatever state it meets. If not, op is the first operation at fault.
func ownHolds(id *tree.Caller, txn *tree.Txn) (op int, ok bool) {
	if id.Project == "" {
		return 0, false
	}
	// known has the consumers that are known to be absent or holds of the project at the start.
	// holds has those that are holds at the current operation, and endless those that exist
	// without an end, with the operation that made them.
	known, holds, endless := map[tree.UUID]bool{}, map[tree.UUID]bool{}, map[tree.UUID]int{}
	for _, p := range txn.Preconditions {
		switch {
		case p.Kind == tree.ConsumerHeld && p.Project == id.Project:
			known[p.Consumer], holds[p.Consumer] = true, true
		case p.Kind == tree.ConsumerAbsent:
			known[p.Consumer] = true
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
				ok = ok && known[c.Consumer] && c.Project == id.Project && c.User == id.User
				switch {
				case !holds[c.Consumer]: // even without allocations: a search adds them later
					endless[c.Consumer] = i
				case len(c.Allocations) == 0:
					release(c.Consumer)
				}
			}
		case tree.Release:
			for _, consumer := range op.Consumers {
				ok = ok && known[consumer]
				release(consumer)
			}
		case tree.SetHold:
			_, created := endless[op.Consumer]
			ok = (created || holds[op.Consumer]) && (op.For != 0 || op.Lease != 0)
			holds[op.Consumer] = true
			delete(endless, op.Consumer)
		case tree.SetName:
			ok = known[op.UUID]
		case tree.SetDetails:
			ok = known[op.Consumer]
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

// faultyField returns the field for HoldsOnlyError, given the operation that Denied returned.
func faultyField(caller *tree.Caller, txn *tree.Txn, op int) string {
	if op >= len(txn.Ops) {
		return ""
	}
	switch claim, ok := txn.Ops[op].(tree.Claim); {
	case !ok:
		return ""
	case NamesOtherOwner(caller, claim.Consumers):
		return tree.FieldOtherOwner
	}
	return tree.FieldNoEnd
}

// pinViolation returns the rejection that level 9 gives instead of a conflict with a precondition of
// pinHolds, or else the result's own.
func pinViolation(c *rest.Call, txn *tree.Txn, r *fsm.Result) *tree.Error {
	for _, conflict := range r.Refused.Conflicts {
		if conflict.Precondition >= len(txn.Preconditions) || txn.Preconditions[conflict.Precondition].Kind != tree.ConsumerHeld {
			continue
		}
		consumer := txn.Preconditions[conflict.Precondition].Consumer
		e := &tree.Error{Code: tree.CodeConsumerNotFound, Op: -1, Consumer: consumer.String(), Message: "consumer " + consumer.String() + " has no allocations"}
		if slices.ContainsFunc(txn.Ops, func(op tree.Op) bool { return allocates(op, consumer) }) {
			e.Code, e.Field = tree.CodeForbidden, tree.FieldNoEnd
		}
		if view, err := c.Node.Read(c.Context(), cluster.Session, r.Index); err == nil {
			caller := c.Caller()
			caller.Token = tree.TokenHash{} // the precondition knows only the present project
			e = cmp.Or(view.Tree.CheckClaim(caller, consumer), e)
		}
		return e
	}
	return r.Refused
}

// allocates reports whether op gives a consumer allocations.
func allocates(op tree.Op, consumer tree.UUID) bool {
	claim, _ := op.(tree.Claim)
	return slices.ContainsFunc(claim.Consumers, func(c tree.ConsumerClaim) bool { return c.Consumer == consumer && len(c.Allocations) > 0 })
}
