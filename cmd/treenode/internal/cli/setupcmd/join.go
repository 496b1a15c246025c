package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
)

const (
	// checkTimeout limits the checks that use the network before anything is installed.
	checkTimeout = 30 * time.Second
	// listenTime is several times the interval at which nodes call a member that is down.
	listenTime = 2 * time.Second
)

// machineOptions are the flags that control the installation on this machine.
type machineOptions struct {
	dir, root  string
	foreground bool
	timeout    time.Duration
}

// NewJoin returns the "join" command.
func NewJoin() *cobra.Command {
	var o machineOptions
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this machine part of a cluster",
		Long: "Read an invitation of \"treenode invite\" from standard input, write its files, start the services treenode and\n" +
			"treenode-agent, wait until they work, and report the GPUs. Without the deb or rpm package, join also creates the\n" +
			"services' users and units, and copies itself to /usr/local/bin. It needs Linux, root and systemd.\n\n" +
			"It is safe to repeat, keeps the options that you added, and never overwrites another cluster's data. If a\n" +
			"check fails or a service does not start, the machine stays as it was. Run with a new program, it\n" +
			"also does what \"treenode upgrade\" does. \"treenode leave\" undoes it.\n\n" +
			"With --dir and --foreground, it keeps everything below one directory and runs until SIGTERM, without root or\n" +
			"systemd. With --dir alone it only writes the files, which renews the certificates of a running node.",
		Example: "  ssh gpu-1 sudo treenode join < gpu-1.invitation\n" +
			"  sudo treenode join < gpu-4.invitation\n" +
			"  treenode join --dir /data --foreground < gpu-4.invitation",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			if err := o.check(ctx); err != nil {
				return err
			}
			if _, ok := terminal(cmd.InOrStdin()); ok {
				return cmdutil.Usagef("join reads an invitation from a pipe or a file: sudo treenode join < FILE")
			}
			inv, err := readUntilDone(ctx, func() (*setup.Invitation, error) { return setup.ReadInvitation(cmd.InOrStdin()) })
			if err != nil {
				return cmdutil.Usagef("%w", err)
			}
			in, err := o.prepare(cmd, inv)
			if err != nil {
				return err
			}
			if err := install(ctx, in); err != nil {
				return err
			}
			return o.finish(cmd, in)
		},
	}
	o.addFlags(cmd)
	return cmd
}

func (o *machineOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "", "keep this machine's files and data below this directory, and use no systemd")
	f.BoolVar(&o.foreground, "foreground", false, "with --dir: run the node and the agent until SIGTERM")
	f.StringVar(&o.root, "root", "/", "directory in which the agent finds /proc, /sys and /etc")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "how long to wait until the node and the agent work")
}

func (o *machineOptions) check(ctx context.Context) error {
	switch {
	case o.dir == "" && o.foreground:
		return cmdutil.Usagef("--foreground requires --dir")
	case o.timeout <= 0:
		return cmdutil.Usagef("--timeout: %v must be greater than 0", o.timeout)
	}
	if err := setup.CheckSystem(ctx, o.dir); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	return nil
}

// prepare checks the invitation against this machine, and changes nothing.
func (o *machineOptions) prepare(cmd *cobra.Command, inv *setup.Invitation) (*setup.Installation, error) {
	in, err := setup.NewInstallation(inv, o.dir, func(format string, args ...any) { render.Linef(cmd.OutOrStdout(), format, args...) })
	if err != nil {
		return nil, cmdutil.Usagef("%w", err)
	}
	in.Root, err = filepath.Abs(o.root)
	if err != nil {
		return nil, err
	}
	in.FilesOnly = o.dir != "" && !o.foreground
	if serve, _, err := cmd.Root().Find([]string{"serve"}); err == nil {
		in.CheckOptions = func(path string, text []byte) error {
			return errors.Join(serve.ParseFlags(nil), cmdutil.ApplyConfig(serve, path, text))
		}
	}
	if cmd.Name() != "init" { // whose CAs are new
		in.ListenFor = listenTime
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), in.ListenFor+min(o.timeout, checkTimeout))
	defer cancel()
	defer render.Progress(cmd.ErrOrStderr(), "checking the invitation")()
	if o.foreground {
		err = in.CheckNotRunning(ctx)
	}
	if err == nil {
		err = in.Check(ctx)
	}
	if errors.As(err, new(*setup.AddressError)) {
		fix := fmt.Sprintf("treenode invite %s --node ADDRESS[:PORT] | ssh %[1]s sudo treenode join", inv.Name)
		if cmd.Name() == "init" {
			fix = "sudo treenode init --address ADDRESS[:PORT]"
		}
		return nil, fmt.Errorf("%w\nNothing was changed. To give the node another address or port: %s", err, fix)
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nNothing was changed", err)
	}
	return in, nil
}

func install(ctx context.Context, in *setup.Installation) error {
	err := in.Install(ctx)
	if err == nil || errors.As(err, new(*setup.UnfinishedError)) {
		return err
	}
	return fmt.Errorf("the installation failed and was rolled back: %w", err)
}

// finish prints the result of an installation. If systemd does not run the processes, it runs them in
// the foreground.
func (o *machineOptions) finish(cmd *cobra.Command, in *setup.Installation) error {
	switch {
	case o.dir == "":
		return o.waitAndReport(cmd.Context(), in)
	case !o.foreground:
		in.Report("Wrote the files of %s below %s.", in.Invitation.Name, o.dir)
		return nil
	}
	in.Report("For \"treenode run\" on this machine: export TREENODE_RUN_DIR=%s", phrase.ShellQuote(in.Run))
	return in.RunForeground(cmd.Context(), cmd.ErrOrStderr(), func(ctx context.Context) {
		if err := o.waitAndReport(ctx, in); err != nil && ctx.Err() == nil {
			render.Linef(cmd.ErrOrStderr(), "warning: %v", err)
		}
	})
}

func (o *machineOptions) waitAndReport(ctx context.Context, in *setup.Installation) error {
	inv := in.Invitation
	in.Report("%s", describeGPUs(ctx, o.root))
	// Print plain lines, because the output usually goes through ssh and not to a terminal.
	in.Report("Waiting until %s is ready, for up to %s.", inv.Name, render.Duration(o.timeout))
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	missing, err := in.Wait(ctx)
	switch {
	case err != nil && in.Unfounded():
		return fmt.Errorf("%w\nIf a node's address was corrected, the nodes that joined before still have the old one. At the administrator's computer, run:%s",
			err, inviteCommands(otherNodes(inv), ""))
	case err != nil:
		return err
	case len(missing) > 0:
		var names []string
		for _, n := range missing {
			names = append(names, n.Name+" ("+n.API()+")")
		}
		in.Report("%s is waiting for the other nodes: %s. The cluster starts once they have joined. If they have already joined, check whether a firewall blocks their ports.", inv.Name, strings.Join(names, ", "))
	case inv.Node != nil:
		in.Report("%s has joined as a node, at %s, and runs an agent.", inv.Name, inv.Self().API())
	default:
		in.Report("%s has joined and runs an agent.", inv.Name)
	}
	return nil
}

// describeGPUs reads the machine as the agent does, and counts its GPUs by model.
func describeGPUs(ctx context.Context, root string) string {
	m, err := hardware.Sample(ctx, hardware.Root(root), new(nvsmi.Runner))
	if err != nil {
		return "The hardware can't be read: " + err.Error()
	}
	var models []string
	counts, total := map[string]int{}, int64(0)
	for _, card := range m.PCI {
		gpus := card.Parts
		if len(gpus) == 0 && card.GPU != nil {
			gpus = []*hardware.GPUDevice{card.GPU}
		}
		for _, g := range gpus {
			model := cmp.Or(g.Model, card.String())
			if g.Unusable != "" {
				model += " (unusable: " + g.Unusable + ")"
			}
			if !slices.Contains(models, model) {
				models = append(models, model)
			}
			counts[model]++
			total++
		}
	}
	if total == 0 {
		return "Found no GPUs."
	}
	for i, model := range models {
		models[i] = fmt.Sprintf("%d x %s", counts[model], treeview.Printable(model))
	}
	return fmt.Sprintf("Found %s: %s.", phrase.Count(total, "GPU"), strings.Join(models, ", "))
}

// terminal returns the descriptor of r if it is a terminal.
func terminal(r io.Reader) (fd int, ok bool) {
	f, ok := r.(*os.File)
	if !ok {
		return 0, false
	}
	fd = int(f.Fd())
	return fd, term.IsTerminal(fd)
}
