package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/host/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/internal/portprobe"
	"github.com/treenode/treenode/transport/ui"
	"github.com/treenode/treenode/transport/wire"
)

const (
	devBasePort = 8778
	// devRestartDelay is how long an exited node stays down, so that the user can watch the others
	// continue without it.
	devRestartDelay = 3 * time.Second
)

type devOptions struct {
	nodes        int
	dir          string
	basePort     int
	once         bool
	verbose      bool
	faults       bool
	clientFaults bool
	example      string
}

// NewDev returns the "dev" command.
func NewDev() *cobra.Command {
	var o devOptions
	cmd := &cobra.Command{
		Use:   "dev [flags] [-- COMMAND [ARG...]]",
		Short: "Try it: run a local cluster, and your program against it",
		Long: "Run a cluster on loopback, one process per node, with this host's hardware or an example in it. " +
			"A node that exits, for example after kill -9, is restarted after a few seconds. Ctrl-C stops everything.\n\n" +
			"With a command, use free ports, run the command with TREENODE_ENDPOINTS set, and exit with its exit code. " +
			"It inherits no OS_* variable, and no TREENODE_* variable but TREENODE_RUN_DIR.\n\n" +
			"--faults kills, pauses or restarts one node every few seconds. Every other fault is a kill -9 of the leader. " +
			"Ten calm seconds follow every fourth. The final report counts only the faults after the command's first write.\n\n" +
			"--client-faults makes calls fail. Three seconds after the first write, it releases all leased claims but those of jobs. " +
			"Three seconds later, it pauses all followers for seven seconds. It repeats this after 10 calm seconds, then 20, and so on.\n\n" +
			"With either flag, dev finally lists the new claims that are left, and fails unless all replicas have the same digest.",
		Example: "  treenode dev --example gpu-farm    # racks, hosts, GPUs, licences and claims\n" +
			"  treenode dev -- go test -count=1   # your tests, against a fresh cluster\n" +
			"  treenode dev --faults -- ./myapp   # your program, while nodes die\n" +
			"  treenode dev --client-faults -- ./myapp\n" +
			"  treenode dev --dir ./data --nodes 5",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(args, cmd.ArgsLenAtDash()); err != nil {
				return err
			}
			if len(args) == 0 {
				return runDev(cmd, o, nil)
			}
			command, err := newDevCommand(cmd, args)
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("base-port") {
				o.basePort = 0
			}
			// A closed standard error must not end this process before it has cleaned up.
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
			return runDev(cmd, o, command)
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.nodes, "nodes", 3, "number of nodes")
	f.StringVar(&o.dir, "dir", "", "data directory (default: a temporary one, removed on exit)")
	f.IntVar(&o.basePort, "base-port", devBasePort, "first port; each node uses two; 0 picks free ports, which is the default with a command")
	f.BoolVar(&o.faults, "faults", false, "kill, pause and restart nodes, and compare the replicas at the end")
	f.BoolVar(&o.clientFaults, "client-faults", false, "take leases away, and lose the majority for a while")
	f.BoolVar(&o.once, "once", false, "print the tree and exit")
	f.BoolVar(&o.verbose, "verbose", false, "show the nodes' logs")
	f.StringVar(&o.example, "example", "", "load an example instead of this host's hardware: "+strings.Join(exampleNames(), ", "))
	cmdutil.CompleteFlag(cmd, "example", exampleNames()...)
	return cmd
}

// check validates the command line. dash is the number of arguments before "--", or -1.
func (o devOptions) check(args []string, dash int) error {
	switch {
	case len(args) > 0 && dash != 0:
		return cmdutil.Usagef("unexpected argument %q: put -- before a command", args[0])
	case len(args) == 0 && dash == 0:
		return cmdutil.Usagef("a command must follow --")
	case o.nodes < 1 || o.nodes > 9:
		return cmdutil.Usagef("--nodes: %d must be from 1 to 9", o.nodes)
	case o.faults && o.nodes < minFaultNodes:
		return cmdutil.Usagef("--faults needs at least %d nodes, so that a majority stays alive", minFaultNodes)
	case o.clientFaults && o.faults:
		return cmdutil.Usagef("--client-faults cannot be combined with --faults: use one in each run")
	case o.clientFaults && o.nodes < minFaultNodes:
		return cmdutil.Usagef("--client-faults needs at least %d nodes", minFaultNodes)
	case o.once && (o.injectsFaults() || len(args) > 0):
		return cmdutil.Usagef("--once cannot be combined with --faults, --client-faults or a command")
	case o.example != "" && Examples[o.example] == nil:
		return cmdutil.Usagef("--example: %q is not one of %s", o.example, strings.Join(exampleNames(), ", "))
	}
	return nil
}

func (o devOptions) injectsFaults() bool { return o.faults || o.clientFaults }

// stopSignals returns the signals that end a run. Under nohup, SIGHUP is not among them.
func stopSignals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}, signal.Ignored)
}

// runDev runs the cluster until the command has ended or, if that is nil, until a signal arrives.
func runDev(cmd *cobra.Command, o devOptions, command *devCommand) (err error) {
	ctx, stop := signal.NotifyContext(cmd.Context(), stopSignals()...)
	defer stop()
	stderr := cmd.ErrOrStderr()
	keepDir := false
	if o.dir == "" {
		o.dir, err = os.MkdirTemp("", "treenode-dev-")
		if err != nil {
			return err
		}
		defer func() {
			if !keepDir {
				err = errors.Join(err, os.RemoveAll(o.dir))
			}
		}()
	}
	cluster, err := devCluster(o, cmd.Flags().Changed("base-port"), stderr)
	if err != nil {
		return err
	}
	defer func() {
		stop, cancel := context.WithTimeout(context.Background(), cmdutil.ShutdownTimeout)
		defer cancel()
		err = errors.Join(err, cluster.Stop(stop))
	}()
	render.Linef(stderr, "dev: starting %s in %s", phrase.Count(o.nodes, "node"), o.dir)
	if err := startNodes(ctx, cluster); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		keepDir = true // the error refers to a node's log
		return err
	}
	c, err := client.New(cluster.Endpoints())
	if err != nil {
		return err
	}
	defer c.Close()
	out := cmd.OutOrStdout()
	if command != nil {
		out = io.Discard
	}
	if o.example != "" {
		err = devExample(ctx, c, o.example, out)
	} else {
		err = devPublish(ctx, c, command != nil, out, stderr)
	}
	if err != nil || o.once {
		return err
	}

	work := func() error {
		if command != nil {
			return command.run(ctx, cluster)
		}
		if err := devGuide(ctx, c, cluster, o, out); err != nil {
			return err
		}
		<-ctx.Done()
		render.Linef(stderr, "dev: stopping")
		return nil
	}
	crashes := &crashList{ignoreKills: command == nil}
	if o.injectsFaults() {
		faults := faultRun{
			cluster: cluster, client: c, stderr: stderr, crashes: crashes,
			clientFaults: o.clientFaults, awaitsWrite: command != nil || o.clientFaults,
		}
		if faultErr := faults.during(ctx, func() { err = work() }); faultErr != nil {
			keepDir = true
			render.Linef(stderr, "dev: the nodes' data and logs stay in %s", o.dir)
			err = errors.Join(err, &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: faultErr})
		}
	} else {
		supervising, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		go superviseNodes(supervising, cluster, crashes, stderr)
		err = work()
	}
	if command != nil {
		err = errors.Join(err, cancelSubmittedJobs(context.WithoutCancel(ctx), c, stderr))
	}
	if crashes.report(cluster, stderr) {
		keepDir = true
	}
	return err
}

// startNodes starts the nodes, and waits until they are ready.
func startNodes(ctx context.Context, cluster *local.Cluster) error {
	// A directory keeps its ports. Another cluster that has taken them must not be mistaken for this one.
	for _, n := range cluster.Nodes {
		if err := portprobe.Check(ctx, n.API); err != nil {
			return fmt.Errorf("node %s: %w", n.ID, err)
		}
	}
	if err := cluster.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cmdutil.StartTimeout)
	defer cancel()
	return cluster.WaitReady(ctx)
}

// devCluster configures the cluster. If the default ports are in use and --base-port was not given,
// it picks free ones.
func devCluster(o devOptions, portsExplicit bool, stderr io.Writer) (*local.Cluster, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return nil, err
	}
	options := local.Options{
		Binary: binary, Dir: dir, Nodes: o.nodes, BasePort: o.basePort,
		Log:    io.Discard, // so that a full disk cannot hide why a node has failed
		Env:    []string{"TREENODE_QUEUE_ORDER=" + cmp.Or(os.Getenv("TREENODE_QUEUE_ORDER"), wire.OrderFair)},
		ArgsOf: func(id string) []string { return []string{"--default-audit-dir", filepath.Join(dir, id, "audit")} },
	}
	if o.verbose {
		options.Log = stderr
	}
	cluster, err := local.New(options)
	if err != nil && o.basePort != 0 && !portsExplicit {
		render.Linef(stderr, "dev: %v; using free ports", err)
		options.BasePort = 0
		cluster, err = local.New(options)
	}
	return cluster, err
}

// devPublish publishes this host's hardware, if it can be read. It prints the host's tree or, with brief, only its name.
func devPublish(ctx context.Context, c *client.Client, brief bool, out, stderr io.Writer) error {
	machine, err := hardware.Read(hardware.Root("/"))
	if err != nil {
		render.Linef(stderr, "dev: this machine is not a provider, because its hardware cannot be read (%v); for providers, add --example gpu-farm", err)
		return nil
	}
	report, err := agent.Publish(ctx, c, machine, hardware.Options{})
	if err != nil {
		return err
	}
	if brief {
		render.Linef(stderr, "dev: this machine is the provider %s", report.Host)
		return nil
	}
	for _, note := range machine.Notes {
		render.Linef(stderr, "host: %s", note)
	}
	tree, err := c.Tree(ctx, report.Host)
	if err != nil {
		return err
	}
	return treeview.Tree(out, tree.Providers, treeview.Options{Traits: false})
}

// devGuide prints where the nodes are and what to try.
func devGuide(ctx context.Context, c *client.Client, cluster *local.Cluster, o devOptions, out io.Writer) error {
	status, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	var b strings.Builder
	leader := cluster.Nodes[0]
	fmt.Fprintf(&b, "\nWeb page:  http://%s%s\n", leader.API, ui.Path)
	fmt.Fprintf(&b, "\n%-4s %-24s %-8s %s\n", "node", "api", "pid", "role")
	for _, n := range cluster.Nodes {
		role := "follower"
		if status.LeaderID == n.ID {
			role, leader = "leader", n
		}
		fmt.Fprintf(&b, "%-4s %-24s %-8d %s\n", n.ID, "http://"+n.API, n.PID(), role)
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	setUp, name := shellInvocation(binary, exec.LookPath)
	commands := Examples[o.example]
	if commands == nil {
		commands = []string{"treenode claim new " + devHost(ctx, c) + ":VCPU=1,MEMORY_MB=512"}
	}
	var kill []string
	if !o.injectsFaults() { // the faults change the leader and its PID
		kill = []string{fmt.Sprintf("%-41s # the leader; it comes back after %v", "kill -9 "+strconv.Itoa(leader.PID()), devRestartDelay)}
	}
	commands = slices.Concat([]string{"treenode tree"}, commands, kill, []string{
		"treenode cluster status",
		"treenode audit show                       # who changed what",
		"treenode watch                            # changes, as they happen",
	})
	b.WriteString("\nTry, in another terminal:\n\n")
	for _, line := range append(setUp, "export TREENODE_ENDPOINTS="+strings.Join(cluster.Endpoints(), ",")) {
		b.WriteString("  " + line + "\n")
	}
	for _, line := range commands {
		if rest, ok := strings.CutPrefix(line, "treenode "); ok {
			line = name + " " + rest
		}
		b.WriteString("  " + line + "\n")
	}
	b.WriteString("\nCtrl-C stops everything.\n")
	_, err = io.WriteString(out, b.String())
	return err
}

// shellInvocation returns the setup commands and the name with which a shell can run binary. Setup
// is needed if binary is not in PATH, as after "go run".
func shellInvocation(binary string, lookPath func(string) (string, error)) (setUp []string, name string) {
	name = filepath.Base(binary)
	if found, err := lookPath(name); err == nil {
		one, oneErr := os.Stat(found)
		other, otherErr := os.Stat(binary)
		if oneErr == nil && otherErr == nil && os.SameFile(one, other) {
			return nil, name
		}
	}
	return []string{"export PATH=" + phrase.ShellQuote(filepath.Dir(binary)) + ":$PATH"}, name
}

// devHost returns the name of a provider with VCPU, for the guide's example claim.
func devHost(ctx context.Context, c *client.Client) string {
	for p, err := range c.Providers(ctx, client.ProviderFilter{ResourceClass: "VCPU"}) {
		if err == nil {
			return p.Name
		}
		break
	}
	return "PROVIDER"
}
