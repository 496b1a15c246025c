package submit

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the jobs that --after names.

// SetPredecessors makes model wait for the jobs that the IDs and names of --after select, or for their retries. It warns if
// one of them has ended without success, and has no retry. A name does not select its dismissed jobs.
func (b *Batch) SetPredecessors(ctx context.Context, model *waiter.Order, refs []string) error {
	if len(refs) == 0 {
		return nil
	}
	selected, err := b.followRetries(ctx, refs, func(jobs []wire.Job) ([]wire.Job, error) { return WithoutDismissed(jobs, refs) })
	pending := pendingOf(selected)
	if failed := failedOf(pending); failed != nil {
		b.notef("warning: --after selects job %s, which has not succeeded (%s), so what comes after it is canceled. "+
			"Retry both, or run \"%s\" and retry only what comes after it", failed.ID, failed.State, dismissCommand(pending, refs))
	}
	if len(pending) > 0 {
		model.After, model.AfterFile = jobrule.FormatAfter(refs), b.AddFile(idLines(pending))
	}
	b.predecessors = selected
	return err
}

// followRetries returns the jobs that IDs and names select, and the retries of those jobs, as far as filter keeps them.
func (b *Batch) followRetries(ctx context.Context, refs []string, filter func([]wire.Job) ([]wire.Job, error)) (selected []wire.Job, _ error) {
	caller, err := b.caller.Client.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	for seen := map[string]bool{}; len(refs) > 0; {
		jobs, err := b.findRecordedJobs(ctx, refs)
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
				return nil, rejection(wire.CodeForbidden, "--after: job %s belongs to %s, so you will not see how it ends", j.ID, j.User)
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

// findRecordedJobs is Caller.FindJobs, but fails for a job that may end without a record. Among the jobs that have no record
// yet, only a running job of "treenode run" is sure to get a record.
func (b *Batch) findRecordedJobs(ctx context.Context, refs []string) ([]wire.Job, error) {
	list, err := b.caller.FindJobs(ctx, b.caller.Client, refs)
	for i := range list.Jobs {
		j := &list.Jobs[i]
		consumer, _ := uuid.Parse(j.Consumer) // it is empty while the job waits
		if slices.Contains(list.Unrecorded, j.ID) && jobid.KindOf(consumer) != jobid.Foreground {
			return nil, rejection(wire.CodeInvalid, "--after: job %s has no record, so the cluster may never learn how it ends. "+
				"It may be a waiting job of \"treenode run\". Submit when it has ended", j.ID)
		}
	}
	return list.Jobs, err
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
	return phrase.ShellCommand(command, slices.Sorted(maps.Keys(refs)))
}

// idLines returns the content of a waiter.Order's AfterFile.
func idLines(jobs []wire.Job) (text []byte) {
	for i := range jobs {
		text = append(text, jobs[i].ID+"\n"...)
	}
	return text
}

// readIDs returns the IDs in one of an order's files.
func readIDs(o *waiter.Order, file string) ([]string, error) {
	text, err := o.ReadFile(file)
	return strings.Fields(string(text)), err
}

// EndingJobs returns the IDs of the submitted jobs that are stopping, or that wait for an unsuccessful predecessor.
func (b *Batch) EndingJobs(ctx context.Context, jobs []wire.Job) (ids []string, _ error) {
	orders := b.caller.Orders()
	hasFailure := map[string]bool{} // by AfterFile, which the jobs of a sweep share
	for i := range jobs {
		j := &jobs[i]
		if !j.Stopping && (j.State != wire.JobWaiting || j.After == "") {
			continue
		}
		o := orders.Find(j)
		if o == nil {
			continue
		}
		isDeferred := o.AfterFile != "" && o.Queued.IsZero()
		if _, known := hasFailure[o.AfterFile]; isDeferred && !known {
			failed, err := b.comesAfterFailure(ctx, o)
			if err != nil {
				return nil, err
			}
			hasFailure[o.AfterFile] = failed
		}
		if j.Stopping || (isDeferred && hasFailure[o.AfterFile]) {
			ids = append(ids, j.ID)
		}
	}
	return ids, nil
}

// comesAfterFailure reports whether a predecessor of a job has ended without success, even if it has been retried.
func (b *Batch) comesAfterFailure(ctx context.Context, o *waiter.Order) (bool, error) {
	ids, err := readIDs(o, o.AfterFile)
	if err != nil {
		return false, err
	}
	selection := b.caller.OwnJobs
	selection.Jobs, selection.States = ids, RetriedStates
	list, err := b.caller.Client.Jobs(ctx, wire.JobQuery{JobSelection: selection, Limit: 1})
	return len(list.Jobs) > 0, err
}
