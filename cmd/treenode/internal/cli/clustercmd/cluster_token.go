package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

func clusterToken() *cobra.Command {
	return cmdutil.Group(&cobra.Command{
		Use:     "token",
		Short:   "Create, list and revoke join tokens for new nodes",
		Example: "  treenode cluster token new --node n4\n  treenode cluster token list",
	}, clusterTokenNew(), clusterTokenList(), clusterTokenRevoke())
}

func clusterTokenNew() *cobra.Command {
	var node string
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use:   "new",
		Short: "Create a token that lets one new node join",
		Long: "Create a token that admits one new node, and print it; it can't be shown again. Start the new node\n" +
			"with --join and --join-token-file. A file to which you redirect the token gets mode 0600.",
		Example: "  treenode cluster token new --node n4 > n4.token\n" +
			"  treenode cluster token new --expires 10m -o json",
		Args: cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			token, err := s.MakeJoinToken(ctx, node, lifetime)
			if token.Token == "" {
				return err
			}
			s.StopProgress()
			render.MakePrivate(s.Cmd.OutOrStdout(), s.Cmd.ErrOrStderr())
			if err != nil {
				s.PartialResult = "The token that was printed may or may not have been stored. It is safe to make another: an unused one expires.\n" +
					"To check, run:\n  " + s.WithConnection("treenode cluster token list")
			}
			return errors.Join(err, s.Show(token, func(out io.Writer) error {
				if err == nil {
					fmt.Fprintf(s.Cmd.ErrOrStderr(), "join token %s, valid until %s\n", token.ID, token.Expires.Format(time.RFC3339))
				}
				_, err := fmt.Fprintln(out, token.Token)
				return err
			}))
		}),
	}
	cmd.Flags().StringVar(&node, "node", "", "only this node may use it")
	cmd.Flags().DurationVar(&lifetime, "expires", time.Hour, "how long it is valid, from a minute to 30 days")
	return cmd
}

func clusterTokenList() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List join tokens; used and expired ones are kept for a week",
		Example: "  treenode cluster token list",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			list, err := s.JoinTokens(ctx)
			if err != nil {
				return err
			}
			return s.Show(list, func(out io.Writer) error {
				var rows [][]string
				for _, t := range list.Tokens {
					used := ""
					if t.Used != nil {
						used = t.UsedBy + ", " + t.Used.Format(time.RFC3339)
					}
					rows = append(rows, []string{t.ID, render.OrDash(t.Node), render.OrDash(t.By), t.Made.Format(time.RFC3339), t.Expires.Format(time.RFC3339), render.OrDash(used)})
				}
				return render.Table(out, []string{"id", "for node", "made by", "made", "expires", "used by"}, rows, "made by", "made")
			})
		}),
	}
}

func clusterTokenRevoke() *cobra.Command {
	return &cobra.Command{
		Use:     "revoke ID",
		Short:   "Revoke a token; a node that has joined with it stays",
		Example: "  treenode cluster token revoke 0123456789abcdef",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			return showDone(s, s.RevokeJoinToken(ctx, args[0]), "revoked %s", args[0])
		}),
	}
}
