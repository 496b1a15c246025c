package api

import (
	"context"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/origin"
	"github.com/treenode/treenode/transport/policy"
)

// The limits for every user spare those who may write all claims. The state and the queue apply the limits,
// but only a node knows the policy. So before a stored user claims, the node corrects the state's record of
// that right, if it differs. A dry run does so too, or its result would not be that of the real request.

// recordOperator makes the state agree with the policy on whether the caller may write all claims.
func (c *call) recordOperator(ctx context.Context) error {
	caller := c.caller()
	if !caller.Stored() || caller.Action == policy.WriteOwnJobs || caller.Action == policy.OwnHost {
		return nil
	}
	view, err := c.s.node.Read(ctx, cluster.Stale, 0)
	if err != nil {
		return err
	}
	u, stored := view.Tree.UserByToken(caller.Token)
	if !stored {
		return nil
	}
	op := tree.SetOperator{User: u.Name, Operator: c.s.policy.Allows(policy.WriteConsumers, c.out.identity, "")}
	grant := op.Operator && !u.IsOperator() && !caller.Confined()
	withdraw := !op.Operator && u.Operator && caller.Confined()
	if !grant && !withdraw {
		return nil
	}
	if supported, err := c.usesRules(tree.RulesSixth); err != nil || !supported {
		return err
	}
	return c.proposeFirst(ctx, op, c.out.identity, c.action)
}

// recordOperatorFor calls recordOperator if limits can apply to a transaction.
func (c *call) recordOperatorFor(txn *tree.Txn) error {
	if !slices.ContainsFunc(txn.Ops, isLimited) {
		return nil
	}
	return c.recordOperator(c.r.Context())
}

func isLimited(op tree.Op) bool {
	switch op.(type) {
	case tree.Claim, tree.SetHold, tree.Reshape:
		return true
	}
	return false
}

// proposeFirst proposes an idempotent operation that prepares a request, and waits until this node has applied
// it.
func (c *call) proposeFirst(ctx context.Context, op tree.Op, by auth.Identity, action string) error {
	id, err := c.s.newRequestID()
	if err != nil {
		return err
	}
	ctx = cluster.WithOrigin(ctx, origin.Of(c.r, by, action, c.out.requestID))
	result, err := c.s.node.Propose(ctx, fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{op}}})
	if err != nil {
		return err
	}
	if result.Refused != nil {
		rejected := fromTree(result.Refused)
		rejected.Op = nil
		return rejected
	}
	_, err = c.s.node.Read(ctx, cluster.Session, result.Index)
	return err
}
