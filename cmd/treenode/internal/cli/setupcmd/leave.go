package setupcmd

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
)

// NewLeave returns the "leave" command.
func NewLeave() *cobra.Command {
	var r setup.LeaveRequest
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Take this machine out of its cluster",
		Long: "Undo \"treenode join\": stop the services, and remove their keys, tokens, settings and units. A node's data\n" +
			"and audit stay, and so do your own options. It needs root, unless the machine has joined with --dir.\n\n" +
			"If you are logged in as an administrator, leave also removes the node, the host and its agent's token from\n" +
			"the cluster. Otherwise it prints the commands for that.\n\n" +
			"It refuses, with exit code 3, while jobs run here or if the other nodes would have no majority.",
		Example: "  sudo treenode leave\n  sudo treenode leave --delete-data\n  treenode leave --dir /data",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return leave(cmd, r) },
	}
	f := cmd.Flags()
	f.StringVar(&r.Dir, "dir", "", "the directory that was given to join")
	f.BoolVar(&r.DeleteData, "delete-data", false, "also delete the node's data, audit and automatic backups")
	f.BoolVar(&r.Force, "force", false, "leave even if the other nodes then have no majority")
	cmdutil.IgnoreEnvironment(cmd, "delete-data", "force")
	return cmd
}

func leave(cmd *cobra.Command, r setup.LeaveRequest) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if r.Dir == "" && os.Geteuid() != 0 {
		return cmdutil.Usagef("leave needs root: use sudo. If the machine has joined with --dir, give the same --dir")
	}
	if err := setup.CheckSystem(ctx, r.Dir); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	invoker, err := setup.FindInvoker(ctx)
	if err != nil {
		return err
	}
	err = invoker.Do(func() (err error) {
		r.Logins, err = login.LoadAll()
		return err
	})
	if err != nil {
		render.Linef(cmd.ErrOrStderr(), "warning: ignoring a stored login: %v", err)
	}
	r.Report = func(format string, args ...any) { render.Linef(out, format, args...) }
	r.Report("Checking that this machine can leave.")
	remaining, err := setup.Leave(ctx, r)
	switch {
	case errors.Is(err, setup.ErrNotJoined):
		r.Report("Nothing to do: %v.", err)
		return nil
	case errors.As(err, new(*setup.RefusalError)):
		return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: fmt.Errorf("%w\nNothing was changed", err)}
	case err != nil:
		return fmt.Errorf("%w\nRun leave again to finish", err)
	}
	r.Report("This machine has left its cluster.")
	if len(remaining) > 0 {
		r.Report("\nLeft for an administrator to run:")
	}
	for _, command := range remaining {
		r.Report("  %s", command)
	}
	return nil
}
