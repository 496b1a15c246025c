package claimcmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

func limitList() *cobra.Command {
	var user string
	var users bool
	cmd := &cobra.Command{
		Use:   "list [PROJECT]",
		Short: "List the limits of projects and users, and their usage",
		Long: "List the limits of projects and users, and their usage. JSON and YAML have the limits of projects,\n" +
			"or with --users or --user those of users.",
		Example: "  treenode limit list\n  treenode limit list ml\n  treenode limit list --user ann",
		Args:    cobra.MaximumNArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if user == "" && !users {
				return listLimits(ctx, s, strings.Join(s.Terms.Resolve(ctx, "project", args), ""))
			}
			if len(args) > 0 {
				return cmdutil.Usagef("user limits apply across all projects, so omit the project %q", args[0])
			}
			limits, err := s.UserLimits(ctx, s.Terms.Resolve(ctx, "user", []string{user})[0])
			if err != nil {
				return err
			}
			return s.Show(limits, func(out io.Writer) error { return printUserLimits(out, limits) })
		}),
	}
	cmd.Flags().StringVar(&user, "user", "", "only the limits that apply to this user, including defaults")
	cmd.Flags().BoolVar(&users, "users", false, "only the limits of users")
	cmdutil.IgnoreEnvironment(cmd, "user", "users")
	return cmd
}

// listLimits shows the limits of one project, or of all. In the second case, a table of users follows.
func listLimits(ctx context.Context, s *session.Session, project string) error {
	limits := []wire.Limit{}
	for l, err := range s.Limits(ctx, project) {
		if err != nil {
			return err
		}
		limits = append(limits, l)
	}
	var userLimits []wire.UserLimit
	if project == "" && s.Format == "table" {
		var err error
		if userLimits, err = s.UserLimits(ctx, ""); err != nil {
			return err
		}
	}
	return s.Show(limits, func(out io.Writer) error {
		if len(limits) == 0 && len(userLimits) > 0 {
			return printUserLimits(out, userLimits)
		}
		rows := make([][]string, len(limits))
		for i, l := range limits {
			rows[i] = []string{l.Project, l.ResourceClass, render.Number(l.Used), render.Number(l.Limit)}
		}
		if err := render.Table(out, []string{"project", "class", "holds", "may hold"}, rows); err != nil || len(userLimits) == 0 {
			return err
		}
		fmt.Fprintln(out)
		return printUserLimits(out, userLimits)
	})
}

func printUserLimits(out io.Writer, limits []wire.UserLimit) error {
	rows := make([][]string, len(limits))
	for i, l := range limits {
		user, used, limit := l.User, render.Number(l.Used), render.Number(l.Limit)
		if render.IsTimeLimit(l.ResourceClass) {
			used, limit = "-", render.Duration(time.Duration(l.Limit)*time.Second)
		}
		if l.User == wire.EveryUser {
			user, used = "every user", "-"
		} else if l.Default {
			limit += " (default)"
		}
		rows[i] = []string{user, l.ResourceClass, used, limit}
	}
	return render.Table(out, []string{"user", "class", "holds", "may hold"}, rows)
}
