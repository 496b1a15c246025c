package bulkstop

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// unlimited is a duration without a limit, or without a known one.
const unlimited time.Duration = 1<<63 - 1

// AddFlag adds --grace to a command that has --release.
func AddFlag(cmd *cobra.Command) {
	cmd.Flags().Duration("grace", 0, "with --release: give each job at most this long to stop; 0 releases its claim at once (default: the job's own --grace)")
	cmdutil.IgnoreEnvironment(cmd, "grace") // TREENODE_GRACE is meant for the caller's own jobs
}

// MaxGrace returns the value of --grace, for NewPlan.
func MaxGrace(cmd *cobra.Command, release bool) (time.Duration, error) {
	limit, err := cmd.Flags().GetDuration("grace")
	switch {
	case err != nil:
		return 0, err
	case !cmd.Flags().Changed("grace"):
		return unlimited, nil
	case !release:
		return 0, cmdutil.Usagef("--grace needs --release")
	case limit < 0:
		return 0, cmdutil.Usagef("--grace: %v is negative", limit)
	}
	return limit, nil
}
