package api

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// parseDetails validates details, and returns the operation that sets them, without its consumer.
func parseDetails(d wire.ConsumerDetails) (tree.SetDetails, *wire.Error) {
	if d.PID < 0 || d.PID > math.MaxUint32 {
		return tree.SetDetails{}, reject(wire.CodeInvalid, "details.pid", "%d is not a process ID", d.PID)
	}
	op := tree.SetDetails{Details: tree.Details{Login: d.Login, Host: d.Host, PID: uint32(d.PID), Command: d.Command}}
	if !d.StartedAt.IsZero() {
		op.Started = tree.Time(d.StartedAt.UnixMicro())
		if op.Started <= 0 {
			return op, reject(wire.CodeInvalid, "details.started_at", "the start time must be after 1970")
		}
	}
	if err := op.Check(); err != nil {
		return op, fromTree(err)
	}
	return op, nil
}

func convertDetails(o wire.SetDetails) (tree.Op, *wire.Error) {
	op, err := parseDetails(o.Details)
	if err == nil {
		op.Consumer, err = optionalUUID("consumer", o.Consumer) // the state rejects the zero UUID
	}
	return op, err
}

// claimDetailOps returns the operations that record the details given with the claims of t, which must
// have passed convert. They go after all other operations, so that errors keep their positions and a
// cluster with old members can leave them out.
func claimDetailOps(t wire.Txn) ([]tree.Op, *wire.Error) {
	var ops []tree.Op
	drop := func(consumer string) {
		if len(ops) > 0 {
			id, _ := tree.ParseUUID(consumer)
			ops = slices.DeleteFunc(ops, func(op tree.Op) bool { d, _ := op.(tree.SetDetails); return d.Consumer == id })
		}
	}
	for i := range t.Ops {
		var claims []wire.ConsumerClaim
		kind := "claim"
		switch op := &t.Ops[i]; {
		case op.Claim != nil:
			claims = op.Claim.Consumers
		case op.Reshape != nil:
			claims, kind = op.Reshape.Consumers, "reshape"
		case op.Release != nil:
			for _, consumer := range op.Release.Consumers {
				drop(consumer)
			}
		}
		for j := range claims {
			if claim := &claims[j]; len(claim.Allocations) == 0 {
				drop(claim.UUID)
			} else if claim.Details != nil {
				op, err := parseDetails(*claim.Details)
				if err != nil {
					err.Op = new(i)
					return nil, prefixField(fmt.Sprintf("ops[%d].%s.consumers[%d]", i, kind, j), err)
				}
				op.Consumer, _ = tree.ParseUUID(claim.UUID)
				op.OnlyNew = true
				ops = append(ops, op)
			}
		}
	}
	return ops, nil
}

// upgraded reports whether all members support format level 8. The response "no" is linearizable, so a
// retry never gets it after an earlier attempt got "yes".
func (c *call) upgraded() (bool, error) { return c.usesRules(tree.RulesFourth) }

// usesRules is like upgraded for the format level that introduced the given rules.
func (c *call) usesRules(rules tree.Rules) (bool, error) {
	view, err := c.viewForRules(rules)
	if err != nil {
		return false, err
	}
	return view.Tree.Rules() >= rules, nil
}

// viewForRules returns a state that lacks the given rules only if the cluster does. The node's own state is
// not enough, because a node that is behind or replays its log may not have reached the switch.
func (c *call) viewForRules(rules tree.Rules) (*fsm.View, error) {
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil || view.Tree.Rules() >= rules {
		return view, err
	}
	return c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
}

// explainOldLeader replaces the error of a leader that is too old to decode cmd by the one that a newer
// leader gives while old members are present.
func (c *call) explainOldLeader(cmd fsm.Command, err error) error {
	if e, ok := errors.AsType[*cluster.Error](err); !ok || e.Code != cluster.CodeInvalid || cmd.Level() < fsm.LevelOwnHolds {
		return err
	}
	if upgraded, readErr := c.upgraded(); readErr != nil || upgraded {
		return err
	}
	return reject(wire.CodeNotReady, "", "the leader's version is too old for this request, which needs format level %d: upgrade all members first", fsm.LevelOwnHolds)
}

// proposeWithDetails proposes txn followed by details, or without them while old members are present.
func (c *call) proposeWithDetails(propose func(tree.Txn) (fsm.Result, error), txn tree.Txn, details []tree.Op) (fsm.Result, error) {
	if len(details) == 0 {
		return propose(txn)
	}
	upgraded, err := c.upgraded()
	if err != nil {
		return fsm.Result{}, err
	}
	if upgraded {
		result, err := propose(tree.Txn{Preconditions: txn.Preconditions, Ops: slices.Concat(txn.Ops, details), Caller: txn.Caller})
		// The ID looks reused if the request's first attempt came before the upgrade.
		if err != nil || result.Refused == nil || result.Refused.Code != tree.CodeRequestIDReused {
			return result, err
		}
	}
	return propose(txn)
}

// showDetails returns a consumer's details, or nil if it has none.
func showDetails(c tree.Consumer) *wire.ConsumerDetails {
	d, ok := c.Details()
	if !ok {
		return nil
	}
	return &wire.ConsumerDetails{Login: d.Login, Host: d.Host, PID: int64(d.PID), Command: d.Command, StartedAt: timeOf(c.CreatedAt())}
}

// showHolder returns the fields of a holder that identify its consumer.
func showHolder(c tree.Consumer) wire.Holder {
	holder := wire.Holder{Consumer: c.UUID().String(), Name: c.Name(), Details: showDetails(c)}
	if holder.Details != nil {
		holder.User = c.User()
	}
	return holder
}
