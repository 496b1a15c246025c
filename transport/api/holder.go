package api

import (
	"context"
	"strconv"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file lets a request act only on the claim of a given holder; see wire.Hold.Holder.

// holderNode is a Node whose leader compares holders.
type holderNode interface {
	RenewAs(ctx context.Context, leases []cluster.Lease) (cluster.Renewed, error)
}

var _, _ holderNode = (*cluster.Node)(nil), (*cluster.Supervised)(nil)

// holderParam parses the query parameter holder. It returns 0 if there is none.
func (c *call) holderParam() (uint64, error) {
	if !c.query.Has(wire.ParamHolder) {
		return 0, nil
	}
	text := c.query.Get(wire.ParamHolder)
	holder, err := strconv.ParseUint(text, 10, 64)
	if err != nil || holder == 0 {
		return 0, reject(wire.CodeInvalid, wire.ParamHolder, "the value must be a positive number, not %q", excerpt(text))
	}
	return holder, nil
}

func convertHolder(p wire.ConsumerHolder) (tree.Precondition, *wire.Error) {
	if p.Holder == 0 {
		return tree.Precondition{}, reject(wire.CodeInvalid, "holder", "a holder other than 0 is needed")
	}
	consumer, err := parseUUID("consumer", p.Consumer)
	return tree.Precondition{Kind: tree.ConsumerHolder, Consumer: consumer, Value: p.Holder}, err
}

func convertHandOver(o wire.HandOver) (tree.Op, *wire.Error) {
	consumer, err := optionalUUID("consumer", o.Consumer) // the state rejects the zero UUID
	return tree.HandOver{Consumer: consumer, From: o.From, To: o.To}, err
}

// leasesOf pairs the consumers of a renewal with its holders, if it has any.
func (c *call) leasesOf(consumers []tree.UUID, holders []uint64) ([]cluster.Lease, error) {
	leases := make([]cluster.Lease, len(consumers))
	for i, id := range consumers {
		leases[i].Consumer = id
	}
	if holders == nil {
		return leases, nil
	}
	if len(holders) != len(consumers) {
		return nil, reject(wire.CodeInvalid, "holders", "%d holders were given for %d consumers", len(holders), len(consumers))
	}
	upgraded, err := c.usesRules(tree.RulesSixth)
	if err != nil {
		return nil, err
	}
	if !upgraded { // with the code and the field of an older node's rejection
		return nil, reject(wire.CodeInvalid, "holders", "claims have holders once all members of the cluster use format level %d", fsm.LevelJobs)
	}
	for i, holder := range holders {
		leases[i].Holder = holder
	}
	return leases, nil
}

// renew passes renewals to the leader.
func (c *call) renew(leases []cluster.Lease) (cluster.Renewed, error) {
	if node, ok := c.s.node.(holderNode); ok {
		return node.RenewAs(c.r.Context(), leases)
	}
	consumers := make([]tree.UUID, len(leases))
	for i, l := range leases {
		consumers[i] = l.Consumer
	}
	return c.s.node.Renew(c.r.Context(), consumers)
}
