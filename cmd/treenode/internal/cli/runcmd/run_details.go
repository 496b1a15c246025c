package runcmd

import (
	"context"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// detailsTimeout limits a change of an existing claim's details. The job does not depend on it.
const detailsTimeout = 2 * time.Second

// showOnClaim records the job in the details of the claim that --claim names, until hideFromClaim. A
// claim without details is left alone: the cluster may have members that cannot store any.
func (c *jobClaim) showOnClaim(claim wire.Hold) {
	if claim.Details != nil && c.setDetails(claim.Consumer, *c.flags.details) {
		c.idleDetails = &wire.ConsumerDetails{Login: claim.Details.Login}
	}
}

// hideFromClaim undoes showOnClaim, unless another job has recorded itself since.
func (c *jobClaim) hideFromClaim() {
	if c.idleDetails == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), detailsTimeout)
	defer cancel()
	consumer, own := c.held.Chosen().Consumer, c.flags.details
	if claim, err := c.session.DescribeClaim(ctx, consumer, ""); err == nil {
		if d := claim.Hold.Details; d != nil && d.PID == own.PID && d.Host == own.Host {
			c.setDetails(consumer, *c.idleDetails)
		}
	}
}

// setDetails stores details on the claim, and reports whether it succeeded. It prints no error:
// details are only for display, and a project member may not change a claim that has no end.
func (c *jobClaim) setDetails(consumer string, details wire.ConsumerDetails) bool {
	ctx, cancel := context.WithTimeout(context.Background(), detailsTimeout)
	defer cancel()
	_, err := c.session.SetDetails(ctx, consumer, details)
	return err == nil
}
