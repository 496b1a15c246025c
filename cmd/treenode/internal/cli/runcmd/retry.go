package runcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

var retriedStates = []string{wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobLost}

// NewRetry returns the "retry" command.
func NewRetry() *cobra.Command {
	flags := claimFlags{wait: -1}
	var (
		r     retry
		quiet bool
		since string
	)
	cmd := &cobra.Command{
		Use:   "retry JOB...",
		Short: "Submit the jobs that have not succeeded again",
		Long: "Submit again the jobs that have failed, timed out or been canceled. A JOB is an ID, or a name, which selects all your jobs that have it.\n\n" +
			"Each gets a new ID and your present environment, and keeps its name, flags, command and directory. It also keeps its own value of a variable in which the first attempts of its name differ. " +
			"A script from standard input is the stored one. " +
			"Flags such as --for and --gpus replace the earlier values, also for later retries; no TREENODE_ variable does.\n\n" +
			"A job that came after others waits for their retries. A job is retried only once. " +
			"One that is lost, or whose start a restore has undone, is retried only by its ID, because it may have done its work. " +
			"The command first waits for jobs that are being canceled, and fails if none of them ends for 30 seconds.",
		Example: "  treenode retry lr-sweep\n  treenode retry lr-sweep --state timeout --for 12h\n  treenode retry lr-sweep plot --since 1d\n  treenode retry lr-sweep && treenode wait lr-sweep",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			r.since, err = cmdutil.ParseRecent(since, 0)
			if err != nil {
				return err
			}
			r.states, err = cmdutil.ParseStates(r.states, retriedStates)
			if err != nil {
				return err
			}
			if err := r.changes.check(); err != nil {
				return err
			}
			s, err := connectHere(cmd.Context(), cmd, &flags)
			if err != nil {
				return err
			}
			defer s.Close()
			r.batch, err = newBatch(s, &flags, quiet)
			if err != nil {
				return err
			}
			return r.run(cmd.Context(), args)
		},
	}
	r.changes.addFlags(cmd)
	cmd.Flags().BoolVar(&r.copies, copyFlag, false, "run from a new copy of the project as it is now (default: from the job's earlier copy, if it had one)")
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the new IDs")
	cmd.Flags().StringVar(&flags.dir, "run-dir", devicelock.Default, runDirUsage)
	cmdutil.AddStateFlag(cmd, &r.states, retriedStates)
	cmd.Flags().StringVar(&since, "since", "", "leave out the jobs that ended before: "+cmdutil.SinceHelp)
	cmdutil.IgnoreEnvironment(cmd, copyFlag, "quiet", "since")
	return session.AddFlags(cmd)
}

// retry is one run of "treenode retry".
type retry struct {
	*batch

	states  []string
	since   time.Time
	changes jobChanges
	copies  bool
	// counts has the number of old jobs in each state.
	counts map[string]int64
	// old are the orders of the jobs to submit again, oldest first.
	old []*waiter.Order
	// records has the record of each of those jobs.
	records []*wire.Job
	// dismissed tells, by ID, which of those jobs are dismissed. A dismissed job can be selected only by its ID.
	dismissed map[string]bool
	// pending maps the AfterFile of each old order to the predecessors that have not succeeded.
	pending map[string][]wire.Job
	// ignored has the IDs of the predecessors that have not succeeded, and are left out of pending because they are dismissed.
	ignored     []string
	environment *retryEnvironment
}

func (r *retry) run(ctx context.Context, refs []string) error {
	if len(r.states) == 0 {
		r.states = retriedStates
	}
	if err := r.changes.resolve(ctx, r.session); err != nil {
		return err
	}
	jobs, err := r.settledJobs(ctx, refs)
	if err != nil {
		return r.session.ExplainError(err)
	}
	jobs, err = lookup.WithoutDismissed(jobs, refs)
	if err != nil {
		return r.session.ExplainError(err)
	}
	cluster, err := r.session.Client.CheckHandOver(ctx)
	if err != nil {
		return r.session.ExplainError(err)
	}
	unusable := r.choose(jobs, refs, cluster)
	if len(r.old) == 0 && unusable != nil {
		return unusable
	}
	if len(r.old) == 0 {
		return r.session.Show(submittedJobs{[]submission{}}, func(out io.Writer) (err error) {
			if !r.quiet {
				_, err = fmt.Fprintln(out, "no job to retry: each has succeeded, has not ended, was retried before, needs its ID, is left out by a flag, or is from a submission that failed")
			}
			return err
		})
	}
	if len(r.old) > maxSweep {
		return cmdutil.Usagef("%d jobs are to be retried; the limit is %d", len(r.old), maxSweep)
	}
	if err := r.readFiles(ctx); err != nil {
		return r.session.ExplainError(err)
	}
	if err := r.prepareCopies(ctx); err != nil {
		return err
	}
	if err := r.restoreEnvironment(ctx, refs, jobs); err != nil {
		return r.session.ExplainError(err)
	}
	r.summary = func(waiter.Accepted) string {
		if first := r.Orders[0]; len(r.Orders) == 1 {
			return fmt.Sprintf("job %s is submitted again as %s. Its output goes to %s", first.RetryOf, first.Job.ID, r.logs[0])
		}
		var parts []string
		for _, state := range retriedStates {
			if n := r.counts[state]; n > 0 {
				parts = append(parts, render.Number(n)+" "+state)
			}
		}
		return fmt.Sprintf("%d jobs are submitted again: %s", len(r.Orders), strings.Join(parts, ", "))
	}
	notes := r.notes(ctx)
	if err := r.send(ctx, len(r.old), r.fill); err != nil {
		return errors.Join(err, unusable)
	}
	for _, note := range notes {
		warn(r.session, "%s", note)
	}
	return unusable
}

// choose selects the jobs to retry, and sets r.old. It returns an error if a job that should be retried has no order.
func (r *retry) choose(jobs []wire.Job, refs []string, cluster string) error {
	wanted := slices.DeleteFunc(slices.Clone(jobs), func(j wire.Job) bool {
		return !slices.Contains(r.states, j.State) || (j.EndedAt != nil && j.EndedAt.Before(r.since))
	})
	choice := waiter.OpenOrders().ChooseRetries(wanted, refs, cluster)
	r.old, r.records = choice.Orders, choice.Records
	r.counts, r.dismissed = map[string]int64{}, map[string]bool{}
	for _, j := range choice.Records {
		r.counts[j.State]++
		r.dismissed[j.ID] = j.Dismissed
	}
	if len(choice.Lost) > 0 {
		warn(r.session, "a lost job may have done its work, so it is retried only by its ID: %s", lookup.SomeOf(choice.Lost))
	}
	if len(choice.Undone) > 0 {
		warn(r.session, "a job whose start or retry a restore has undone may have done its work, so it is retried only by its ID; see its log first: %s", lookup.SomeOf(choice.Undone))
	}
	if len(choice.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("cannot retry %s: only your submitted jobs can be, for 30 days, where you have submitted them or share that home", lookup.SomeOf(choice.Missing))
}

// readFiles reads the scripts and predecessors of the old orders, and checks their directories.
func (r *retry) readFiles(ctx context.Context) error {
	r.pending = map[string][]wire.Job{}
	for _, o := range r.old {
		if _, err := os.Stat(string(o.Job.Dir)); err != nil && (o.Job.Copy == nil || r.copies) {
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
func (r *retry) predecessorsOf(ctx context.Context, o *waiter.Order) ([]wire.Job, error) {
	text, err := o.ReadFile(o.AfterFile)
	if err != nil {
		return nil, err
	}
	ids := strings.Fields(string(text))
	selected, err := followRetries(ctx, r.session, ids, func(jobs []wire.Job) (kept []wire.Job, _ error) {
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

// fill adds the new orders.
func (r *retry) fill(ids []string) error {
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
		o.Details = cmdutil.JobDetails(0, dispatch.Convert[string](old.Job.Args)) // the submitting machine may have changed
		o.Details.Command = old.Job.Command
		if err := r.changes.apply(o); err != nil {
			return err
		}
		r.addRetry(o, old)
	}
	return nil
}
