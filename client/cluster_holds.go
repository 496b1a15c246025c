package client

import (
	"context"
	"time"

	"github.com/treenode/treenode/internal/sleep"
)

// followBeforeLeasesEnd switches a client with persistent holds to a cluster that has replaced its own, until ctx ends.
// A renewal finds that out too, but only after it has waited for each silent member, and not while an earlier
// decision to stay holds. A lease may end before that.
func (c *Client) followBeforeLeasesEnd(ctx context.Context) {
	for sleep.For(ctx, tickInterval) {
		own, lease := c.PinnedCluster(), c.renewer.overdueLease()
		if own == "" || lease == 0 {
			continue
		}
		found := c.findCluster(own, min(maxSurveyTime, renewTimeout(lease)))
		replaced := !found.runs && 2*len(found.others) > len(c.endpoints.configured())
		if replaced && c.PinnedCluster() == own && c.renewer.overdueLease() != 0 {
			c.leaveCluster(own, found.others)
			c.renewer.followRestore(c)
			if abort := c.renewer.abort.Load(); abort != nil { // the renewal in flight waits for the old members
				(*abort)()
			}
		}
		sleep.For(ctx, renewTimeout(lease))
	}
}

// overdueLease returns the shortest lease of the persistent holds whose renewal is late by a quarter of its interval,
// or 0 if there is none. Leases that have ended don't count.
func (r *renewer) overdueLease() (lease time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	for h := range r.holds {
		silence, interval := now-h.renewed, h.lease/renewalsPerLease
		overdue := h.opts.Persistent && silence >= interval+interval/4 && silence < h.lease
		if overdue && (lease == 0 || h.lease < lease) {
			lease = h.lease
		}
	}
	return lease
}
