package lookup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds jobs in their records.

// OwnJobs selects the jobs of this process's user.
func OwnJobs() wire.JobSelection {
	selection := wire.JobSelection{Mine: true}
	if details := cmdutil.LoginDetails(); details != nil {
		selection.Login = details.Login
	}
	return selection
}

// JobNames returns a NameLister for the IDs and names of the user's recent jobs. If states are given, it lists only the
// jobs in those states.
func JobNames(states ...string) NameLister {
	return func(ctx context.Context, c *client.Client, _ []string) (names []string) {
		q := wire.JobQuery{JobSelection: OwnJobs(), Since: time.Now().AddDate(0, 0, -7), Limit: MaxListed}
		q.States = states
		list, _ := c.Jobs(ctx, q) // a failed lookup completes nothing
		for _, j := range slices.Backward(list.Jobs) {
			names = append(names, j.ID)
			if j.Name != "" && !slices.Contains(names, j.Name) {
				names = slices.Insert(names, 0, j.Name)
			}
		}
		return names
	}
}

// EndedError reports that an ID names a job that has ended. It wraps a rejection with wire.CodeConsumerNotFound.
type EndedError struct{ error }

// Unwrap returns the rejection.
func (e *EndedError) Unwrap() error { return e.error }

// DescribeEnd says how, where and when a job has ended, as in "job 53999fda has failed on gpu-2 at 12:03: exit code 3".
func DescribeEnd(j *wire.Job) string {
	verb, reason := map[string]string{
		wire.JobDone: "is done", wire.JobFailed: "has failed", wire.JobTimeout: "has timed out", wire.JobCanceled: "was canceled", wire.JobLost: "was lost",
	}[j.State], j.Reason
	if j.State == wire.JobCanceled && jobid.IsCanceledReason(reason) {
		verb, reason = "was "+reason, ""
	}
	text := "job " + j.ID + " " + verb
	if j.Machine != "" {
		text += " on " + j.Machine
	}
	if j.EndedAt != nil {
		text += " at " + render.Clock(*j.EndedAt, time.Now())
	}
	if reason != "" {
		text += ": " + reason
	}
	return text
}

// findRecord returns the job with an ID if it waits outside the queue, and an *EndedError if it has ended.
func findRecord(ctx context.Context, c *client.Client, id string) (Job, error) {
	list, _ := c.Jobs(ctx, wire.JobQuery{Jobs: []string{id}}) // the caller then reports an unknown ID
	for _, j := range list.Jobs {
		switch {
		case j.ID != id:
		case j.Ended():
			message := fmt.Sprintf("%s; it has no claim any more", treeview.Printable(DescribeEnd(&j)))
			return Job{}, &EndedError{Rejection(wire.CodeConsumerNotFound, "%s", message)}
		case j.State == wire.JobWaiting && j.Position == 0 && j.Reason != "": // without a reason, it is on its way to the queue
			return Job{Waiting: &wire.QueuedClaim{ID: id, Since: j.SubmittedAt, Name: j.Name, Project: j.Project, User: j.User, Command: j.Command}}, nil
		}
	}
	return Job{}, nil
}
