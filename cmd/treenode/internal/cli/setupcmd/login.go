package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/founding"
	"github.com/treenode/treenode/transport/wire"
)

type loginOptions struct {
	status, forget          bool
	everywhere, yes, accept bool
	endpoints               []string
	timeout                 time.Duration
}

// NewLogin returns the "login" command.
func NewLogin() *cobra.Command {
	var o loginOptions
	cmd := &cobra.Command{
		Use:   "login",
		Short: "Log in with the line that an administrator gave you",
		Long: "Read the line of \"treenode user add\" from a prompt or standard input, try it, and store the cluster's\n" +
			"endpoints, its CA and your token in your configuration directory, where only you can read them. The line may\n" +
			"have been wrapped by a mail program.\n\n" +
			"With --everywhere, visit each machine through ssh, which may ask for your password, and prepare it for \"treenode\n" +
			"submit\" and \"treenode logs\" from this one: store your login there, and authorize a key if ssh needs one. What\n" +
			"works stays as it is, and so does another person's login. The exit code is 1 if a machine is not ready.\n\n" +
			"Logins to other clusters stay stored. \"treenode run\" uses the one for the machine's cluster. Other commands use\n" +
			"the latest, or the one that has the node of --endpoint.\n\n" +
			"Flags and variables, including OS_CLOUD and OS_AUTH_URL, take precedence.\n" +
			"The token is never sent to a server with another CA.",
		Example: "  treenode login\n  treenode login < ci.login\n  treenode login --everywhere\n  treenode login --status",
		// The usual error about arguments would repeat the secret.
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdutil.Usagef("login takes no argument, because other users could see the login line, and your shell's history would keep it.\n" +
					"Run \"treenode login\" and paste the line. If the argument was a real login line, ask for a new token")
			}
			return o.run(cmd)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.status, "status", false, "show who and where you are, and whether the cluster accepts the login")
	f.BoolVar(&o.forget, "forget", false, "log out: delete the latest login; repeat it to delete those to other clusters")
	f.BoolVar(&o.everywhere, "everywhere", false, "take your stored login to all machines, and make ssh to them work without a prompt; with --forget, undo that")
	f.BoolVar(&o.yes, "yes", false, "with --everywhere: do not ask before making an ssh key without a passphrase")
	f.BoolVar(&o.accept, dispatch.AcceptFlag, false, "for --everywhere on another machine")
	f.Lookup(dispatch.AcceptFlag).Hidden = true
	cmdutil.IgnoreEnvironment(cmd, "everywhere", "yes", dispatch.AcceptFlag)
	f.StringSliceVar(&o.endpoints, "set-endpoints", nil, "change the stored login's nodes to these, comma-separated")
	f.DurationVar(&o.timeout, "timeout", 10*time.Second, "how long to try to reach the cluster")
	f.StringP("output", "o", session.Formats[0], strings.Join(session.Formats, ", "))
	cmdutil.CompleteFlag(cmd, "output", session.Formats...)
	return cmd
}

func (o *loginOptions) run(cmd *cobra.Command) error {
	format, err := cmdutil.OneOf(cmd, "output", session.Formats)
	switch {
	case err != nil:
		return err
	case o.timeout <= 0:
		return cmdutil.Usagef("--timeout: %v must be greater than 0", o.timeout)
	case o.status && o.forget, len(o.endpoints) > 0 && (o.status || o.forget):
		return cmdutil.Usagef("give only one of --status, --forget and --set-endpoints")
	case o.everywhere && (o.status || len(o.endpoints) > 0):
		return cmdutil.Usagef("--everywhere cannot be combined with --status or --set-endpoints")
	case o.accept:
		return o.serve(cmd)
	case o.everywhere:
		return o.runEverywhere(cmd, format)
	case o.forget:
		return forget(cmd.OutOrStdout())
	}
	var l, previous login.Login
	all, _ := login.LoadAll() // logging in replaces an unreadable file
	switch {
	case len(o.endpoints) > 0:
		l, previous, err = o.withEndpoints(all, func(ca string, endpoints []string) bool { return setup.IsReachable(cmd.Context(), ca, endpoints) })
	case o.status:
		l, err = login.Load()
	default:
		l, err = readLogin(cmd)
	}
	if err != nil {
		return err
	}
	who, err := o.verify(cmd, l)
	if err != nil {
		if o.status {
			return fmt.Errorf("you are logged in as %v, but %w", l, err)
		}
		return fmt.Errorf("%w\nNothing was stored", err)
	}
	switch {
	case len(o.endpoints) > 0:
		err = errors.Join(l.Replace(previous), remote.ForgetMembers(l))
	case !o.status:
		err = saveLogin(l, all)
	}
	if err != nil {
		return err
	}
	if o.status {
		setup.NoticeFounded(l.CA)
	} else if err := setup.MarkFounded(l.CA); err != nil {
		render.Linef(cmd.ErrOrStderr(), "warning: cannot record that the cluster has run: %v", err)
	}
	for _, other := range all {
		switch {
		case other.Token == l.Token:
		case !sameCluster(other, l):
			render.Linef(cmd.ErrOrStderr(), "You are also logged in as %v, for \"treenode run\" on that cluster's machines.", other)
		case !o.status:
			render.Linef(cmd.ErrOrStderr(), "This replaces your login as %v. Logging in does not revoke the earlier token.", other)
		}
	}
	return showLogin(cmd, format, l, who)
}

// sameCluster is like login.Login.SameCluster, but also recognizes a cluster whose nodes have all been replaced.
func sameCluster(stored, l login.Login) bool {
	stored.Endpoints = remote.KnownEndpoints(stored)
	return stored.SameCluster(l) || (stored.CA == l.CA && founding.HasInitAuthority(l.CA))
}

// saveLogin makes l the latest login, in place of those in stored that are for the same cluster. Jobs would otherwise
// prefer an old one that shares an endpoint with their machine's agent.
func saveLogin(l login.Login, stored []login.Login) error {
	for _, old := range stored {
		if !sameCluster(old, l) {
			continue
		}
		if err := l.Replace(old); err != nil {
			return err
		}
	}
	return errors.Join(l.Save(), remote.ForgetMembers(l))
}

// withEndpoints returns a stored login with the new endpoints, and as it was. Of several logins, it prefers
// those whose CA answers there. It then chooses one that has one of the endpoints, and otherwise the latest.
func (o *loginOptions) withEndpoints(all []login.Login, answers func(ca string, endpoints []string) bool) (next, old login.Login, err error) {
	var endpoints []string
	for _, e := range o.endpoints {
		if n, err := setup.ParseNode("node", e); err == nil && !strings.HasSuffix(e, ":"+strconv.Itoa(n.Port)) {
			e = n.API() // with the default port, as in "init --node"
		}
		endpoints = append(endpoints, e)
	}
	i := -1
	if len(all) > 1 {
		if proven := slices.DeleteFunc(slices.Clone(all), func(l login.Login) bool { return !answers(l.CA, endpoints) }); len(proven) > 0 {
			all, i = proven, 0
		}
	}
	i = max(i, slices.IndexFunc(all, func(l login.Login) bool { return l.SameCluster(login.Login{CA: l.CA, Endpoints: endpoints}) }))
	if i >= 0 {
		old = all[i]
	} else if old, err = login.Load(); err != nil {
		return next, old, err
	}
	for _, e := range endpoints {
		if strings.HasPrefix(e, "http://") || old.CA == "" {
			return next, old, cmdutil.Usagef("--set-endpoints: cannot verify that %s is the same cluster, because it uses http or your login has no CA: ask for a new login line", e)
		}
	}
	next = old
	next.Endpoints = endpoints
	return next, old, nil
}

// verify asks the cluster who the login's token belongs to.
func (o *loginOptions) verify(cmd *cobra.Command, l login.Login) (client.Identity, error) {
	warning := remote.OtherClusterWarning{Out: cmd.ErrOrStderr(), ForLogin: true}
	options := []client.Option{
		client.WithUserAgent("treenode/" + cmdutil.Version),
		client.WithOtherClusterReport(warning.Report), client.WithClusterSwitchReport(warning.ReportSwitch),
	}
	if o.status { // l is stored, and may need the addresses that it has learned
		options = append(options, remote.MemberOptions(l)...)
	}
	c, err := l.NewClient(options...)
	if err != nil {
		return client.Identity{}, cmdutil.Usagef("%w", setup.Brief(err))
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), o.timeout)
	defer cancel()
	defer render.Progress(cmd.ErrOrStderr(), "asking the cluster")()
	who, err := c.WhoAmI(ctx)
	switch {
	case client.CodeOf(err) == wire.CodeUnauthenticated:
		err = &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: errors.New("the cluster rejects the token: it was replaced, or its user was removed. Ask an administrator for a new login line")}
	case err != nil:
		err = fmt.Errorf("the cluster can't be used from this machine: %w", setup.Brief(err))
	}
	return who, err
}

func showLogin(cmd *cobra.Command, format string, l login.Login, who client.Identity) error {
	path, err := login.Path()
	if err != nil {
		return err
	}
	if overrides := remote.LoginOverrides(); len(overrides) > 0 {
		render.Linef(cmd.ErrOrStderr(), "Note: in this shell, the login is overridden by %s.", strings.Join(overrides, ", "))
	}
	status := struct {
		client.Identity
		Endpoints []string `json:"endpoints"`
		File      string   `json:"file"`
	}{who, l.Endpoints, path}
	if format == "wide" {
		format = session.Formats[0]
	}
	s := session.Offline(cmd, format)
	return s.Show(status, func(out io.Writer) error {
		return render.Pairs(out, [][]string{
			{"logged in as", treeview.Printable(who.User)},
			{"project", treeview.Printable(cmp.Or(who.Project, "-"))},
			{"roles", treeview.Printable(strings.Join(who.Roles, ", "))},
			{"cluster", strings.Join(l.Endpoints, ",")},
			{"stored in", path},
		})
	})
}

// forget deletes the latest login, and makes the one before it the latest. If there is none, it deletes those to
// other clusters.
func forget(out io.Writer) error {
	err := login.Forget()
	others, unreadable := login.LoadAll()
	if errors.Is(err, login.ErrNotLoggedIn) && (len(others) > 0 || unreadable != nil) {
		others, err = nil, login.ForgetOthers()
	}
	if err == nil && len(others) > 0 {
		err = others[0].Save()
	}
	switch {
	case errors.Is(err, login.ErrNotLoggedIn):
		render.Linef(out, "You were not logged in.")
	case err != nil:
		return err
	default:
		render.Linef(out, "Logged out. The token stays valid until an administrator replaces or removes it.")
	}
	for _, l := range others {
		render.Linef(out, "You are still logged in as %v. To log out there too: treenode login --forget", l)
	}
	return nil
}
