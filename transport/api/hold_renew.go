package api

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/wire"
)

// renewReadTimeout is how long a successful renewal waits for this node to catch up with the
// leader. It is short, so that a lagging follower does not use up the holders' leases.
const renewReadTimeout = 250 * time.Millisecond

// renewHolds renews leases and reports the current state of the claims. It writes nothing: the
// leader keeps renewals in memory.
func (c *call) renewHolds() (response, error) {
	var req wire.RenewRequest
	if err := c.decode(&req); err != nil {
		return response{}, err
	}
	if len(req.Consumers) > wire.RenewMax {
		return response{}, reject(wire.CodeTooLarge, "consumers", "%d consumers were given; at most %d can be renewed at once", len(req.Consumers), wire.RenewMax)
	}
	local, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return response{}, err
	}
	consumers, rejected := parseUUIDList("consumers", req.Consumers)
	if rejected != nil {
		return response{}, rejected
	}
	leases, err := c.leasesOf(consumers, req.Holders)
	if err != nil {
		return response{}, err
	}
	c.adoptJobs(local, consumers)
	resp := wire.RenewedHolds{Gone: []string{}}
	allowed := make([]cluster.Lease, 0, len(consumers))
	for i, id := range consumers {
		// A claim that this node has not applied yet is passed on: the leader knows if it exists.
		if claim, ok := local.Tree.FindConsumer(id); ok && !c.reaches(local.Tree, claim) {
			resp.Gone = append(resp.Gone, req.Consumers[i])
		} else {
			allowed = append(allowed, leases[i])
		}
	}
	renewed, err := c.renew(allowed)
	if err != nil {
		return response{}, err
	}
	for _, id := range renewed.Gone {
		resp.Gone = append(resp.Gone, id.String())
	}
	resp.Index = renewed.Index

	// Without the state, a holder could not tell a claim that is gone from one without a lease.
	ctx, optional := c.r.Context(), len(resp.Gone) == 0 && req.LossesAfter == nil
	if optional {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, renewReadTimeout)
		defer cancel()
	}
	view, err := c.s.node.Read(ctx, cluster.Session, renewed.Index)
	if err != nil && optional {
		return response{body: resp}, nil
	} else if err != nil {
		return response{}, err
	}
	resp.Time = timeOf(c.s.node.Now())
	c.early = c.asEarlyOperator(view, consumers) // the local state may have been from before the upgrade
	resp.Revisions = make(map[string]uint64, len(allowed))
	for _, l := range allowed {
		if claim, ok := view.Tree.FindConsumer(l.Consumer); ok && c.maySeeClaim(claim) && c.reaches(view.Tree, claim) {
			resp.Holds = append(resp.Holds, showHoldWithGrace(view, claim))
			if hold, ends := claim.Hold(); ends {
				resp.Revisions[l.Consumer.String()] = hold.Revision
			}
		}
	}
	c.addResumable(&resp, view.Tree, allowed)
	if req.LossesAfter != nil {
		resp.Losses, err = c.losses(view, consumers, min(*req.LossesAfter, view.Index))
	}
	return response{body: resp}, err
}
