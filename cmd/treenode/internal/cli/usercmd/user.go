package usercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/bulkstop"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/policy"
)

// NewUser returns the "user" command.
func NewUser() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:   "user",
		Short: "Add, list and remove users",
		Long: "Manage the users that the cluster stores. Only administrators may, and the nodes must run with --auth tokens.\n" +
			"The cluster keeps only the hashes of tokens.",
		Example: "  treenode user add ann --project vision\n  treenode user list\n  treenode user remove ann --release",
	}, newAdd(), newList(), newSet(), newRemove()))
}

func newList() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the stored users and their tokens",
		Long:    "List the stored users, including the agents of hosts. Users of token files and client certificates are not shown.",
		Example: "  treenode user list\n  treenode user list -o json",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			users, err := s.Users(ctx)
			if err != nil {
				return err
			}
			return s.Show(users, func(out io.Writer) error {
				rows := make([][]string, len(users))
				for i := range users {
					rows[i] = userRow(&users[i])
				}
				return render.Table(out, []string{"name", "roles", "project", "added", "tokens"}, rows)
			})
		}),
	}
}

func userRow(u *client.User) []string {
	project := u.Project
	if u.System {
		project = "(system)"
	}
	tokens := make([]string, len(u.Tokens))
	for i, t := range u.Tokens {
		tokens[i] = fmt.Sprintf("%s (%s)", t.Name, t.IssuedAt.Local().Format(time.DateOnly))
	}
	return []string{
		u.Name, strings.Join(u.Roles, ","), render.OrDash(project), u.CreatedAt.Local().Format(time.DateOnly), render.OrDash(strings.Join(tokens, ", ")),
	}
}

func newSet() *cobra.Command {
	var project string
	var roles []string
	cmd := session.AddMutationFlags(&cobra.Command{
		Use:     "set NAME",
		Short:   "Change a user's roles or project",
		Long:    "Change a user's roles or project. Their tokens stay valid, and their claims stay in the old project. A user who may no longer claim loses their waiting jobs.",
		Example: "  treenode user set ann --roles admin\n  treenode user set ann --project speech",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if project == "" && len(roles) == 0 {
				return cmdutil.Usagef("give --roles, --project or both")
			}
			warnAboutRoles(s, roles)
			if project != "" {
				advice, cancel := context.WithTimeout(ctx, lookup.Timeout)
				users, _ := s.Users(advice) // the change itself reports why the cluster can't be asked
				others := slices.DeleteFunc(users, func(u client.User) bool { return u.Name == args[0] })
				printNotes(s, projectWarnings(advice, s, project, others))
				cancel()
			}
			return s.ShowResult(s.UpdateUser(ctx, args[0], project, roles))
		}),
	})
	cmd.Flags().StringVar(&project, "project", "", "project of the user's new claims")
	cmd.Flags().StringSliceVar(&roles, "roles", nil, "roles that replace the user's: "+strings.Join(policy.Roles(), ", "))
	cmdutil.CompleteFlag(cmd, "roles", policy.Roles()...)
	return cmd
}

// warnAboutRoles warns about unknown roles, which are probably typos. They are not errors, because a
// policy file may define more roles.
func warnAboutRoles(s *session.Session, roles []string) {
	for _, role := range roles {
		if role != policy.RoleAgent && !slices.Contains(policy.Roles(), strings.ToLower(role)) {
			note(s, "warning: the role %q allows nothing unless a policy file names it; the built-in roles are %s", role, strings.Join(policy.Roles(), ", "))
		}
	}
}

// note prints a message to standard error, so that it does not mix with a token on standard output.
func note(s *session.Session, format string, args ...any) {
	s.StopProgress()
	fmt.Fprintf(s.Cmd.ErrOrStderr(), format+"\n", args...)
}

func newRemove() *cobra.Command {
	var release bool
	var tokenName string
	cmd := session.AddMutationFlags(&cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a user, or one of their tokens",
		Long: "Remove a user. Their tokens stop working on every node, their open watches end within seconds, and their\n" +
			"waiting claims are canceled.\n\n" +
			"Their other claims stay, and their running jobs can finish. With --release the claims end. The jobs are\n" +
			"canceled and get their --grace, and the command returns when their claims are gone. That also works after the\n" +
			"user was removed. The last administrator cannot be removed.",
		Example: "  treenode user remove ann\n  treenode user remove ann --release\n  treenode user remove ann --token-name ci",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			oneToken := s.Cmd.Flags().Changed("token-name")
			maxGrace, err := bulkstop.MaxGrace(s.Cmd, release)
			if err != nil {
				return err
			}
			var result client.Result
			switch {
			case oneToken:
				result, err = s.RevokeToken(ctx, args[0], tokenName)
			case release:
				result, err = (&removal{s: s, user: args[0], maxGrace: maxGrace}).run(ctx)
			default:
				result, err = s.RemoveUser(ctx, args[0], false)
			}
			if err == nil || client.IsUnknown(err) {
				markFounded(s)
			}
			if err := s.ShowResult(result, err); err != nil {
				return err
			}
			noteUnownedClaims(s, args[0], result.Unowned)
			if !oneToken && !release && !result.DryRun {
				noteRemainingClaims(ctx, s, args[0])
			}
			return nil
		}),
	})
	cmd.Flags().BoolVar(&release, "release", false, "also end the user's claims, which stops their jobs")
	cmd.Flags().StringVar(&tokenName, "token-name", "", "remove only the token with this name, and keep the user")
	bulkstop.AddFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("release", "token-name")
	return cmd
}

// noteUnownedClaims tells the caller which claims --release cannot attribute to a user.
func noteUnownedClaims(s *session.Session, user string, claims []string) {
	if len(claims) == 0 {
		return
	}
	note(s, "warning: --release cannot release claims that administrators made before format level 9, because these have no owner.\n"+
		"If %s was an administrator then, some of these may be theirs:\n  %s\nTo see one: %s\nTo end one: %s",
		user, strings.Join(claims, "\n  "), s.WithConnection("treenode claim show ID"), s.WithConnection("treenode claim release ID"))
}

// noteRemainingClaims tells the caller if a removed user still has claims. It ignores errors: the
// removal has succeeded, and the caller may have removed themselves.
func noteRemainingClaims(ctx context.Context, s *session.Session, user string) {
	for _, err := range s.ConsumersOf(ctx, client.ConsumerFilter{User: user}) {
		if err == nil {
			note(s, "%s still has claims, and running jobs keep their claims until they end.\n"+
				"To see them: %s\nTo end them: %s", user, s.WithConnection("treenode claim list --user "+phrase.ShellQuote(user)),
				s.WithConnection("treenode user remove "+phrase.ShellQuote(user)+" --release"))
		}
		return
	}
}
