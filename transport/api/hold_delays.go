package api

import (
	"context"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// minExtension is by how many microseconds an end must move for the queue to be asked whom that delays. Each job moves
// its end a little when its command starts, and must not wait for a forecast then.
const minExtension = 5 * microsPerSecond

// withDelays calls extend, which gives a claim a new end, and adds the waiting claims that this delays to its result.
// They are only information: if the leader does not tell in time, the extension succeeds without them.
func (c *call) withDelays(consumer tree.UUID, end wire.HoldRequest, extend func() (response, error)) (response, error) {
	delayed := c.delayedBy(consumer, end)
	resp, err := extend()
	if result, ok := resp.body.(wire.Result); ok && err == nil {
		result.Delayed = delayed
		resp.body = result
	}
	return resp, err
}

func (c *call) delayedBy(consumer tree.UUID, end wire.HoldRequest) (delayed []wire.DelayedClaim) {
	op, rejected := holdEnd(end.ForSeconds, end.LeaseSeconds)
	if rejected != nil || !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), leaderTimeout)
	defer cancel()
	view, err := c.s.node.Read(ctx, cluster.Stale, 0)
	if err != nil {
		return nil
	}
	old, _ := view.Tree.HoldOf(consumer)
	later := op.For == 0 || c.s.node.Now()+tree.Time(op.For) > old.Until+minExtension
	if old.Until == 0 || !later {
		return nil
	}
	live, err := c.live(ctx, cluster.LiveRequest{DelayedBy: &cluster.Extension{Consumer: consumer, For: op.For, Lease: op.Lease}})
	if err != nil {
		return nil
	}
	for i := range live.Delays {
		d := &live.Delays[i]
		claim := showQueued(view.Tree, &d.Item)
		delayed = append(delayed, wire.DelayedClaim{
			ID: claim.ID, User: claim.User, Name: claim.Name, Command: claim.Command, From: timeOf(d.Item.Start), To: expectedStart(d.To),
		})
	}
	return delayed
}
