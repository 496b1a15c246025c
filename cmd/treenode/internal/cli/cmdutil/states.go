package cmdutil

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/transport/wire"
)

// stateAliases are other spellings of the states of jobs, as in Slurm.
var stateAliases = map[string]string{"pending": wire.JobWaiting, "completed": wire.JobDone, "cancelled": wire.JobCanceled}

// AddStateFlag adds --state, which takes some of the allowed states of jobs.
func AddStateFlag(cmd *cobra.Command, given *[]string, allowed []string) {
	cmd.Flags().StringSliceVar(given, "state", nil, "only jobs in these `states`: "+strings.Join(allowed, ", "))
	CompleteFlag(cmd, "state", allowed...)
	IgnoreEnvironment(cmd, "state")
}

// ParseStates returns the states that --state names.
func ParseStates(given, allowed []string) (states []string, _ error) {
	for _, text := range given {
		state := strings.ToLower(text)
		state = cmp.Or(stateAliases[state], state)
		if !slices.Contains(allowed, state) {
			return nil, Usagef("--state: %q is not one of %s", text, strings.Join(allowed, ", "))
		}
		states = append(states, state)
	}
	return states, nil
}
