package jobcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// jobHelp explains the arguments of all the commands.
const jobHelp = "A JOB is an ID, or a name, which selects all your jobs that have it."

const (
	// After a change of leader, the queue lacks the waiting jobs of "treenode run" for up to queueRebuildTime.
	queueRebuildTime  = 10 * time.Second
	queueRebuildPause = time.Second / 4
	// maxNamed limits the jobs that a message names.
	maxNamed = 10
)

// states are in the order in which a summary lists them.
var states = []string{wire.JobDone, wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobLost, wire.JobRunning, wire.JobWaiting}

var unfinished = []string{wire.JobWaiting, wire.JobRunning}

// addStateFlag adds --state, which takes some of the allowed states.
func addStateFlag(cmd *cobra.Command, given *[]string, allowed []string) {
	cmd.Flags().StringSliceVar(given, "state", nil, "only jobs in these `states`: "+strings.Join(allowed, ", "))
	cmdutil.CompleteFlag(cmd, "state", allowed...)
	cmdutil.IgnoreEnvironment(cmd, "state")
}

// stateAliases are other spellings of states, as in Slurm.
var stateAliases = map[string]string{"pending": wire.JobWaiting, "completed": wire.JobDone, "cancelled": wire.JobCanceled}

// selectOwn returns the selection of the jobs that args name, or of all the caller's.
func selectOwn(args, givenStates, allowed []string) (wire.JobSelection, error) {
	selection := lookup.OwnJobs()
	for _, arg := range args {
		if strings.TrimSpace(arg) == "" {
			return selection, cmdutil.Usagef("the ID or name of a job must not be empty")
		}
		if id := jobid.Clean(arg); jobid.Valid(id) {
			arg = strings.TrimSpace(arg) // the cluster takes either case, and it may be a name too
		}
		selection.Jobs = append(selection.Jobs, arg)
	}
	for _, given := range givenStates {
		state := strings.ToLower(given)
		if alias, ok := stateAliases[state]; ok {
			state = alias
		}
		if !slices.Contains(allowed, state) {
			return selection, cmdutil.Usagef("--state: %q is not one of %s", given, strings.Join(allowed, ", "))
		}
		selection.States = append(selection.States, state)
	}
	return selection, nil
}

// Select returns the jobs that IDs and names select, oldest first. It fails if one of those selects none.
func Select(ctx context.Context, s *session.Session, refs []string) ([]wire.Job, error) {
	selection, err := selectOwn(refs, nil, nil)
	if err != nil {
		return nil, err
	}
	list, err := listJobs(ctx, s, wire.JobQuery{JobSelection: selection})
	return list.Jobs, cmp.Or(err, unknownError(list.Unknown))
}

// listJobs is Client.Jobs, but reports no job as unknown while it may only be missing from a new leader's queue.
func listJobs(ctx context.Context, s *session.Session, q wire.JobQuery) (wire.JobList, error) {
	for start := time.Now(); ; {
		list, err := s.Jobs(ctx, q)
		mayReturn := len(list.Unknown) > 0 && list.Incomplete && time.Since(start) < queueRebuildTime
		if err != nil || !mayReturn || !lifecycle.Pause(ctx, queueRebuildPause) {
			return list, explainOldCluster(err)
		}
	}
}

// reviveWaiter starts the user's waiter on this machine if it is missing, and reports for one that could not. The command
// can do without both.
func reviveWaiter(ctx context.Context, s *session.Session) {
	reportAbandoned(ctx, s)
	if err := waiter.Revive(ctx); err != nil {
		s.Terms.Warn(treeview.Printable(err.Error()))
	}
}

// explainOldCluster replaces the error of a cluster that keeps no records yet.
func explainOldCluster(err error) error {
	if !lifecycle.KeepsNoRecords(err) {
		return err
	}
	return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: fmt.Errorf(
		"this command needs a cluster whose nodes are all upgraded to log level 11. Until then, %q shows jobs, and %q ends one", "treenode status", "treenode claim release ID")}
}

// unknownError returns the error for IDs and names that select no job, or nil if there are none.
func unknownError(refs []string) error {
	if len(refs) == 0 {
		return nil
	}
	return lookup.Rejection(wire.CodeConsumerNotFound, "no job that you may see has the ID or name %s; \"treenode jobs\" lists yours", SomeOf(refs))
}

// SomeOf quotes the first few texts.
func SomeOf(texts []string) string {
	if len(texts) <= maxNamed {
		return render.QuotedList(texts)
	}
	return fmt.Sprintf("%s and %d more", render.QuotedList(texts[:maxNamed]), len(texts)-maxNamed)
}

// summary describes counts by state, as in "171 done, 9 failed, 20 waiting", and returns their sum.
func summary(counts map[string]int64) (text string, total int64) {
	var parts []string
	for _, state := range states {
		if n := counts[state]; n > 0 {
			parts = append(parts, render.Number(n)+" "+state)
			total += n
		}
	}
	return strings.Join(parts, ", "), total
}
