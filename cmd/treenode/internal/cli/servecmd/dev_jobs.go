package servecmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// cancelTimeout is long enough for a job's next renewal and its default grace period.
const cancelTimeout = time.Minute

// cancelSubmittedJobs ends the jobs that a command has left with "treenode submit". They cannot be signaled
// like its other processes: they belong to the user's waiter, which may have jobs of a real cluster too.
func cancelSubmittedJobs(ctx context.Context, c *client.Client, stderr io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, cancelTimeout)
	defer cancel()
	list, err := c.Jobs(ctx, client.JobQuery{})
	if err != nil {
		return fmt.Errorf("cannot list the submitted jobs: %w", err)
	}
	isLeft := func(j client.Job) bool {
		submitted := j.Log != ""
		return submitted && (j.State == wire.JobWaiting || j.State == wire.JobRunning || j.Stopping)
	}
	var left client.JobSelection
	for _, j := range list.Jobs {
		if isLeft(j) {
			left.Jobs = append(left.Jobs, j.ID)
		}
	}
	if len(left.Jobs) == 0 {
		return nil
	}
	render.Linef(stderr, "dev: canceling %s", phrase.Count(len(left.Jobs), "submitted job"))
	_, err = c.CancelJobsWith(ctx, wire.CancelRequest{JobSelection: left})
	for err == nil && slices.ContainsFunc(list.Jobs, isLeft) {
		sleep.For(ctx, time.Second)
		list, err = c.Jobs(ctx, client.JobQuery{JobSelection: left})
	}
	if err != nil {
		return fmt.Errorf("submitted jobs may still be running: %w", err)
	}
	return nil
}
