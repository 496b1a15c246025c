package setupcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/wire"
)

type inviteOptions struct{ node, replace, caDir string }

// NewInvite returns the "invite" command.
func NewInvite() *cobra.Command {
	var o inviteOptions
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Write all that one machine needs to join",
		Long: "Write a machine's invitation to standard output, for \"treenode join\" there. It holds that machine's keys and\n" +
			"token, so treat it like a password. It holds no CA key.\n\n" +
			"A machine named in \"treenode init\" becomes a node and runs an agent. Any other runs only an agent, unless you\n" +
			"give --node; the cluster must be running for both. A new node must join within a day.\n\n" +
			"Invite a machine again to renew its certificates, which last a year, and its list of nodes. That also works\n" +
			"while the cluster is down.",
		Example: "  treenode invite gpu-1 | ssh gpu-1 sudo treenode join\n" +
			"  treenode invite gpu-4 > gpu-4.invitation                 # if sudo asks for a password\n" +
			"  treenode invite gpu-5 --node 10.0.0.5 --replace gpu-2    # a node in place of a lost one",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	cmd.Flags().StringVar(&o.node, "node", "", "make the machine a node at this ADDRESS or ADDRESS:PORT, or change a node's address")
	cmd.Flags().StringVar(&o.replace, "replace", "", "with --node: the lost node whose place it takes")
	addCADirFlag(cmd, &o.caDir)
	return remote.AddFlags(cmd)
}

func (o *inviteOptions) run(cmd *cobra.Command, name string) (err error) {
	out, stderr := cmd.OutOrStdout(), cmd.ErrOrStderr()
	if err := setup.CheckName(name); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	if render.IsTerminal(out) {
		return cmdutil.Usagef("an invitation holds secrets, and is not written to a terminal. Use one of:\n"+
			"  treenode invite %[1]s | ssh %[1]s sudo treenode join\n  treenode invite %[1]s > %[1]s.invitation", name)
	}
	req := setup.InviteRequest{Name: name, Replace: o.replace, Warn: func(message string) { render.Linef(stderr, "warning: %s", message) }}
	if o.node != "" {
		n, err := setup.ParseNode(name, strings.TrimPrefix(o.node, name+"="))
		if err != nil {
			return cmdutil.Usagef("node: %w", err)
		}
		req.Node = &n
	}
	if o.caDir == "" {
		if o.caDir, err = setup.DefaultDir(); err != nil {
			return err
		}
	}
	c, err := setup.OpenCluster(o.caDir)
	if errors.Is(err, setup.ErrNoCluster) {
		return cmdutil.Usagef("%w: run \"treenode init\" first, or name the directory of the CA keys with --ca-dir", err)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	before := c.Nodes
	req.Connect = func() (*client.Client, error) { return o.connect(cmd, before) }
	stop := render.Progress(stderr, "asking the cluster")
	inv, err := c.Invite(cmd.Context(), req)
	stop()
	if err != nil {
		return o.explain(err, name, before)
	}
	if err := c.Save(); err != nil {
		return err
	}
	if f, ok := out.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && f.Chmod(0o600) != nil {
			req.Warn("other users may be able to read the invitation's file")
		}
	}
	if _, err := out.Write(inv.Encode()); err != nil {
		return err
	}
	if inv.Node == nil {
		render.Linef(stderr, "Invited %s to run an agent.", name)
	} else {
		render.Linef(stderr, "Invited %s as a node at %s. Its certificates expire on %s.", name, inv.Self().API(), inv.Expires().Format(time.DateOnly))
	}
	if o.replace != "" {
		render.Linef(stderr, "New invitations revoke the peer certificates of %s. To revoke its agent's token too:\n  treenode user remove %s", o.replace, usertoken.AgentName(o.replace))
	}
	if slices.Equal(before, c.Nodes) {
		return nil
	}
	return updateEndpoints(cmd, c)
}

// connect returns a client for the cluster of the CA directory. The stored login supplies
// the token only if it has the same CA.
func (o *inviteOptions) connect(cmd *cobra.Command, nodes []setup.Node) (*client.Client, error) {
	f := cmd.Flags()
	if err := f.Set("cacert", filepath.Join(o.caDir, setup.APICAFile)); err != nil {
		return nil, err
	}
	if !f.Changed("endpoint") {
		if err := f.Set("endpoint", strings.Join(setup.Endpoints(nodes), ",")); err != nil {
			return nil, err
		}
	}
	s, err := remote.Connect(cmd)
	if err != nil {
		return nil, err
	}
	return s.Client, nil
}

// explain adds advice to an error of Invite.
func (o *inviteOptions) explain(err error, name string, nodes []setup.Node) error {
	var failed *client.Error
	err = setup.Brief(err)
	switch {
	case !errors.As(err, &failed):
		return cmdutil.Usagef("%w", err)
	case failed.Code == wire.CodeUnauthenticated, failed.Code == wire.CodeForbidden:
		return fmt.Errorf("inviting %s needs an administrator's login: %w\nTo log in as the first administrator: treenode login < %s%s",
			name, err, render.ShellQuote(filepath.Join(o.caDir, setup.AdminLoginFile)), remote.OverriddenLoginHint())
	case failed.IsRejected():
		return err
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return fmt.Errorf("%s can be invited only while the cluster runs: %w\nIn a new cluster, let %s join first", name, err, strings.Join(names, ", "))
}

// updateEndpoints stores the new node list in the user's own login, and prints how other users can
// update theirs.
func updateEndpoints(cmd *cobra.Command, c *setup.Cluster) error {
	endpoints := setup.Endpoints(c.Nodes)
	render.Linef(cmd.ErrOrStderr(), "The list of nodes has changed. Once they have joined, invite the other machines again, and tell users to run:\n"+
		"  treenode login --set-endpoints %s", strings.Join(endpoints, ","))
	if stored, err := login.Load(); err == nil && stored.CA == c.CA() {
		stored.Endpoints = endpoints
		return stored.Save()
	}
	return nil
}
