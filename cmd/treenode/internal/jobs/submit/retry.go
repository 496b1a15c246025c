package submit

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/sweep"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// RetriedStates are the states of the jobs that can be retried.
var RetriedStates = []string{wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobLost}

// RetryOptions are the arguments and flags of "treenode retry".
type RetryOptions struct {
	// Refs are IDs and names. Only their jobs that have ended in one of States, and not before Since, are retried.
	Refs    []string
	States  []string
	Since   time.Time
	Changes Changes
	// NewCopy is --copy.
	NewCopy bool
	// PresentVariables names the variables that the retries take from the caller. It may have AllVariables.
	PresentVariables []string
	Script           ScriptVersion
}

// Retry is the plan of one "treenode retry".
type Retry struct {
	*Batch
	RetryOptions

	// Records has the jobs to submit again, oldest first, and old has the order of each.
	Records []*wire.Job
	old     []*waiter.Order
	// Unusable is an error if other jobs should be retried too, but have no order.
	Unusable error

	// dismissed tells, by ID, which of those jobs are dismissed. A dismissed job can be selected only by its ID.
	dismissed map[string]bool
	// pending maps the AfterFile of each old order to the predecessors that have not succeeded.
	pending map[string][]wire.Job
	// ignored has the IDs of the predecessors that have not succeeded, and are left out of pending because they are dismissed.
	ignored []string
	// ownEnv has the settings that each retry gets in addition to those of the batch, by the ID of the old job.
	ownEnv map[string][]string
}

// PlanRetry chooses which jobs to submit again, and prepares their files, copies and environments. jobs are the records
// that options.Refs select, oldest first.
func (b *Batch) PlanRetry(ctx context.Context, jobs []wire.Job, options RetryOptions) (*Retry, error) {
	jobs, err := WithoutDismissed(jobs, options.Refs)
	if err != nil {
		return nil, err
	}
	cluster, err := b.caller.Client.CheckHandOver(ctx)
	if err != nil {
		return nil, err
	}
	r := &Retry{Batch: b, RetryOptions: options}
	r.Unusable = r.choose(jobs, cluster)
	if len(r.old) == 0 {
		return r, r.Unusable
	}
	if len(r.old) > sweep.MaxJobs {
		return nil, usagef("%d jobs are to be retried; the limit is %d", len(r.old), sweep.MaxJobs)
	}
	if err := r.readFiles(ctx); err != nil {
		return nil, err
	}
	if err := r.restoreEnvironment(ctx, jobs); err != nil {
		return nil, err
	}
	if err := r.chooseScripts(ctx); err != nil {
		return nil, err
	}
	if err := r.prepareCopies(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

// choose selects the jobs to retry, and sets r.old. It returns an error if a job that should be retried has no order.
func (r *Retry) choose(jobs []wire.Job, cluster string) error {
	wanted := slices.DeleteFunc(slices.Clone(jobs), func(j wire.Job) bool {
		return !slices.Contains(r.States, j.State) || (j.EndedAt != nil && j.EndedAt.Before(r.Since))
	})
	choice := r.caller.Orders().ChooseRetries(wanted, r.Refs, cluster)
	r.old, r.Records = choice.Orders, choice.Records
	r.dismissed = map[string]bool{}
	for _, j := range choice.Records {
		r.dismissed[j.ID] = j.Dismissed
	}
	if len(choice.Lost) > 0 {
		r.notef("a lost job may have done its work, so it is retried only by its ID: %s", phrase.SomeOf(choice.Lost))
	}
	if len(choice.Undone) > 0 {
		r.notef("a job whose start or retry a restore has undone may have done its work, so it is retried only by its ID; see its log first: %s", phrase.SomeOf(choice.Undone))
	}
	if len(choice.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("cannot retry %s: only your submitted jobs can be, for 30 days, where you have submitted them or share that home", phrase.SomeOf(choice.Missing))
}

// readFiles reads the predecessors of the old orders, and checks their directories.
func (r *Retry) readFiles(ctx context.Context) error {
	r.pending = map[string][]wire.Job{}
	for _, o := range r.old {
		if _, err := os.Stat(string(o.Job.Dir)); err != nil && (o.Job.Copy == nil || r.NewCopy) {
			return fmt.Errorf("the directory of job %s is missing: %w", o.Job.ID, err)
		}
		if _, read := r.pending[o.AfterFile]; o.AfterFile == "" || read {
			continue
		}
		r.pending[o.AfterFile] = nil
		if !o.Queued.IsZero() { // the predecessors had succeeded, and the cluster may have forgotten them
			continue
		}
		pending, err := r.predecessorsOf(ctx, o)
		if err != nil {
			return err
		}
		r.pending[o.AfterFile] = pending
	}
	return nil
}

// predecessorsOf returns the predecessors of an old job that have not succeeded. A dismissed predecessor counts only if it is
// retried now.
func (r *Retry) predecessorsOf(ctx context.Context, o *waiter.Order) ([]wire.Job, error) {
	ids, err := readIDs(o, o.AfterFile)
	if err != nil {
		return nil, err
	}
	var ignored []wire.Job
	selected, err := r.followRetries(ctx, ids, func(jobs []wire.Job) (kept []wire.Job, _ error) {
		for _, j := range jobs {
			if !j.Dismissed || j.RetriedAs != "" {
				kept = append(kept, j)
			} else if j.State != wire.JobDone && !r.dismissed[j.ID] {
				r.ignored, ignored = append(r.ignored, j.ID), append(ignored, j)
			}
		}
		return kept, nil
	})
	if err != nil {
		return nil, err
	}
	pending := pendingOf(selected)
	for _, id := range ids {
		if r.dismissed[id] {
			pending = append(pending, wire.Job{ID: id})
		}
	}
	return pending, r.checkReplacements(ctx, o, ignored, pending)
}

// checkReplacements returns an error if a dismissed predecessor has been replaced by a newer job of its name, which has not
// succeeded and is not among the pending predecessors. The retry would run without that job's results.
func (r *Retry) checkReplacements(ctx context.Context, o *waiter.Order, dismissed, pending []wire.Job) error {
	names := map[string]bool{}
	for _, j := range dismissed {
		if j.Name != "" && j.Name != o.Request.Name {
			names[j.Name] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	selection := r.caller.OwnJobs
	selection.Jobs = slices.Sorted(maps.Keys(names))
	list, err := r.caller.Client.Jobs(ctx, wire.JobQuery{JobSelection: selection})
	if err != nil {
		return err
	}
	for _, j := range pendingOf(list.Jobs) {
		isAwaited := slices.ContainsFunc(pending, func(p wire.Job) bool { return p.ID == j.ID })
		if j.Counts() && !isAwaited && j.SubmittedAt.After(o.Submitted) {
			return fmt.Errorf("nothing was submitted, because job %s comes after a dismissed job named %s, and would not wait for the newer job %s (%s). "+
				"Retry when that has succeeded, or submit the job again with --after", o.Job.ID, j.Name, j.ID, j.State)
		}
	}
	return nil
}

// Fill adds the new orders to the batch. ids has a new ID for each of Records.
func (r *Retry) Fill(ids []string) error {
	newID := map[string]string{}
	after := map[string]string{} // the text of --after, by the file that lists those jobs
	for i, o := range r.old {
		newID[o.Job.ID] = ids[i]
		after[o.AfterFile] = o.After
	}
	afterFiles := map[string]string{}
	for file, pending := range r.pending {
		pending = slices.Clone(pending)
		for i, j := range pending {
			if id, ok := newID[j.ID]; ok {
				pending[i] = wire.Job{ID: id, State: wire.JobWaiting}
			}
		}
		if failed := failedOf(pending); failed != nil {
			dismiss := dismissCommand(pending, strings.Split(after[file], ","))
			return fmt.Errorf("one of these jobs comes after job %s, which has not succeeded (%s); retry that one too, or run \"%s\"", failed.ID, failed.State, dismiss)
		}
		if len(pending) > 0 {
			afterFiles[file] = r.AddFile(idLines(pending))
		}
	}
	for _, old := range r.old {
		o := &waiter.Order{Description: old.Retry(newID, afterFiles[old.AfterFile]), Area: dispatch.AreaOf(string(old.Job.Dir))}
		o.Details = new(r.caller.Details) // the submitting machine may have changed
		o.Details.Command = old.Job.Command
		if err := r.Changes.Apply(o); err != nil {
			return err
		}
		r.addRetry(o, old)
	}
	return nil
}
