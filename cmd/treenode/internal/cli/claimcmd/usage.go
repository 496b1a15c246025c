package claimcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/transport/wire"
)

// addConsumerFilterFlags adds the flags that filter consumers.
func addConsumerFilterFlags(f *pflag.FlagSet, project, user, kind, class, below *string) {
	f.StringVar(project, "project", "", "only consumers of this project")
	f.StringVar(user, "user", "", "only consumers of this user")
	f.StringVar(kind, "type", "", "only consumers of this type, such as INSTANCE")
	f.StringVar(class, "class", "", "only consumers that hold some of this class")
	f.StringVar(below, "below", "", "only claims on this provider's subtree")
}

// NewUsage returns the "usage" command.
func NewUsage() *cobra.Command {
	var q wire.UsageQuery
	var limit int
	var after string
	parts := []string{wire.ByProject, wire.ByUser, wire.ByType, wire.ByClass}
	cmd := &cobra.Command{
		Use:   "usage",
		Short: "Show who holds how much: by project, user, type and class",
		Long: "Show how much of each class is claimed, or with --by who has claimed it, largest first. \"treenode claim list\" " +
			"with the same flags lists the consumers.\n\n" +
			search.AfterHelp,
		Example: "  treenode usage\n  treenode usage --by project --below rack-3\n  treenode usage --by project,user --class PGPU\n" +
			"  treenode usage --by type --project web -o json",
		Args: cobra.NoArgs,
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, _ []string) error {
			for i, by := range q.By {
				if !slices.Contains(parts, by) {
					return cmdutil.Usagef("by: %q is not one of %s", by, strings.Join(parts, ", "))
				}
				if slices.Contains(q.By[:i], by) {
					return cmdutil.Usagef("by: %s is given twice", by)
				}
			}
			if limit < 1 || limit > wire.UsagesMax {
				return cmdutil.Usagef("limit: %d is not from 1 to %d", limit, wire.UsagesMax)
			}
			q.Limit = int64(limit)
			var err error
			if q.After, err = search.ReadChange(s.Cmd, after); err != nil {
				return err
			}
			resp, err := s.Usage(ctx, q)
			if err != nil {
				return err
			}
			return s.Show(resp, func(out io.Writer) error {
				if err := printUsages(out, q, resp); err != nil {
					return err
				}
				return search.PrintWhatIfNote(out, q.After, after)
			})
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&q.By, "by", nil, "fields to group by, comma-separated: "+strings.Join(parts, ", ")+" (default: "+wire.ByClass+")")
	addConsumerFilterFlags(f, &q.Project, &q.User, &q.Type, &q.ResourceClass, &q.Below)
	f.IntVar(&limit, "limit", 1000, "maximum number of rows")
	search.AddAfterFlag(cmd, &after)
	cmdutil.CompleteFlag(cmd, "by", parts...)
	return remote.AddFlags(cmd)
}

func printUsages(out io.Writer, q wire.UsageQuery, resp wire.Usages) error {
	by, what := q.By, "held"
	if q.ResourceClass != "" && len(by) > 0 && !slices.Contains(by, wire.ByClass) {
		what = q.ResourceClass
	}
	if len(by) == 0 {
		by = []string{wire.ByClass}
	}
	capacity := slices.ContainsFunc(resp.Usages, func(u wire.Usage) bool { return u.Capacity > 0 })
	header := append(slices.Clone(by), "consumers", what)
	if capacity {
		header = append(header, "of", "%")
	}
	rows := make([][]string, len(resp.Usages))
	for i, u := range resp.Usages {
		for _, part := range by {
			rows[i] = append(rows[i], map[string]string{
				wire.ByProject: u.Project, wire.ByUser: u.User, wire.ByType: u.Type, wire.ByClass: u.Class,
			}[part])
		}
		held := strings.Join(render.AmountList(u.Resources), " ") // the table may wrap at the spaces
		if u.Class != "" {
			held = render.Number(u.Resources[u.Class])
		}
		rows[i] = append(rows[i], render.Number(u.Consumers), held)
		if capacity {
			share := "-"
			if u.Capacity > 0 {
				share = fmt.Sprintf("%.0f", 100*float64(u.Resources[u.Class])/float64(u.Capacity))
			}
			rows[i] = append(rows[i], render.Number(u.Capacity), share)
		}
	}
	if err := render.Table(out, header, rows); err != nil || resp.Complete {
		return err
	}
	_, err := fmt.Fprintln(out, "\nThere are more; --limit shows them.")
	return err
}
