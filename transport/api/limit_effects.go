package api

import (
	"context"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// affectedByLimits returns the waiting jobs for which the changes of limits among ops make a difference. It returns
// none if the leader can't be asked, because a limit must be changeable even while the queue is overloaded.
func (c *call) affectedByLimits(ops []tree.Op) (affected []wire.AffectedJob) {
	var changes tree.Txn
	for _, op := range ops {
		switch op.(type) {
		case tree.SetLimit, tree.SetUserLimit:
			changes.Ops = append(changes.Ops, op)
		}
	}
	if len(changes.Ops) == 0 || !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), leaderTimeout)
	defer cancel()
	live, err := c.live(ctx, cluster.LiveRequest{QueueLimit: wire.MaxQueueLimit})
	if err != nil {
		return nil
	}
	view, err := c.s.node.Read(ctx, cluster.Linearizable, 0)
	if err != nil {
		return nil
	}
	next, _, err := view.Tree.Apply(c.s.node.Now(), changes, nil)
	if err != nil {
		return nil // the transaction itself reports what is wrong
	}
	source := c.jobSource(view)
	source.Queue = live.Queue
	for _, a := range source.AffectedBy(next) {
		limit := fromTree(&tree.Error{Code: tree.CodeLimitExceeded, Limit: a.Limit}).Limit
		affected = append(affected, wire.AffectedJob{ID: a.ID, User: a.Person, Name: a.Name, Effect: a.Effect, Exceeds: *limit})
	}
	return affected
}
