package submit

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// This file tells the user of "treenode retry" what a retry does not change, although they may expect it to.

// Notes returns the messages to print once the jobs are accepted. It must be called before they are sent.
func (r *Retry) Notes(ctx context.Context) (notes []string) {
	if slices.ContainsFunc(r.old, func(o *waiter.Order) bool { return o.ScriptFile != "" && len(o.Job.ScriptSource) == 0 }) {
		notes = append(notes, "a retry runs the script that was stored at the first submission, because that came from no file")
	}
	if r.Changes.For == nil {
		notes = append(notes, r.timeoutNotes()...)
	}
	if len(r.ignored) > 0 {
		slices.Sort(r.ignored)
		notes = append(notes, fmt.Sprintf("warning: the retry does not wait for the dismissed predecessor %s. "+
			"If it needs that job's results, cancel it, and submit it again with --after", phrase.SomeOf(slices.Compact(r.ignored))))
	}
	switch refs, err := r.canceledSuccessors(ctx); {
	case err != nil:
		notes = append(notes, "warning: cannot tell whether jobs that came after these stay canceled: "+lifecycle.ErrorText(err))
	case len(refs) > 0:
		notes = append(notes, "the jobs that came after these stay canceled. To submit them again too: "+phrase.ShellCommand("treenode retry", refs))
	}
	return notes
}

// timeoutNotes advises a longer --for only for the jobs that have used up their time. A job that was stopped for its idle
// GPUs has the same state, so a second note covers the remaining jobs, and quotes the reason of the newest of them.
func (r *Retry) timeoutNotes() (notes []string) {
	const startTolerance = 10 * time.Second // a claim's time may begin before the recorded start
	var expired int64
	var stopped *wire.Job
	for i, j := range r.Records {
		if j.State != wire.JobTimeout || j.StartedAt == nil || j.EndedAt == nil {
			continue
		}
		if limit := r.old[i].Job.For; limit > 0 && j.EndedAt.Sub(*j.StartedAt) >= limit-startTolerance {
			expired++
		} else {
			stopped = j
		}
	}
	if expired > 0 {
		notes = append(notes, fmt.Sprintf("warning: %s had timed out, and a retry has the same time limit. "+
			"For more time, cancel the retry, and retry it with a longer --for", phrase.Count(expired, "job")))
	}
	if stopped != nil {
		notes = append(notes, fmt.Sprintf("warning: job %s was stopped because %s. The same can happen to its retry",
			stopped.ID, treeview.Printable(stopped.Reason)))
	}
	return notes
}

// canceledSuccessors returns the names, or else the IDs, of the jobs that this retry leaves out, and that are canceled
// because they came after one of its jobs. This includes indirect successors, and the successors of earlier attempts.
func (r *Retry) canceledSuccessors(ctx context.Context) (refs []string, _ error) {
	selection := r.caller.OwnJobs
	selection.States = append([]string{wire.JobWaiting}, RetriedStates...) // the waiter may not have canceled a successor yet
	list, err := r.caller.Client.Jobs(ctx, wire.JobQuery{JobSelection: selection})
	if err != nil {
		return nil, err
	}
	earlierAttempt := map[string]string{}
	for i := range list.Jobs {
		if j := &list.Jobs[i]; j.RetriedAs != "" {
			earlierAttempt[j.RetriedAs] = j.ID
		}
	}
	// reached has the retried jobs and the successors that have been found, with their earlier attempts.
	reached := map[string]bool{}
	reach := func(id string) {
		for ; id != "" && !reached[id]; id = earlierAttempt[id] {
			reached[id] = true
		}
	}
	for _, o := range r.old {
		reach(o.Job.ID)
	}
	groups, err := successorGroups(r.caller.Orders(), slices.DeleteFunc(list.Jobs, func(j wire.Job) bool { return reached[j.ID] }))
	if err != nil {
		return nil, err
	}
	for {
		i := slices.IndexFunc(groups, func(g *successorGroup) bool {
			return slices.ContainsFunc(g.predecessors, func(id string) bool { return reached[id] })
		})
		if i < 0 {
			return refs, nil
		}
		for _, j := range groups[i].jobs {
			reach(j.ID)
			if ref := cmp.Or(j.Name, j.ID); !slices.Contains(refs, ref) {
				refs = append(refs, ref)
			}
		}
		groups = slices.Delete(groups, i, i+1)
	}
}

// successorGroup is a set of jobs that have the same predecessors.
type successorGroup struct {
	predecessors []string
	jobs         []*wire.Job
}

// successorGroups groups the jobs that a predecessor has kept out of the queue, and that can be retried.
func successorGroups(orders waiter.Orders, jobs []wire.Job) (groups []*successorGroup, _ error) {
	byFile := map[string]*successorGroup{}
	for i := range jobs {
		j := &jobs[i]
		if j.After == "" || j.StartedAt != nil || !j.Counts() || j.CanceledByOwner {
			continue
		}
		o := orders.Find(j)
		if o == nil || o.AfterFile == "" || !o.Queued.IsZero() || o.Withdrawn {
			continue
		}
		group := byFile[o.AfterFile]
		if group == nil {
			ids, err := readIDs(o, o.AfterFile)
			if err != nil {
				return nil, fmt.Errorf("cannot read the predecessors of job %s: %w", j.ID, err)
			}
			group = &successorGroup{predecessors: ids}
			byFile[o.AfterFile] = group
			groups = append(groups, group)
		}
		group.jobs = append(group.jobs, j)
	}
	return groups, nil
}
