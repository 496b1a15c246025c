package runcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the jobs that --after names.

// findPredecessors returns the jobs that IDs and names select, and that have not succeeded yet. The job that has
// replaced one stands in for it.
func findPredecessors(ctx context.Context, s *session.Session, refs []string) (pending []wire.Job, _ error) {
	caller, err := s.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	for seen := map[string]bool{}; len(refs) > 0; {
		jobs, err := lookup.FindJobs(ctx, s.Client, refs)
		if err != nil {
			return nil, err
		}
		refs = nil
		for _, j := range jobs {
			switch {
			case seen[j.ID], j.State == wire.JobDone:
			case j.RetriedAs != "":
				refs = append(refs, j.RetriedAs)
			case caller.User != "" && j.User != caller.User && j.Log == "" && !j.Ended():
				return nil, lookup.Rejection(wire.CodeForbidden, "--after: job %s belongs to %s, so you will not see how it ends", j.ID, j.User)
			default:
				pending = append(pending, j)
			}
			seen[j.ID] = true
		}
	}
	return pending, nil
}

// failedOf returns one of the predecessors that has ended, or nil.
func failedOf(pending []wire.Job) *wire.Job {
	if i := slices.IndexFunc(pending, func(j wire.Job) bool { return j.Ended() }); i >= 0 {
		return &pending[i]
	}
	return nil
}

// idLines returns the content of a waiter.Order's AfterFile.
func idLines(jobs []wire.Job) (text []byte) {
	for i := range jobs {
		text = append(text, jobs[i].ID+"\n"...)
	}
	return text
}

// afterText returns wire.JobSpec.After.
func afterText(refs []string) string {
	text := ""
	for _, ref := range refs {
		if len(text)+len(ref)+len(",...") >= wire.MaxJobTextBytes {
			return text + "..."
		}
		text += jobid.Clean(ref) + ","
	}
	return strings.TrimSuffix(text, ",")
}

// checkAfter rejects an --after that names nothing, as when a variable is not set.
func checkAfter(refs []string) error {
	if len(refs) == 0 || slices.Contains(refs, "") {
		return cmdutil.Usagef("--after: an ID or a name is missing; a variable may not be set")
	}
	return nil
}
