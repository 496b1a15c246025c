package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/agentcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/applycmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/auditcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/benchcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/certcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/claimcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/clustercmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/datacmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/farmcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/findcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/jobcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/migratecmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/providercmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/runcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/servecmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/setupcmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/statuscmd"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/usercmd"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// Main runs the command line and returns the exit code.
func Main(args []string, in io.Reader, out, stderr io.Writer) int {
	ctx, root := context.Background(), lightRoot(args)
	if root == nil {
		if !process.IsSupervisor() { // a supervisor handles signals itself
			var stop context.CancelFunc
			ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
			defer stop()
		}
		root = newRoot()
	}
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if exit, ok := errors.AsType[*runcmd.ExitError](err); ok {
		return exit.Code
	}
	err = runcmd.MapError(cmd, err)
	if err != nil {
		if cmd.Name() == "serve" {
			stderr = cmd.ErrOrStderr() // its log, which cannot block the exit
		}
		printError(stderr, errorFormat(cmd, args), err)
	}
	return cmdutil.ExitCode(err)
}

// lightRoot returns a root command with only the subcommand that args name, or nil. Some subcommands
// need neither the others nor Main's signal handler, and skipping those saves a third of the start-up
// time.
func lightRoot(args []string) *cobra.Command {
	standalone := map[string]func() *cobra.Command{"run": runcmd.NewRun, "submit": runcmd.NewSubmit, process.WaiterCommand: runcmd.NewWaiter, "guard": setupcmd.NewGuard, "version": newVersion}
	if len(args) == 0 || standalone[args[0]] == nil {
		return nil
	}
	root := newEmptyRoot()
	root.AddCommand(standalone[args[0]]())
	wrapArgErrors(root)
	cmdutil.AcceptTypedValues(root)
	return root
}

func newEmptyRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "treenode",
		Short: "A replicated store of resource provider trees, and a GPU queue built on it",
		Long: "treenode is a replicated store of resource provider trees, whose changes are all or nothing. " +
			"A GPU queue and an OpenStack Placement API are built on it.",
		Example: "  treenode dev --faults -- ./myapp               # your program, while nodes die\n" +
			"  treenode submit --gpus 2 -- python train.py    # a job, on any free machine",
		Version:       cmdutil.Version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.HasParent() {
				return nil // TREENODE_VERSION must not act as --version
			}
			if err := cmdutil.RejectEmpty(cmd, args); err != nil {
				return err
			}
			err := cmdutil.ApplyEnvironment(cmd)
			remote.ReserveInput(cmd)
			pruneOrders(cmd)
			// run parses its flags again in a second process, and only one of the two warns.
			if isFront := cmd.Name() == "run" && !process.IsSupervisor(); !isFront {
				for _, text := range cmdutil.FlagWarnings(cmd) {
					render.Linef(cmd.ErrOrStderr(), "warning: %s", text)
				}
			}
			return err
		},
	}
	root.SetVersionTemplate(versionLine())
	root.SetFlagErrorFunc(cmdutil.FlagError)
	root.SetHelpFunc(printHelp)
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		_, err := io.WriteString(cmd.OutOrStderr(), usageText(cmd, render.DefaultWidth, false))
		return err
	})
	return root
}

// newRoot returns the root with all commands.
func newRoot() *cobra.Command {
	root := newEmptyRoot()
	root.AddCommand(servecmd.NewServe(), certcmd.NewCert(), servecmd.NewDev(), benchcmd.NewBench(), datacmd.NewInspect(), datacmd.NewRestore(), datacmd.NewRecover(), datacmd.NewTrust(), newVersion(), newMan())
	root.AddCommand(auditcmd.NewAudit(), certcmd.NewToken(), newConnection())
	root.AddCommand(setupcmd.NewInit(), setupcmd.NewInvite(), setupcmd.NewJoin(), setupcmd.NewUpgrade(), setupcmd.NewLeave(), setupcmd.NewEnforce(), setupcmd.NewLogin())
	root.AddCommand(clientCommands()...)
	addAliases(root)
	root.AddCommand(verbFirstCommands()...)
	completion.Register(root)
	wrapArgErrors(root)
	cmdutil.AcceptTypedValues(root)
	root.SetHelpCommand(newHelp())
	return root
}

// wrapArgErrors turns the argument errors of cmd and its subcommands into descriptive usage errors.
func wrapArgErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return cmdutil.ArgsError(cmd, args, err)
			}
			return nil
		}
	}
	for _, sub := range cmd.Commands() {
		wrapArgErrors(sub)
	}
}

// clientCommands returns the commands that connect to a cluster.
func clientCommands() []*cobra.Command {
	return []*cobra.Command{
		statuscmd.NewStatus(), providercmd.NewTree(), providercmd.NewProvider(), providercmd.NewInventory(), providercmd.NewTrait(), providercmd.NewClass(), providercmd.NewAggregate(), providercmd.NewDevice(),
		claimcmd.NewClaim(), runcmd.NewRun(), runcmd.NewSubmit(), jobcmd.NewJobs(), jobcmd.NewLogs(), jobcmd.NewWait(), jobcmd.NewCancel(), runcmd.NewRetry(), jobcmd.NewDismiss(),
		providercmd.NewCordon(), providercmd.NewUncordon(), providercmd.NewDrain(), providercmd.NewTxn(), providercmd.NewReshape(), clustercmd.NewCluster(), clustercmd.NewHealth(), agentcmd.NewAgent(), datacmd.NewBackup(),
		applycmd.NewApply(), applycmd.NewDiff(), farmcmd.NewFarm(), clustercmd.NewDoctor(), clustercmd.NewTop(), auditcmd.NewWatch(), auditcmd.NewHistory(), findcmd.NewFind(), findcmd.NewWhy(), findcmd.NewFit(), claimcmd.NewUsage(), claimcmd.NewLimit(),
		migratecmd.NewImport(), migratecmd.NewExport(), usercmd.NewUser(),
	}
}
