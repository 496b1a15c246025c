package labsim

import (
	"bytes"
	"cmp"
	"context"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file connects package submit to a simulated home.

// runBatch runs one "treenode submit" or "treenode retry" with the given variables. f runs without the lab's mutex.
func (h *home) runBatch(env []string, f func(context.Context, submit.Caller, *submit.Batch) error) (b *submit.Batch, err error) {
	own := wire.JobSelection{Mine: true, Login: h.user.name}
	caller := submit.Caller{
		OwnJobs: own,
		Env:     append([]string{"PATH=" + h.lab.projectDir()}, env...),
		Details: wire.ConsumerDetails{Login: h.user.name, Host: h.name},
		Orders:  func() waiter.Orders { return waiter.OrdersIn(waiter.Dir(h.dir)) },
		ImageOf: func(wire.Question, []string, []string) *container.Image { return nil },
		FindJobs: func(ctx context.Context, c *client.Client, refs []string) (wire.JobList, error) {
			query := wire.JobQuery{JobSelection: own}
			query.Jobs = refs
			list, err := c.Jobs(ctx, query)
			return list, cmp.Or(err, lookup.UnknownJobsError(list.Unknown))
		},
		// The archives reach the simulated disk through the waiter.
		TakeCopy: func(ctx context.Context, dir []byte, _ []string) (*projectcopy.Snapshot, error) {
			snapshot, archive := pack(ctx, string(dir))
			b.Files[snapshot.Copy.Digest] = archive
			return snapshot, nil
		},
		KeepArchive: func(o *waiter.Order) (err error) {
			b.Files[o.Job.Copy.Digest], err = o.ReadFile(o.Job.Copy.Digest)
			return err
		},
	}
	err = h.lab.command(h.user, func(ctx context.Context, c *client.Client) error {
		caller.Client = c
		b = submit.NewBatch(caller)
		b.Files = map[string][]byte{}
		return f(ctx, caller, b)
	})
	return b, err
}

// pack returns the snapshot and the archive of a project.
func pack(ctx context.Context, dir string) (*projectcopy.Snapshot, []byte) {
	snapshot, err := projectcopy.Scan(context.WithoutCancel(ctx), dir)
	must(err)
	var archive bytes.Buffer
	must(snapshot.WriteArchive(&archive))
	return snapshot, archive.Bytes()
}

// planRetry is "treenode retry" up to the call of the waiter. It also returns the records that the options select. The
// plan is nil if the command fails before it has chosen its jobs.
func (h *home) planRetry(options submit.RetryOptions, env ...string) (plan *submit.Retry, selected []wire.Job, err error) {
	options.States = submit.RetriedStates
	_, err = h.runBatch(env, func(ctx context.Context, caller submit.Caller, b *submit.Batch) error {
		list, err := caller.FindJobs(ctx, caller.Client, options.Refs)
		if err != nil {
			return err
		}
		selected = list.Jobs
		plan, err = b.PlanRetry(ctx, selected, options)
		if err != nil {
			return err
		}
		var ids []string
		for range plan.Records {
			ids = append(ids, jobid.New())
		}
		return plan.Fill(ids)
	})
	return plan, selected, err
}
