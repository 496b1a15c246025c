package runcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// checkDuration rejects a --for above the user's duration limit, before the job starts to wait. It
// uses a dry run of a timed claim, which needs no more permission than claiming.
func (c *jobClaim) checkDuration(ctx context.Context, request wire.FindClaim) error {
	if c.flags.maxDuration <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(client.WithDryRun(ctx), suggestTimeout)
	defer cancel()
	request.ForSeconds = min(wire.ForSecondsMax, int64((c.flags.maxDuration+time.Second-1)/time.Second))
	_, err := c.session.Client.ClaimFound(ctx, request)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Limit != nil && e.Limit.ResourceClass == wire.DurationClass {
		longest := render.Duration(time.Duration(e.Limit.Limit.Limit) * time.Second)
		return fmt.Errorf("a claim of user %s may last %s: use --for %s or less, or leave it out", e.Limit.User, longest, longest)
	}
	return nil // the real request reports any other problem
}

// warnOfLongestDuration warns if the user's duration limit will stop the job.
func (c *jobClaim) warnOfLongestDuration() {
	longest := time.Duration(c.held.Chosen().ForSeconds) * time.Second
	if longest > 0 && (c.flags.maxDuration <= 0 || c.flags.maxDuration > longest+time.Minute) {
		warn(c.session, "the command will be stopped after %s, the longest that your claims may last", render.Duration(longest))
	}
}
