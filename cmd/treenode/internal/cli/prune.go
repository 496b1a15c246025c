package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
)

// jobCommands are the commands that remove the user's old orders.
var jobCommands = []string{"run", "submit", "retry", "jobs", "logs", "wait", "cancel", "dismiss"}

// pruneOrders removes old orders if cmd is a job command. The start of a submitted job does not wait for that.
func pruneOrders(cmd *cobra.Command) {
	if cmd.Parent() == cmd.Root() && slices.Contains(jobCommands, cmd.Name()) && !cmd.Flags().Changed(process.SubmittedFlag) {
		waiter.Prune()
	}
}
