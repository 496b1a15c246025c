package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/phrase"
)

// handleExisting corrects or describes the cluster that the CA directory belongs to, if any. Otherwise it
// returns an error if a login is stored and the directory was not named: the keys may only have been moved.
func (o *initOptions) handleExisting(cmd *cobra.Command, wanted []setup.Node) (exists bool, err error) {
	stored, loginErr := login.Load()
	c, err := setup.OpenCluster(o.caDir)
	wantsAnother := loginErr == nil && cmd.Flags().Changed("ca-dir")
	switch {
	case errors.Is(err, setup.ErrNoCluster) && (errors.Is(loginErr, login.ErrNotLoggedIn) || wantsAnother):
		return false, nil
	case errors.Is(err, setup.ErrNoCluster) && loginErr == nil:
		return false, cmdutil.Usagef("you are already logged in as %v, but that cluster's CA keys are not in %s. Nothing was changed.\n"+
			"To create another cluster, repeat the command with --ca-dir %s. Your current login will be kept.\n"+
			"If the keys are lost, see \"If the CA directory is lost\" in docs/operating/backup.md", stored, o.caDir, phrase.ShellQuote(o.caDir))
	case errors.Is(err, setup.ErrNoCluster):
		return false, loginErr
	case err != nil:
		return false, err
	}
	defer c.Close()
	stage, err := o.survey(cmd, c)
	if err != nil {
		return true, err
	}
	if c.HasResponded() {
		if err := c.MarkFounded(); err != nil {
			render.Linef(cmd.ErrOrStderr(), "warning: cannot record that the cluster has run: %v", err)
		}
	}
	if c.FoundingExpired() && len(wanted) > 0 {
		c.RenewFounding()
		return true, o.correct(cmd, c, wanted)
	}
	missing := slices.IndexFunc(wanted, func(n setup.Node) bool { return !slices.Contains(c.Nodes, n) })
	differs := missing >= 0 || len(wanted) != len(c.Nodes) || cmp.Or(o.admin, c.Admin) != c.Admin
	if stage == setup.StageUnfounded && len(wanted) > 0 && differs {
		return true, o.correct(cmd, c, wanted)
	}
	if err := o.describe(cmd.OutOrStdout(), c, loginErr == nil && stored.CA == c.CA()); err != nil {
		return true, err
	}
	if missing >= 0 {
		n := wanted[missing]
		return true, cmdutil.Usagef("the existing cluster has no node %s at %s. %s", n.Name, n.API(), o.howToAdd(cmd, c, stage, n))
	}
	if o.machine.foreground {
		return true, cmdutil.Usagef("init --foreground cannot restart an existing cluster. To start this machine again, run: treenode invite %s | treenode join --dir %s --foreground", c.Nodes[0].Name, phrase.ShellQuote(o.machine.dir))
	}
	return true, nil
}

// survey asks the cluster for its members with the user's login.
func (o *initOptions) survey(cmd *cobra.Command, c *setup.Cluster) (setup.Stage, error) {
	own, _ := ownLogin(c)
	defer render.Progress(cmd.ErrOrStderr(), "asking the cluster")()
	return c.Survey(cmd.Context(), setup.InviteRequest{
		Login:     own,
		Endpoints: own.Endpoints,
		Flags:     o.inviteFlags(cmd),
		Warn:      func(message string) { render.Linef(cmd.ErrOrStderr(), "warning: %s", message) },
		Connect: func(endpoints []string) (*client.Client, error) {
			return login.Login{Endpoints: endpoints, CA: c.CA(), Token: own.Token}.NewClient()
		},
	})
}

// correct gives a cluster that has not been founded the wanted nodes.
func (o *initOptions) correct(cmd *cobra.Command, c *setup.Cluster, wanted []setup.Node) error {
	dropped, err := c.Correct(cmp.Or(o.admin, c.Admin), wanted)
	if err != nil {
		return cmdutil.Usagef("%w", err)
	}
	next := c.AdminLogin()
	renewed := next.Token != ""
	if own, found := ownLogin(c); found {
		next.Token = cmp.Or(next.Token, own.Token)
		err = next.Replace(own)
	} else if renewed {
		err = next.Save()
	}
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if renewed {
		render.Linef(out, "The first tokens of the cluster in %s had expired, so it has new ones. You are logged in as its administrator %s. Back up that directory again.\n"+
			"The next invitations create an empty cluster. If this lab has run before, don't use them: see \"Restoring a lab\" in docs/operating/backup.md.", o.caDir, c.Admin)
	} else {
		render.Linef(out, "The cluster in %s has not started yet, so it was corrected. Its administrator is %s. Back up that directory again.", o.caDir, c.Admin)
	}
	for _, name := range dropped {
		render.Linef(out, "%s is no longer a node. If it has joined, run this there first: sudo treenode leave --delete-data\n%s", name, setup.ArchivesWarning)
	}
	// A waiting node must get the new founders before a new node completes the cluster.
	var waiting, others []string
	for _, n := range c.Nodes {
		if c.Machines[n.Name].Invited.IsZero() {
			others = append(others, n.Name)
		} else {
			waiting = append(waiting, n.Name)
		}
	}
	render.Linef(out, "\nNext, run these commands in this order, also for nodes that have already joined:%s", inviteCommands(slices.Concat(waiting, others), o.inviteFlags(cmd)))
	return nil
}

func (o *initOptions) describe(out io.Writer, c *setup.Cluster, loggedIn bool) error {
	render.Linef(out, "The cluster in %s exists already. Nothing was changed.\n", o.caDir)
	if err := render.Table(out, []string{"machine", "node at", "invited"}, machineRows(c)); err != nil {
		return err
	}
	if !loggedIn {
		render.Linef(out, "\nTo log in as %s: treenode login < %s", c.Admin, phrase.ShellQuote(filepath.Join(o.caDir, setup.AdminLoginFile)))
	}
	return nil
}

// howToAdd says how a cluster that init can no longer correct gets the node n.
func (o *initOptions) howToAdd(cmd *cobra.Command, c *setup.Cluster, stage setup.Stage, n setup.Node) string {
	invite := fmt.Sprintf("\n  treenode invite %s --node %s%s | ssh %[1]s sudo treenode join", n.Name, n.API(), o.inviteFlags(cmd))
	holder := slices.IndexFunc(c.Nodes, func(other setup.Node) bool { return other.API() == n.API() })
	switch {
	case holder < 0 && slices.ContainsFunc(c.Nodes, func(other setup.Node) bool { return other.Name == n.Name }):
		return "To change that node's address:" + invite
	case stage == setup.StageUnknown, holder >= 0 && len(c.Nodes) == 1:
		return fmt.Sprintf("If the cluster holds nothing that you need, start again: run \"sudo treenode leave --delete-data --force\" on each machine that has joined, "+
			"move %s away, and repeat this command with --ca-dir %s. Otherwise, see \"Add, renew and remove machines\" in docs/operating/install.md.\n%s", o.caDir, phrase.ShellQuote(o.caDir), setup.ArchivesWarning)
	case !c.HasResponded():
		return "No node responds. Start the cluster, and repeat this command to learn how to add the node"
	case holder >= 0:
		return fmt.Sprintf("That is the address of %s. To rename the machine, run \"sudo treenode leave --delete-data\" on it, then the commands that it prints, and then:%s\n%s", c.Nodes[holder].Name, invite, setup.ArchivesWarning)
	}
	return "To add that node:" + invite
}

func machineRows(c *setup.Cluster) (rows [][]string) {
	for name, m := range c.Machines {
		row := []string{name, "-", "not yet"}
		if i := slices.IndexFunc(c.Nodes, func(n setup.Node) bool { return n.Name == name }); i >= 0 {
			row[1] = c.Nodes[i].API()
		}
		switch {
		case !m.Invited.IsZero():
			row[2] = m.Invited.Format(time.DateOnly)
		case m.MemberOf != "":
			row[2] = "from another copy"
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, slices.Compare)
	return rows
}
