package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/quantity"
	"github.com/treenode/treenode/transport/wire"
)

func newLimit() *cobra.Command {
	return clientFlags(noun(&cobra.Command{
		Use:   "limit",
		Short: "Limit how much a project may hold",
		Long: "Limit how much of a class the consumers of a project may hold together. Claims beyond it are refused, but for\n" +
			"those of the Placement API, which count all the same.",
		Example: "  treenode limit set ml PGPU=10\n  treenode limit list",
	}, limitSet(), limitList(), limitRemove()))
}

func limitSet() *cobra.Command {
	return mutation(&cobra.Command{
		Use:   "set PROJECT CLASS=AMOUNT[,CLASS=AMOUNT]...",
		Short: "Set how much a project may hold, and leave its other limits",
		Long: "Set how much of these classes a project may hold. It takes nothing away: a project that holds more can\n" +
			"claim again once it holds less. Amounts may have a unit: MEMORY_MB=2TiB.",
		Example: "  treenode limit set ml PGPU=10\n  treenode limit set ml PGPU=10,MEMORY_MB=2TiB",
		Args:    cobra.MinimumNArgs(2),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			var ops []wire.Op
			for _, item := range quantity.Split(strings.Join(args[1:], ",")) {
				class, text, ok := strings.Cut(item, "=")
				if !ok || class == "" {
					return usage("%q is not of the form CLASS=AMOUNT, such as PGPU=10", item)
				}
				class = strings.ToUpper(class)
				amount, err := quantity.Parse(class, text, quantity.Down)
				if err != nil {
					return amountError(class, err)
				}
				ops = append(ops, wire.Op{SetLimit: &wire.SetLimit{Project: args[0], ResourceClass: class, Limit: &amount}})
			}
			return s.changeLimits(ctx, ops)
		}),
	})
}

func limitRemove() *cobra.Command {
	return mutation(&cobra.Command{
		Use:     "remove PROJECT CLASS...",
		Short:   "Let a project hold as much as it wants of a class",
		Example: "  treenode limit remove ml PGPU",
		Args:    cobra.MinimumNArgs(2),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			var ops []wire.Op
			for _, class := range args[1:] {
				ops = append(ops, wire.Op{SetLimit: &wire.SetLimit{Project: args[0], ResourceClass: class}})
			}
			return s.changeLimits(ctx, ops)
		}),
	})
}

// changeLimits does all or none.
func (s *session) changeLimits(ctx context.Context, ops []wire.Op) error {
	if err := s.spell(ctx, &ops); err != nil {
		return err
	}
	if only := ops[0].SetLimit; len(ops) == 1 && only.Limit == nil {
		return s.done(s.RemoveLimit(ctx, only.Project, only.ResourceClass))
	} else if len(ops) == 1 { // which takes no right to make transactions
		return s.done(s.SetLimit(ctx, only.Project, only.ResourceClass, *only.Limit))
	}
	s.ownOps = true
	return s.done(s.Txn(ctx, wire.Txn{Ops: ops}))
}

func limitList() *cobra.Command {
	return &cobra.Command{
		Use:     "list [PROJECT]",
		Short:   "List what projects may hold, and what they do",
		Example: "  treenode limit list\n  treenode limit list ml",
		Args:    cobra.MaximumNArgs(1),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			all := []wire.Limit{}
			for l, err := range s.Limits(ctx, strings.Join(s.termsMeant(ctx, "project", args), "")) {
				if err != nil {
					return err
				}
				all = append(all, l)
			}
			return s.show(all, func(out io.Writer) error {
				rows := make([][]string, len(all))
				for i, l := range all {
					rows[i] = []string{l.Project, l.ResourceClass, number(l.Used), number(l.Limit)}
				}
				return printTable(out, []string{"project", "class", "holds", "may hold"}, rows)
			})
		}),
	}
}

// projectFlag gives a question the project whose claim it would be.
func projectFlag(cmd *cobra.Command, project *string) {
	cmd.Flags().StringVar(project, "project", "", "whose claim it would be: the project's limits count")
}

// exceedsText says which limit is in the way, and who holds what the project has.
func exceedsText(l *wire.LimitExceeded) string {
	text := fmt.Sprintf("project %s may hold %d of %s and holds %d", l.Project, l.Limit.Limit, l.ResourceClass, l.Used)
	var held []string
	for _, h := range l.Holders[:min(len(l.Holders), holdersShown)] {
		held = append(held, fmt.Sprintf("%d by %s", h.Amount, cmp.Or(h.Name, h.Consumer)))
	}
	if held != nil {
		text += ": " + strings.Join(held, ", ")
	}
	if more := l.MoreHolders + int64(len(l.Holders)-len(held)); more > 0 {
		text += fmt.Sprintf(" and more by %s", counted(more, "other"))
	}
	return text
}

// waitingText says what a claim waits for.
func waitingText(w wire.Waiting) string {
	text := fmt.Sprintf("waiting, %d before you", w.Ahead)
	switch {
	case w.Cause == client.WaitingForCluster:
		text = "waiting for the cluster"
	case w.Exceeds != nil:
		text = "waiting: " + exceedsText(w.Exceeds)
		if w.Ahead > 0 {
			text += fmt.Sprintf("; %d before you", w.Ahead)
		}
	case w.Machine != "":
		text += "; " + w.Machine + " is set aside for you until enough is free there"
	}
	return text
}
