package providercmd

import (
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// requireValuesOrNone makes a command that replaces a provider's list require --none for an empty list. Otherwise an unset
// shell variable would remove everything. what is the plural noun for the list's entries.
func requireValuesOrNone(cmd *cobra.Command, what string) {
	none := cmd.Flags().Bool("none", false, "remove all "+what+" of the provider")
	cmdutil.IgnoreEnvironment(cmd, "none")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *none == (len(args) > 1) {
			return cmdutil.Usagef("specify either the new %s, or --none to remove them all", what)
		}
		return run(cmd, args)
	}
}
