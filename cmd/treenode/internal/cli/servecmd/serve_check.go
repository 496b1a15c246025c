package servecmd

import (
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/server"
)

// checkServer implements --check.
func checkServer(cmd *cobra.Command, c server.Config) error {
	if err := server.Check(c); err != nil {
		return &cmdutil.CodeError{Code: cmdutil.ExitUsage, Err: err}
	}
	render.Linef(cmd.OutOrStdout(), "The configuration is valid.")
	return nil
}
