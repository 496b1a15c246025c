package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

type inviteOptions struct {
	node, replace, caDir string
	restore, keyFile     string
	revoke, newCA        bool
	flags                string // for the invite commands that are advised
}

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
			"while the cluster is down. A file to which you redirect the invitation gets mode 0600.\n\n" +
			"If the cluster responds, invite learns its members first, so any copy of the CA directory will do. It looks\n" +
			"for the cluster at the recorded nodes, at those of your login, and at --endpoint.\n\n" +
			"If all nodes are lost, invite one with --restore. It starts the cluster from the archive, and invite prints the\n" +
			"commands for the other machines.",
		Example: "  treenode invite gpu-1 | ssh gpu-1 sudo treenode join\n" +
			"  treenode invite gpu-4 > gpu-4.invitation                 # if sudo asks for a password\n" +
			"  treenode invite gpu-5 --node 10.0.0.5 --replace gpu-2    # a node in place of a lost one\n" +
			"  treenode invite gpu-1 --restore monday.archive | ssh gpu-1 sudo treenode join\n" +
			"  treenode invite gpu-2 --revoke                           # it was stolen",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	cmd.Flags().StringVar(&o.node, "node", "", "make the machine a node at this ADDRESS or ADDRESS:PORT, or change a node's address")
	cmd.Flags().StringVar(&o.replace, "replace", "", "with --node: the lost node whose place it takes")
	cmd.Flags().BoolVar(&o.revoke, "revoke", false, "write no invitation: remove the machine from the cluster, and revoke its certificates and tokens")
	cmd.Flags().StringVar(&o.restore, "restore", "", "after the loss of all nodes: the archive from which this node starts the cluster again")
	cmd.Flags().BoolVar(&o.newCA, "new-ca", false, "with --restore: the archive's CA directory is lost, and this new one takes its place")
	cmd.Flags().StringVar(&o.keyFile, "encryption-key-file", "", "file (mode 0600) with the keys that encrypt the node's data and open the archive; join installs it")
	cmdutil.IgnoreEnvironment(cmd, "restore", "new-ca", "encryption-key-file")
	cmd.MarkFlagsMutuallyExclusive("revoke", "node")
	cmd.MarkFlagsMutuallyExclusive("revoke", "replace", "restore")
	cmd.MarkFlagsMutuallyExclusive("revoke", "encryption-key-file")
	addCADirFlag(cmd, &o.caDir)
	return session.AddFlags(cmd)
}

func (o *inviteOptions) run(cmd *cobra.Command, name string) (err error) {
	stderr := cmd.ErrOrStderr()
	if err := setup.CheckName(name); err != nil {
		return cmdutil.Usagef("%w", err)
	}
	if o.newCA && o.restore == "" {
		return cmdutil.Usagef("--new-ca requires --restore")
	}
	if o.caDir != "" {
		o.flags = " --ca-dir " + phrase.ShellQuote(o.caDir)
	} else {
		o.caDir, err = setup.DefaultDir()
		if err != nil {
			return err
		}
	}
	req := setup.InviteRequest{Name: name, Replace: o.replace, NewCA: o.newCA, Flags: o.flags, Warn: func(message string) { render.Linef(stderr, "warning: %s", message) }}
	typed := name
	if o.node != "" {
		n, err := setup.ParseNode(name, strings.TrimPrefix(o.node, name+"="))
		if err != nil {
			return cmdutil.Usagef("--node: %w", err)
		}
		req.Node, typed = &n, typed+" --node "+phrase.ShellQuote(o.node)
	}
	if o.replace != "" {
		typed += " --replace " + phrase.ShellQuote(o.replace)
	}
	if o.restore != "" {
		typed += " --restore " + phrase.ShellQuote(o.restore)
	}
	if o.newCA {
		typed += " --new-ca"
	}
	typed += o.keyFlag()
	if render.IsTerminal(cmd.OutOrStdout()) && !o.revoke {
		return cmdutil.Usagef("an invitation holds secrets, and is not written to a terminal. Use one of:\n"+
			"  treenode invite %[2]s | ssh %[1]s sudo treenode join\n  treenode invite %[2]s > %[1]s.invitation", name, typed+o.flags)
	}
	if err := o.readFiles(&req); err != nil {
		return err
	}
	c, err := setup.OpenCluster(o.caDir)
	if errors.Is(err, setup.ErrNoCluster) && o.restore != "" {
		return cmdutil.Usagef("%w: name a copy of the lab's CA directory with --ca-dir. Without one, see \"If the CA directory is lost\" in docs/operating/backup.md", err)
	}
	if errors.Is(err, setup.ErrNoCluster) {
		return cmdutil.Usagef("%w: run \"treenode init\" first, or name the directory of the CA keys with --ca-dir", err)
	}
	if err != nil {
		return err
	}
	defer c.Close()
	own, _ := ownLogin(c)
	req.Login = own
	req.Endpoints = remote.KnownEndpoints(own)
	if cmd.Flags().Changed("endpoint") {
		req.Endpoints, err = remote.Endpoints(cmd)
		if err != nil {
			return err
		}
	}
	req.Connect = func(endpoints []string) (*client.Client, error) { return o.connect(cmd, endpoints) }
	if o.revoke {
		return o.runRevoke(cmd, c, req)
	}
	return o.invite(cmd, c, req)
}

// invite writes the invitation, and says what it will do and what is left to do.
func (o *inviteOptions) invite(cmd *cobra.Command, c *setup.Cluster, req setup.InviteRequest) error {
	out, stderr, name, before := cmd.OutOrStdout(), cmd.ErrOrStderr(), req.Name, c.Nodes
	stop := render.Progress(stderr, "asking the cluster")
	inv, err := c.Invite(cmd.Context(), req)
	stop()
	if c.HasResponded() {
		setup.NoticeFounded(c.CA())
	}
	if client.IsUnknown(err) {
		return errors.Join(fmt.Errorf("%w\nNo invitation was written. Run the command again: it keeps the agent's token if the cluster has stored it",
			setup.Brief(err)), c.Save())
	}
	if err != nil {
		return o.explain(err, name, before, c.HasResponded())
	}
	if err := c.Save(); err != nil {
		return err
	}
	render.MakePrivate(out, stderr)
	if err := inv.Write(out); err != nil {
		return err
	}
	if inv.Node == nil {
		render.Linef(stderr, "Invited %s to run an agent.", name)
	} else {
		render.Linef(stderr, "Invited %s as a node at %s. Its certificates expire on %s.", name, inv.Self().API(), inv.Expires().Format(time.DateOnly))
	}
	if inv.Restores {
		o.adviseRestore(stderr, c, inv, req.Archive)
		return nil // the logins stay those of the old cluster until the restored one runs
	}
	const elsewhere = "If the cluster runs on other nodes, name one with --endpoint, and invite again."
	switch nodes := strings.Join(setup.Endpoints(inv.Nodes), ","); {
	case c.HasResponded():
	case inv.Founds():
		render.Linef(stderr, "No cluster answers at %s. This invitation will create a new cluster, unless those nodes already have data.\n%s", nodes, elsewhere)
	default:
		render.Linef(stderr, "No cluster answers at %s. This invitation only renews the setup of %s, from the records in the CA directory; it does not create a cluster.\n%s "+
			"If all nodes are lost, add --restore ARCHIVE.", nodes, name, elsewhere)
	}
	if c.FoundingExpired() {
		render.Linef(stderr, "If the cluster has never run, its first tokens have expired. Renew them, and invite again:\n  treenode init%s%s", nodeFlags(c.Nodes), o.flags)
	}
	if advice := o.restoredLoginAdvice(); advice != "" && c.HasResponded() && inv.Unconfirmed {
		render.Linef(stderr, "The cluster has not confirmed this invitation, so log in and invite %s again. %s", name, advice)
	}
	if inv.AgentToken == "" {
		render.Linef(stderr, "No agent token was issued, because no leader could be reached. This invitation only renews the certificates of %s, which must have joined as a node before.", name)
	}
	if o.replace != "" {
		render.Linef(stderr, "Once %s has joined, new invitations revoke the peer certificates of %s. If the old machine was stolen, revoke its certificates and its agent's token now:\n"+
			"  treenode invite %[2]s --revoke%s", name, o.replace, o.flags)
	}
	dropped := slices.ContainsFunc(before, func(n setup.Node) bool { return !slices.Contains(c.Nodes, n) })
	added := inv.AgentToken != "" && req.Node != nil && !slices.Contains(before, *req.Node)
	if dropped || added {
		others := slices.DeleteFunc(c.JoinedMachines(cmd.Context(), req), func(other string) bool { return other == name || other == o.replace })
		// Agents and logins learn the new list from any node that stays.
		nodeStays := slices.ContainsFunc(inv.Nodes, func(n setup.Node) bool { return n.Name != name && n.Name != o.replace })
		switch {
		case inv.Founds():
			o.adviseInvitations(stderr, "The cluster forms only after the nodes that have already joined get the new list of nodes too:", others, inv.Nodes)
		case nodeStays && c.HasResponded():
			o.adviseNodes(stderr, inv, others)
		default:
			o.adviseInvitations(stderr, "Once "+name+" has joined, give the other machines the new list of nodes:", others, inv.Nodes)
		}
	}
	return updateLogins(cmd, c, before)
}

// adviseNodes prints how the nodes among machines get a changed list of nodes.
func (o *inviteOptions) adviseNodes(stderr io.Writer, inv *setup.Invitation, machines []string) {
	render.Linef(stderr, "The list of nodes has changed. Agents, jobs and logins learn it from the cluster.")
	nodes := slices.DeleteFunc(otherNodes(inv), func(name string) bool { return !slices.Contains(machines, name) })
	if len(nodes) > 0 {
		render.Linef(stderr, "A node needs the list if its data is lost or restored. Once your last new node has joined, give it to the others:%s", inviteCommands(nodes, o.flags))
	}
}

// runRevoke locks a machine out, as far as the cluster can be reached.
func (o *inviteOptions) runRevoke(cmd *cobra.Command, c *setup.Cluster, req setup.InviteRequest) error {
	stderr, before := cmd.ErrOrStderr(), c.Nodes
	stop := render.Progress(stderr, "asking the cluster")
	wasNode, err := c.Revoke(cmd.Context(), req)
	stop()
	if errors.Is(err, setup.ErrUnknownMachine) {
		return cmdutil.Usagef("%w", err)
	}
	if saveErr := c.Save(); saveErr != nil {
		return errors.Join(err, saveErr)
	}
	var renew string
	if c.NeedsNewCertificate(req.Name) {
		renew = fmt.Sprintf("\nThe CA directory has no valid certificate for %s. If the node was not stolen and is to stay for now, renew it before you invite any other machine:\n"+
			"  treenode invite %[1]s%s | ssh %[1]s sudo treenode join", req.Name, o.flags)
	}
	if errors.Is(err, setup.ErrOnlyVoter) {
		return fmt.Errorf("%w\nIf it was stolen, create a new cluster. To replace it, first let other nodes join:\n"+
			"  treenode invite NAME --node ADDRESS%s | ssh NAME sudo treenode join%s", err, o.flags, renew)
	}
	if err != nil {
		return fmt.Errorf("%s still has access to the cluster: %w\nFix the problem, then run this again: treenode invite %[1]s --revoke%[3]s%s", req.Name, setup.Brief(err), o.flags, renew)
	}
	render.Linef(stderr, "Revoked %s: the cluster no longer accepts it as a node or as an agent. Its provider still exists. To remove the provider:\n"+
		"  treenode provider remove %[1]s --subtree", req.Name)
	if wasNode {
		o.adviseInvitations(stderr, "Now give the other machines the new list of nodes and revoked certificates:", c.JoinedMachines(cmd.Context(), req), c.Nodes)
	}
	render.Linef(stderr, "If %s was stolen, so were the logins in its home directories. For each person who logged in there, run: "+
		"treenode user add NAME --new-token", req.Name)
	return updateLogins(cmd, c, before)
}

// connect returns a client for the cluster of the CA directory. A stored login supplies
// the token only if it has the same CA.
func (o *inviteOptions) connect(cmd *cobra.Command, endpoints []string) (*client.Client, error) {
	f := cmd.Flags()
	if err := f.Set("cacert", filepath.Join(o.caDir, setup.APICAFile)); err != nil {
		return nil, err
	}
	flag := f.Lookup("endpoint")
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		if err := list.Replace(endpoints); err != nil {
			return nil, err
		}
		flag.Changed = true
	}
	s, err := session.Connect(cmd)
	if err != nil {
		return nil, err
	}
	return s.Client, nil
}

// explain adds advice to an error of Invite.
func (o *inviteOptions) explain(err error, name string, nodes []setup.Node, answered bool) error {
	var failed *client.Error
	err = setup.Brief(err)
	switch {
	case !errors.As(err, &failed):
		return cmdutil.Usagef("%w", err)
	case failed.Code == wire.CodeUnauthenticated, failed.Code == wire.CodeForbidden:
		path := filepath.Join(o.caDir, setup.AdminLoginFile)
		advice := "To log in as the first administrator: treenode login < " + phrase.ShellQuote(path)
		if _, statErr := os.Stat(path); statErr != nil { // a second administrator's copy has none
			advice = "Ask an administrator for a login line with the role admin."
		}
		if former, _ := filepath.Glob(filepath.Join(o.caDir, "former-*.login")); len(former) > 0 { // left by an earlier version
			advice += "\nIf that fails, try " + strings.Join(former, ", ")
		}
		advice = cmp.Or(o.restoredLoginAdvice(), advice)
		return fmt.Errorf("inviting %s needs an administrator's login: %w\n%s%s", name, err, advice, remote.OverriddenLoginHint())
	case failed.IsRejected():
		return err
	case answered:
		return fmt.Errorf("%s can be invited only while the cluster has a leader: %w\nTo renew only the certificates of an existing node: treenode invite %[1]s --node ADDRESS%[3]s", name, err, o.flags)
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return fmt.Errorf("%s can be invited only while the cluster runs: %w\nIn a new cluster, let %s join first; if that list is wrong, repeat \"treenode init\" with the right nodes. If their certificates have expired, invite them first", name, err, strings.Join(names, ", "))
}

// adviseInvitations prints how machines and users learn a changed list of nodes.
func (o *inviteOptions) adviseInvitations(stderr io.Writer, lead string, machines []string, nodes []setup.Node) {
	render.Linef(stderr, "The list of nodes has changed.")
	if len(machines) > 0 {
		render.Linef(stderr, "%s%s", lead, inviteCommands(machines, o.flags))
	}
	render.Linef(stderr, "Tell users to run:\n  treenode login --set-endpoints %s", phrase.ShellQuote(strings.Join(setup.Endpoints(nodes), ",")))
}

// inviteCommands returns the commands that invite machines again, each after a newline.
func inviteCommands(names []string, flags string) string {
	var b strings.Builder
	for _, name := range names {
		fmt.Fprintf(&b, "\n  treenode invite %s%s | ssh %[1]s sudo treenode join", name, flags)
	}
	return b.String()
}

// nodeFlags returns the flags of init for nodes, each after a space.
func nodeFlags(nodes []setup.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		b.WriteString(" --node " + phrase.ShellQuote(n.Name+"="+n.API()))
	}
	return b.String()
}

func otherNodes(inv *setup.Invitation) (names []string) {
	for _, n := range inv.Nodes {
		if n.Name != inv.Name {
			names = append(names, n.Name)
		}
	}
	return names
}

// ownLogin returns the user's login to the cluster.
func ownLogin(c *setup.Cluster) (login.Login, bool) {
	all, _ := login.LoadAll() // a command that needs an unreadable one reports it
	if i := slices.IndexFunc(all, func(l login.Login) bool { return l.CA == c.CA() }); i >= 0 {
		return all[i], true
	}
	return login.Login{}, false
}

// updateLogins stores the recorded nodes in the first administrator's login and, if they have changed,
// in the user's own.
func updateLogins(cmd *cobra.Command, c *setup.Cluster, before []setup.Node) error {
	changed := !slices.Equal(before, c.Nodes)
	if !changed && !c.HasResponded() {
		return nil
	}
	own, found := ownLogin(c)
	if err := c.UpdateAdminLogin(cmd.Context(), own); err != nil {
		render.Linef(cmd.ErrOrStderr(), "warning: %s can't be updated: %v", setup.AdminLoginFile, err)
	}
	if err := c.RemoveRestoreLogin(own); err != nil {
		render.Linef(cmd.ErrOrStderr(), "warning: %s can't be removed: %v", setup.RestoreLoginFile, err)
	}
	if !changed || !found {
		return nil
	}
	next := own
	next.Endpoints = c.UpdatedEndpoints(own.Endpoints)
	return next.Replace(own)
}
