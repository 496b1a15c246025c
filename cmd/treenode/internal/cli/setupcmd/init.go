package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/confusable"
	"github.com/treenode/treenode/internal/phrase"
)

type initOptions struct {
	nodes                 []string
	address, admin, caDir string
	machine               machineOptions
}

// NewInit returns the "init" command.
func NewInit() *cobra.Command {
	var o initOptions
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a cluster's CAs and its administrator",
		Long: "Create a cluster's CAs and its first administrator in your configuration directory, and log you in. Name\n" +
			"one, three or five nodes, then give each machine its invitation: see \"treenode invite\". A node uses port 8778\n" +
			"for the API, or the port of its address, and the next port for the other nodes. TLS, authentication and the\n" +
			"audit are on.\n\n" +
			"Without --node, this machine becomes the only node and joins at once, which needs root.\n\n" +
			"To correct a name or an address, or to renew first tokens that have expired, repeat the command with all\n" +
			"nodes. Once they have started the cluster, init changes nothing and describes it.",
		Example: "  treenode init --node gpu-1=10.0.0.1 --node gpu-2=10.0.0.2 --node gpu-3=10.0.0.3\n" +
			"  sudo treenode init    # a single server",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.nodes, "node", nil, "a node as NAME=ADDRESS or NAME=ADDRESS:PORT; repeat it for each")
	f.StringVar(&o.address, "address", "", "without --node: the address at which others reach this machine (default: that of its default route)")
	f.StringVar(&o.admin, "admin", "", "name of the first administrator (default: your login name)")
	addCADirFlag(cmd, &o.caDir)
	o.machine.addFlags(cmd)
	return cmd
}

func addCADirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "ca-dir", "", "directory of the cluster's CA keys (default: treenode/cluster in your configuration directory)")
}

func (o *initOptions) run(cmd *cobra.Command) error {
	nodes, err := o.parseNodes(cmd)
	if err != nil {
		return err
	}
	if o.admin != "" && setup.CheckName(o.admin) != nil {
		return cmdutil.Usagef("--admin: %q must be 1 to 64 letters, digits, dots, dashes and underscores", o.admin)
	}
	invoker, err := setup.FindInvoker(cmd.Context())
	if err != nil {
		return err
	}
	if o.caDir == "" {
		o.caDir, err = setup.DefaultDir()
		if err != nil {
			return err
		}
	}
	var exists bool
	err = invoker.Do(func() (err error) {
		exists, err = o.handleExisting(cmd, nodes)
		return err
	})
	if exists || err != nil {
		return err
	}
	admin := cmp.Or(o.admin, invoker.Name)
	if o.admin == "" && (admin == "root" || setup.CheckName(admin) != nil) {
		admin = "admin"
	}
	if len(nodes) == 0 {
		return o.initSingle(cmd, invoker, admin)
	}
	c, err := setup.NewCluster(admin, nodes)
	if err != nil {
		return cmdutil.Usagef("--node: %w", err)
	}
	if err := invoker.Do(func() error { return o.create(c) }); err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	render.Linef(out, "Created the cluster's CAs in %s. Back up this directory: \"treenode invite\" needs it.", o.caDir)
	render.Linef(out, "You are logged in as the administrator %s.", admin)
	if len(nodes)%2 == 0 {
		render.Linef(out, "Note: %d nodes tolerate no more failures than %d nodes do.", len(nodes), len(nodes)-1)
	}
	render.Linef(out, "\nNext, run these commands to let each node join. Other machines join in the same way afterwards:")
	for _, n := range nodes {
		render.Linef(out, "  treenode invite %s%s | ssh %[1]s sudo treenode join", n.Name, o.inviteFlags(cmd))
	}
	return nil
}

// inviteFlags returns the flags that the advised invite commands need, after a space.
func (o *initOptions) inviteFlags(cmd *cobra.Command) string {
	if cmd.Flags().Changed("ca-dir") {
		return " --ca-dir " + phrase.ShellQuote(o.caDir)
	}
	return ""
}

func (o *initOptions) parseNodes(cmd *cobra.Command) (nodes []setup.Node, err error) {
	for _, flag := range []string{"address", "dir", "foreground"} {
		if len(o.nodes) > 0 && cmd.Flags().Changed(flag) {
			return nil, cmdutil.Usagef("%s: this flag is for a single server, and cannot be combined with --node", flag)
		}
	}
	var names []string
	for _, text := range o.nodes {
		name, address, ok := strings.Cut(text, "=")
		if !ok {
			return nil, cmdutil.Usagef("--node: %q is not NAME=ADDRESS, as in gpu-1=10.0.0.1", text)
		}
		n, err := setup.ParseNode(name, address)
		if err != nil {
			return nil, cmdutil.Usagef("node %s: %w", text, err)
		}
		if other, found := confusable.FindSimilar(name, names); found {
			render.Linef(cmd.ErrOrStderr(), "warning: %s", confusable.Describe("node", name, other))
		}
		nodes, names = append(nodes, n), append(names, name)
	}
	return nodes, nil
}

// create stores a new cluster and its administrator's login, or neither.
func (o *initOptions) create(c *setup.Cluster) error {
	if err := c.Create(o.caDir); err != nil {
		return err
	}
	if err := c.AdminLogin().Save(); err != nil {
		return errors.Join(err, c.Remove())
	}
	return nil
}

// initSingle makes this machine a cluster of one node.
func (o *initOptions) initSingle(cmd *cobra.Command, invoker setup.Invoker, admin string) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	if err := o.machine.check(ctx); err != nil {
		return fmt.Errorf("%w\nWithout --node, init installs a node on this machine. For other machines, use --node NAME=ADDRESS", err)
	}
	self, err := setup.LocalNode(o.address)
	if err != nil {
		return cmdutil.Usagef("%w. Use --address, or --node NAME=ADDRESS and \"treenode invite\"", err)
	}
	c, err := setup.NewCluster(admin, []setup.Node{self})
	if err != nil {
		return err
	}
	inv, err := c.Invite(ctx, setup.InviteRequest{Name: self.Name})
	if err != nil {
		return err
	}
	in, err := o.machine.prepare(cmd, inv)
	if err != nil {
		return err
	}
	restoreLogin := login.Forget
	err = invoker.Do(func() error {
		if previous, err := login.Load(); err == nil {
			restoreLogin = func() error { return errors.Join(login.Forget(), previous.Save()) }
		}
		return o.create(c)
	})
	if err != nil {
		return err
	}
	if err := install(ctx, in); err != nil {
		return errors.Join(err, invoker.Do(func() error { return errors.Join(c.Remove(), restoreLogin()) }))
	}
	if !in.FilesOnly { // the only node founds the cluster as it starts
		if err := invoker.Do(c.MarkFounded); err != nil {
			return fmt.Errorf("the node is installed, but %s does not record that: %w", o.caDir, err)
		}
	}
	render.Linef(out, "You are logged in as the administrator %s. Add people with \"treenode user add NAME --project PROJECT\".", admin)
	render.Linef(out, "The cluster's CA keys are in %s. Anyone who can read them controls the cluster, and they are lost with this disk,\n"+
		"so move that directory to your own computer, and back it up. It is needed only there, for \"treenode invite NAME --ca-dir DIR\".", o.caDir)
	return o.machine.finish(cmd, in)
}

// readUntilDone returns the result of read, or the error of ctx if that ends first. The
// program handles SIGINT, so a signal does not interrupt a read of standard input.
func readUntilDone[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var zero T
		return zero, context.Cause(ctx)
	}
}
