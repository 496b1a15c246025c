package runcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file waits for the jobs that are about to end as canceled. A retry that follows "cancel" or "wait" at once
// would otherwise leave them out.

const (
	// endingTimeout limits the wait for the next job to end. It is enough for the default lease and grace period.
	endingTimeout  = 30 * time.Second
	endingInterval = time.Second / 2
)

// settledJobs returns the jobs that refs select, once no job is about to end. It fails if endingTimeout passes without the
// end of such a job.
func (r *retry) settledJobs(ctx context.Context, refs []string) ([]wire.Job, error) {
	stopProgress := render.Progress(r.session.Cmd.ErrOrStderr(), "waiting for canceled jobs to end")
	defer stopProgress()
	var previous []string
	var changed time.Time
	for {
		list, err := lookup.FindJobs(ctx, r.session.Client, refs)
		if err != nil || !slices.Contains(r.options.States, wire.JobCanceled) {
			return list.Jobs, err
		}
		ending, err := r.EndingJobs(ctx, list.Jobs)
		if err != nil || len(ending) == 0 {
			return list.Jobs, err
		}
		if !slices.Equal(ending, previous) {
			previous, changed = ending, time.Now()
		}
		if time.Since(changed) >= endingTimeout {
			return nil, fmt.Errorf("nothing was submitted, because jobs are still being canceled: %s. Retry when they have ended, or leave them out with --state failed,timeout. "+
				"One that is out of touch can be ended with \"treenode cancel\"",
				phrase.SomeOf(ending))
		}
		if err := waiter.Revive(ctx); err != nil { // it is the waiter that cancels a job after a failure
			return nil, err
		}
		if !sleep.For(ctx, endingInterval) {
			return nil, context.Cause(ctx)
		}
	}
}
