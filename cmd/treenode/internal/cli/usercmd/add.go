package usercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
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
			"For an existing user, --new-token replaces a token, and --ci or --token-name adds another one. Jobs that were\n" +
			"started with a replaced token can finish.",
		Example: "  treenode user add ann --project vision\n  treenode user add bob --roles admin\n" +
			"  treenode user add ann --new-token\n  treenode user add ann --ci\n" +
			"  treenode user add prometheus --roles reader --system --ci",
		Args: cobra.ExactArgs(1),
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, args []string) error {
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

func add(ctx context.Context, s *remote.Session, o addOptions) error {
	if o.ci {
		o.TokenName = cmp.Or(o.TokenName, "ci")
	} else if _, err := s.LoginLine(o.Name, usertoken.New()); err != nil {
		// Fail before creating a token that could not be printed.
		return err
	}
	o.TokenName = cmp.Or(o.TokenName, wire.DefaultTokenName)
	warnAboutRoles(s, o.Roles)
	token, err := issue(ctx, s, o)
	if err != nil {
		return err
	}
	if o.newToken {
		updateOwnLogin(ctx, s, o.Name, token)
	}
	result := issuedToken{User: o.Name, TokenName: o.TokenName, Token: token}
	if !o.ci {
		if result.LoginLine, err = s.LoginLine(o.Name, token); err != nil {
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

// issue adds the user, or gives an existing one a token. It replaces a token only if asked to.
func issue(ctx context.Context, s *remote.Session, o addOptions) (token string, err error) {
	users, err := s.Users(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(users, func(u client.User) bool { return u.Name == o.Name })
	switch {
	case i < 0 && o.newToken:
		return "", cmdutil.Usagef("new-token: there is no user %s; leave it out to add one", render.ShellQuote(o.Name))
	case i < 0:
		return s.AddUser(ctx, o.NewUser)
	}
	u, name := users[i], render.ShellQuote(o.Name)
	if o.Project != "" && o.Project != u.Project || o.Roles != nil && !slices.Equal(o.Roles, u.Roles) || o.System && !u.System {
		return "", fmt.Errorf("user %s already exists with other roles or another project; to change them: treenode user set %s --help", name, name)
	}
	if !o.newToken && slices.ContainsFunc(u.Tokens, func(t client.UserToken) bool { return t.Name == o.TokenName }) {
		return "", fmt.Errorf("user %s already exists and has the token %q; to replace it, add --new-token", name, o.TokenName)
	}
	return s.IssueToken(ctx, o.Name, o.TokenName)
}
