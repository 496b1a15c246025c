package submit

import (
	"context"
	"fmt"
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
	ignored     []string
	environment *retryEnvironment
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
	if err := r.prepareCopies(ctx); err != nil {
		return nil, err
	}
	return r, r.restoreEnvironment(ctx, jobs)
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

// readFiles reads the scripts and predecessors of the old orders, and checks their directories.
func (r *Retry) readFiles(ctx context.Context) error {
	r.pending = map[string][]wire.Job{}
	for _, o := range r.old {
		if _, err := os.Stat(string(o.Job.Dir)); err != nil && (o.Job.Copy == nil || r.NewCopy) {
			return fmt.Errorf("the directory of job %s is missing: %w", o.Job.ID, err)
		}
		if o.ScriptFile != "" && r.Files[o.ScriptFile] == nil {
			script, err := o.ReadFile(o.ScriptFile)
			if err != nil {
				return fmt.Errorf("cannot read the script of job %s: %w", o.Job.ID, err)
			}
			r.AddFile(script)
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
	selected, err := r.followRetries(ctx, ids, func(jobs []wire.Job) (kept []wire.Job, _ error) {
		for _, j := range jobs {
			if !j.Dismissed || j.RetriedAs != "" {
				kept = append(kept, j)
			} else if j.State != wire.JobDone && !r.dismissed[j.ID] {
				r.ignored = append(r.ignored, j.ID)
			}
		}
		return kept, nil
	})
	pending := pendingOf(selected)
	for _, id := range ids {
		if r.dismissed[id] {
			pending = append(pending, wire.Job{ID: id})
		}
	}
	return pending, err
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
