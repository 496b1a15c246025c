package setupcmd

import (
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
)

// NewUpgrade returns the "upgrade" command.
func NewUpgrade() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Make this machine's services run this program",
		Long: "Copy this program to /usr/local/bin, and restart the services treenode and treenode-agent with it. Settings\n" +
			"stay, and jobs keep running. The deb or rpm package runs this command by itself, and the services then use its\n" +
			"program. It needs root and systemd.\n\n" +
			"The node's configuration is checked first: if the new program rejects it, nothing is stopped. If the node\n" +
			"still does not start, the old program comes back.\n\n" +
			"Upgrade one node at a time. In a cluster of three or more, the node's restart is postponed while another\n" +
			"voter is down. The exit code is then 4: run the command again later.",
		Example: "  sudo ./treenode upgrade\n  scp treenode gpu-1: && ssh gpu-1 sudo ./treenode upgrade",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, out := cmd.Context(), cmd.OutOrStdout()
			switch {
			case timeout <= 0:
				return cmdutil.Usagef("--timeout: %v must be greater than 0", timeout)
			case os.Geteuid() != 0:
				return cmdutil.Usagef("upgrade needs root: use sudo. If this machine runs \"join --foreground\", restart that command with the new program instead")
			}
			if err := setup.CheckSystem(ctx, ""); err != nil {
				return cmdutil.Usagef("%w", err)
			}
			err := setup.Upgrade(ctx, timeout, func(format string, args ...any) { render.Linef(out, format, args...) })
			switch {
			case errors.Is(err, setup.ErrNotJoined):
				return cmdutil.Usagef("%w, and runs no service. \"treenode join\" installs the program", err)
			case errors.As(err, new(*setup.PostponedError)):
				return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: err}
			}
			return err
		},
	}
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait until the node has caught up")
	return cmd
}
