package jobcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/waiter"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// jobHelp explains the arguments of all the commands.
const jobHelp = "A JOB is an ID, or a name, which selects all your jobs that have it."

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
	selection, err := lookup.OwnJobsBy(args)
	if err != nil {
		return selection, err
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

// reviveWaiter starts the user's waiter on this machine if it is missing, and reports for one that could not. The command
// can do without both.
func reviveWaiter(ctx context.Context, s *session.Session) {
	reportAbandoned(ctx, s)
	if err := waiter.Revive(ctx); err != nil {
		s.Terms.Warn(treeview.Printable(err.Error()))
	}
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
