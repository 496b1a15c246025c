package claimcmd

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/quantity"
	"github.com/treenode/treenode/transport/wire"
)

// NewLimit returns the "limit" command.
func NewLimit() *cobra.Command {
	return remote.AddFlags(cmdutil.Group(&cobra.Command{
		Use:   "limit",
		Short: "Limit how much a project may hold",
		Long: "Limit how much of a class the consumers of a project may hold together. Claims beyond it are refused, but for\n" +
			"those of the Placement API, which count all the same.",
		Example: "  treenode limit set ml PGPU=10\n  treenode limit list",
	}, limitSet(), limitList(), limitRemove()))
}

func limitSet() *cobra.Command {
	return remote.AddMutationFlags(&cobra.Command{
		Use:   "set PROJECT CLASS=AMOUNT[,CLASS=AMOUNT]...",
		Short: "Set how much a project may hold, and leave its other limits",
		Long: "Set how much of these classes a project may hold. It takes nothing away: a project that holds more can\n" +
			"claim again once it holds less. Amounts may have a unit: MEMORY_MB=2TiB.",
		Example: "  treenode limit set ml PGPU=10\n  treenode limit set ml PGPU=10,MEMORY_MB=2TiB",
		Args:    cobra.MinimumNArgs(2),
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, args []string) error {
			var ops []wire.Op
			for _, item := range quantity.Split(strings.Join(args[1:], ",")) {
				class, text, ok := strings.Cut(item, "=")
				if !ok || class == "" {
					return cmdutil.Usagef("%q is not of the form CLASS=AMOUNT, such as PGPU=10", item)
				}
				class = strings.ToUpper(class)
				amount, err := quantity.Parse(class, text, quantity.Down)
				if err != nil {
					return cmdutil.AmountError(class, err)
				}
				ops = append(ops, wire.Op{SetLimit: &wire.SetLimit{Project: args[0], ResourceClass: class, Limit: &amount}})
			}
			return changeLimits(ctx, s, ops)
		}),
	})
}

func limitRemove() *cobra.Command {
	return remote.AddMutationFlags(&cobra.Command{
		Use:     "remove PROJECT CLASS...",
		Short:   "Let a project hold as much as it wants of a class",
		Example: "  treenode limit remove ml PGPU",
		Args:    cobra.MinimumNArgs(2),
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, args []string) error {
			var ops []wire.Op
			for _, class := range args[1:] {
				ops = append(ops, wire.Op{SetLimit: &wire.SetLimit{Project: args[0], ResourceClass: class}})
			}
			return changeLimits(ctx, s, ops)
		}),
	})
}

// changeLimits applies ops atomically.
func changeLimits(ctx context.Context, s *remote.Session, ops []wire.Op) error {
	if err := s.ResolveTermsIn(ctx, &ops); err != nil {
		return err
	}
	if only := ops[0].SetLimit; len(ops) == 1 && only.Limit == nil {
		return s.ShowResult(s.RemoveLimit(ctx, only.Project, only.ResourceClass))
	} else if len(ops) == 1 { // needs no permission for transactions
		return s.ShowResult(s.SetLimit(ctx, only.Project, only.ResourceClass, *only.Limit))
	}
	s.GeneratedOps = true
	return s.ShowResult(s.Txn(ctx, wire.Txn{Ops: ops}))
}

func limitList() *cobra.Command {
	return &cobra.Command{
		Use:     "list [PROJECT]",
		Short:   "List what projects may hold, and what they do",
		Example: "  treenode limit list\n  treenode limit list ml",
		Args:    cobra.MaximumNArgs(1),
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, args []string) error {
			all := []wire.Limit{}
			for l, err := range s.Limits(ctx, strings.Join(s.ResolveTerms(ctx, "project", args), "")) {
				if err != nil {
					return err
				}
				all = append(all, l)
			}
			return s.Show(all, func(out io.Writer) error {
				rows := make([][]string, len(all))
				for i, l := range all {
					rows[i] = []string{l.Project, l.ResourceClass, render.Number(l.Used), render.Number(l.Limit)}
				}
				return render.Table(out, []string{"project", "class", "holds", "may hold"}, rows)
			})
		}),
	}
}
