package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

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
			"Each gets a new ID, and keeps its name, flags, command, directory and environment. Secrets are not kept, so it gets yours; the command fails if one is missing or does not fit. " +
			"It runs a corrected script as it is now. " +
			"Flags such as --for and --gpus replace the earlier values, also for later retries; no TREENODE_ variable does.\n\n" +
			"A job that came after others waits for their retries. A job is retried only once. " +
			"One that is lost, or whose start a restore has undone, is retried only by its ID, because it may have done its work. " +
			"The command first waits for jobs that are being canceled, and fails if none of them ends for 30 seconds.",
		Example: "  treenode retry lr-sweep\n  treenode retry lr-sweep --state timeout --for 12h\n  treenode retry lr-sweep plot --since 1d\n  BATCH=16 treenode retry lr-sweep --env BATCH\n  treenode retry lr-sweep && treenode wait lr-sweep",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			r.options.Since, err = cmdutil.ParseRecent(since, 0)
			if err != nil {
				return err
			}
			r.options.States, err = cmdutil.ParseStates(r.options.States, submit.RetriedStates)
			if err != nil {
				return err
			}
			if err := cmp.Or(r.changes.check(), checkRetryOptions(&r.options)); err != nil {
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
			err = r.run(cmd.Context(), args)
			if errors.As(err, new(submit.UsageError)) {
				return cmdutil.Usagef("%w", err)
			}
			return err
		},
	}
	r.changes.addFlags(cmd)
	addNoChecksFlag(cmd, &r.noChecks)
	cmd.Flags().BoolVar(&r.options.NewCopy, copyFlag, false, "run from a new copy of the project as it is now (default: from the job's earlier copy, if it had one)")
	cmd.Flags().StringSliceVar(&r.options.PresentVariables, "env", nil, "take the variables with these `names` from your environment, or unset them if it lacks them; ALL takes all")
	cmd.Flags().StringVar((*string)(&r.options.Script), "script", "", "the `version` of a script that has changed: present or submitted (default: present, unless another job has another version)")
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the new IDs")
	cmd.Flags().StringVar(&flags.dir, "run-dir", devicelock.Default, runDirUsage)
	cmdutil.AddStateFlag(cmd, &r.options.States, submit.RetriedStates)
	cmd.Flags().StringVar(&since, "since", "", "leave out the jobs that ended before: "+cmdutil.SinceHelp)
	cmdutil.IgnoreEnvironment(cmd, copyFlag, "env", "script", "quiet", "since")
	return session.AddFlags(cmd)
}

// checkRetryOptions validates --env and --script. It does not quote a value of --env, which may be a secret.
func checkRetryOptions(o *submit.RetryOptions) error {
	if slices.ContainsFunc(o.PresentVariables, func(name string) bool { return name == "" || strings.Contains(name, "=") }) {
		return cmdutil.Usagef("--env takes only names, as in: BATCH=16 treenode retry JOB --env BATCH")
	}
	if !slices.Contains([]submit.ScriptVersion{"", submit.PresentScript, submit.SubmittedScript}, o.Script) {
		return cmdutil.Usagef("--script: %q is neither %s nor %s", o.Script, submit.PresentScript, submit.SubmittedScript)
	}
	return nil
}

// retry is one run of "treenode retry".
type retry struct {
	*batch

	options  submit.RetryOptions
	changes  jobChanges
	noChecks bool
}

func (r *retry) run(ctx context.Context, refs []string) (err error) {
	r.options.Refs = refs
	if len(r.options.States) == 0 {
		r.options.States = submit.RetriedStates
	}
	r.options.Changes, err = r.changes.resolve(ctx, r.session)
	if err != nil {
		return err
	}
	jobs, err := r.settledJobs(ctx, refs)
	if err != nil {
		return r.session.ExplainError(err)
	}
	plan, err := r.PlanRetry(ctx, jobs, r.options)
	r.printNotices()
	if err != nil {
		return r.session.ExplainError(err)
	}
	if len(plan.Records) == 0 {
		return r.session.Show(submittedJobs{[]submission{}}, func(out io.Writer) (err error) {
			if !r.quiet {
				_, err = fmt.Fprintln(out, "no job to retry: each has succeeded, has not ended, was retried before, needs its ID, is left out by a flag, or is from a submission that failed")
			}
			return err
		})
	}
	r.summary = func(waiter.Accepted) string {
		if first := r.Orders[0]; len(r.Orders) == 1 {
			return fmt.Sprintf("job %s is submitted again as %s. Its output goes to %s", first.RetryOf, first.Job.ID, r.Logs[0])
		}
		counts := map[string]int{}
		for _, j := range plan.Records {
			counts[j.State]++
		}
		var parts []string
		for _, state := range submit.RetriedStates {
			if n := counts[state]; n > 0 {
				parts = append(parts, render.Number(n)+" "+state)
			}
		}
		return fmt.Sprintf("%d jobs are submitted again: %s", len(r.Orders), strings.Join(parts, ", "))
	}
	notes := plan.Notes(ctx)
	fill := func(ids []string) error {
		if err := plan.Fill(ids); err != nil {
			return err
		}
		return r.checkScripts(ctx)
	}
	if err := r.send(ctx, len(plan.Records), fill); err != nil {
		return errors.Join(err, plan.Unusable)
	}
	for _, note := range notes {
		warn(r.session, "%s", note)
	}
	return plan.Unusable
}
