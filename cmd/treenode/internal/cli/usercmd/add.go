package usercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/usertoken"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// addOptions are the arguments of "user add".
type addOptions struct {
	client.NewUser
	newToken, ci bool
}

// issuedToken is the output of "user add".
type issuedToken struct {
	User      string `json:"user"`
	TokenName string `json:"token_name"`
	Token     string `json:"token"`
	LoginLine string `json:"login_line,omitempty"`
}

func newAdd() *cobra.Command {
	var o addOptions
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a user, or issue a token, and print the line for \"treenode login\"",
		Long: "Add a user, and print the line that they paste into \"treenode login\". The line contains their token: send it\n" +
			"as you would a password. It cannot be shown again.\n\n" +
			"For an existing user, --ci or --token-name adds another token. --new-token replaces the token of that name, and\n" +
			"is refused if there is none. Jobs that were started with a replaced token can finish.\n\n" +
			"If the outcome is unknown (exit code 5), the token is printed all the same. Run the command again to finish, even\n" +
			"if it has replaced your own token. A file to which you redirect the output gets mode 0600.",
		Example: "  treenode user add ann --project vision\n  treenode user add bob --roles admin\n" +
			"  treenode user add ann --new-token\n  treenode user add ann --ci\n" +
			"  treenode user add prometheus --roles reader --system --ci",
		Args: cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			o.Name = args[0]
			return add(ctx, s, o)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.Project, "project", "", "project of the user's claims (default: the project \"default\")")
	f.StringSliceVar(&o.Roles, "roles", nil, "roles: "+strings.Join(policy.Roles(), ", ")+" (default: user)")
	f.BoolVar(&o.System, "system", false, "give the roles for the whole deployment and no project, as monitoring needs")
	f.BoolVar(&o.newToken, "new-token", false, "replace the token of an existing user; the old one stops working")
	f.BoolVar(&o.ci, "ci", false, "issue the token named ci, and print only the token, for TREENODE_TOKEN or --token-file")
	f.StringVar(&o.TokenName, "token-name", "", "name of the token, so that a user can have several (default: default, or ci)")
	cmd.MarkFlagsMutuallyExclusive("project", "system")
	cmdutil.CompleteFlag(cmd, "roles", policy.Roles()...)
	return cmd
}

func add(ctx context.Context, s *session.Session, o addOptions) error {
	if o.ci {
		o.TokenName = cmp.Or(o.TokenName, "ci")
	} else if _, err := loginLine(s, o.Name, usertoken.New(), nil); err != nil {
		// Fail before creating a token that could not be printed.
		return err
	}
	o.TokenName = cmp.Or(o.TokenName, wire.DefaultTokenName)
	warnAboutRoles(s, o.Roles)
	pending, err := loadPending(s, o.Name, o.TokenName)
	if err != nil {
		return err
	}
	var endpoints []string
	if !o.ci {
		endpoints = nodesBehindLoopback(ctx, s)
	}
	token, err := issue(ctx, s, o, pending)
	if token == "" {
		return err
	}
	markFounded(s)
	if err != nil {
		s.PartialResult = "The change may or may not have been applied. If it was, the token that was printed works.\n" + pending.advice(s)
		if stored, ok := s.StoredLogin(); ok && endpoints == nil {
			endpoints = remote.CurrentEndpoints(stored)
		}
		return errors.Join(err, show(s, o, token, endpoints))
	}
	if o.newToken {
		updateOwnLogin(ctx, s, o.Name, token)
	}
	if err := show(s, o, token, endpoints); err != nil {
		return fmt.Errorf("the token was stored, but cannot be printed: %w\n%s", err, pending.advice(s))
	}
	return pending.remove()
}

// show prints a token. Its login line names the given endpoints before those of the session, which may
// have stopped responding, or work only on this machine.
func show(s *session.Session, o addOptions, token string, endpoints []string) (err error) {
	s.StopProgress()
	render.MakePrivate(s.Cmd.OutOrStdout(), s.Cmd.ErrOrStderr())
	result := issuedToken{User: o.Name, TokenName: o.TokenName, Token: token}
	if !o.ci {
		result.LoginLine, err = loginLine(s, o.Name, token, endpoints)
		if err != nil {
			return err
		}
	}
	return s.Show(result, func(io.Writer) error {
		if o.ci {
			note(s, "Token %s of %s, for TREENODE_TOKEN or --token-file. It is a secret, and is not shown again:", o.TokenName, o.Name)
		} else {
			note(s, "Give this line to %s, for \"treenode login\". It is a secret, and is not shown again:", o.Name)
		}
		_, err := fmt.Fprintln(s.Cmd.OutOrStdout(), cmp.Or(result.LoginLine, token))
		return err
	})
}

// loginLine returns the line with which a user logs in to the session's cluster, with further endpoints.
func loginLine(s *session.Session, user, token string, endpoints []string) (string, error) {
	l, err := s.Login(user, token)
	if err != nil {
		return "", err
	}
	if s.UsesLoginEndpoints() {
		s.Client.Close() // saves what this command has learned; the client remains usable
		l.Endpoints = remote.CurrentEndpoints(l)
	}
	others := slices.DeleteFunc(l.Endpoints, func(e string) bool { return slices.Contains(endpoints, e) })
	l.Endpoints = slices.Concat(endpoints, others)
	return l.Line()
}
