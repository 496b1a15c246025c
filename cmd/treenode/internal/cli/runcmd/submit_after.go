package runcmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the jobs that --after names.

// selectPredecessors returns the jobs that the IDs and names of --after select, and their retries. It warns if one of
// them has ended without success, and has no retry. A name does not select its dismissed jobs.
func selectPredecessors(ctx context.Context, s *session.Session, refs []string) ([]wire.Job, error) {
	selected, err := followRetries(ctx, s, refs, func(jobs []wire.Job) ([]wire.Job, error) { return lookup.WithoutDismissed(jobs, refs) })
	pending := pendingOf(selected)
	if failed := failedOf(pending); failed != nil {
		warn(s, "warning: --after selects job %s, which has not succeeded (%s), so what comes after it is canceled. "+
			"Retry both, or run \"%s\" and retry only what comes after it", failed.ID, failed.State, dismissCommand(pending, refs))
	}
	return selected, err
}

// followRetries returns the jobs that IDs and names select, and the retries of those jobs, as far as filter keeps them.
func followRetries(ctx context.Context, s *session.Session, refs []string, filter func([]wire.Job) ([]wire.Job, error)) (selected []wire.Job, _ error) {
	caller, err := s.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	for seen := map[string]bool{}; len(refs) > 0; {
		jobs, err := findRecordedJobs(ctx, s, refs)
		if err != nil {
			return nil, err
		}
		jobs, err = filter(jobs)
		if err != nil {
			return nil, err
		}
		refs = nil
		for _, j := range jobs {
			switch {
			case seen[j.ID]:
				continue
			case j.State == wire.JobDone:
			case j.RetriedAs != "":
				refs = append(refs, j.RetriedAs)
			case caller.User != "" && j.User != caller.User && j.Log == "" && !j.Ended():
				return nil, lookup.Rejection(wire.CodeForbidden, "--after: job %s belongs to %s, so you will not see how it ends", j.ID, j.User)
			}
			seen[j.ID] = true
			selected = append(selected, j)
		}
	}
	return selected, nil
}

// pendingOf returns the jobs that have neither succeeded nor been retried.
func pendingOf(jobs []wire.Job) []wire.Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j wire.Job) bool { return j.State == wire.JobDone || j.RetriedAs != "" })
}

// findRecordedJobs is lookup.FindJobs, but fails for a job that may end without a record. Among the jobs that have no record
// yet, only a running job of "treenode run" in a version that reports its outcome is sure to get a record.
func findRecordedJobs(ctx context.Context, s *session.Session, refs []string) ([]wire.Job, error) {
	selection, err := lookup.OwnJobsBy(refs)
	if err != nil {
		return nil, err
	}
	list, err := lookup.ListJobs(ctx, s.Client, wire.JobQuery{JobSelection: selection})
	for i := range list.Jobs {
		j := &list.Jobs[i]
		consumer, _ := uuid.Parse(j.Consumer) // it is empty while the job waits
		if slices.Contains(list.Unrecorded, j.ID) && jobid.KindOf(consumer) != jobid.Foreground {
			return nil, lookup.Rejection(wire.CodeInvalid, "--after: job %s has no record, so the cluster may never learn how it ends. "+
				"It is a waiting job of \"treenode run\", or is from an earlier version. Submit when it has ended", j.ID)
		}
	}
	return list.Jobs, cmp.Or(err, lookup.UnknownJobsError(list.Unknown))
}

// failedOf returns one of the predecessors that has ended, or nil.
func failedOf(pending []wire.Job) *wire.Job {
	if i := slices.IndexFunc(pending, func(j wire.Job) bool { return j.Ended() }); i >= 0 {
		return &pending[i]
	}
	return nil
}

// dismissCommand returns the command that dismisses all the predecessors that have ended. A sweep has too many IDs, so
// the command selects several jobs by their name and states, but only if that name is in after, the values of --after.
// Otherwise the name could dismiss unrelated failures.
func dismissCommand(pending []wire.Job, after []string) string {
	ended := slices.DeleteFunc(slices.Clone(pending), func(j wire.Job) bool { return !j.Ended() })
	perName := map[string]int{}
	for i := range ended {
		perName[ended[i].Name]++
	}
	refs, states := map[string]bool{}, map[string]bool{}
	byName := false
	for i := range ended {
		j := &ended[i]
		states[j.State] = true
		if j.Name != "" && perName[j.Name] > 1 && slices.Contains(after, j.Name) {
			refs[j.Name], byName = true, true
		} else {
			refs[j.ID] = true
		}
	}
	command := "treenode dismiss"
	if byName {
		command += " --state " + strings.Join(slices.Sorted(maps.Keys(states)), ",")
	}
	return render.ShellCommand(command, slices.Sorted(maps.Keys(refs)))
}

// idLines returns the content of a waiter.Order's AfterFile.
func idLines(jobs []wire.Job) (text []byte) {
	for i := range jobs {
		text = append(text, jobs[i].ID+"\n"...)
	}
	return text
}

// checkAfter rejects an --after that names nothing, as when a variable is not set.
func checkAfter(refs []string) error {
	if len(refs) == 0 || slices.Contains(refs, "") {
		return cmdutil.Usagef("--after: an ID or a name is missing; a variable may not be set")
	}
	return nil
}
