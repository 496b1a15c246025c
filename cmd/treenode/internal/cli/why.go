package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

func newWhy() *cobra.Command {
	var q questionFlags
	var request, after, project string
	cmd := &cobra.Command{
		Use:   "why CLASS=AMOUNT[,CLASS=AMOUNT]...",
		Short: "Explain why nothing fits, and what would help",
		Long: "Explain why nothing fits: who has the machines, which are out of service, and which single change would\n" +
			"help. With --request, explain why a request to the Placement API found nothing: pass its id, or the one\n" +
			"that Nova's logs have for the server. Each node keeps its last 300 such requests until it restarts.\n\n" +
			questionSyntax + "\n\n" +
			afterHelp,
		Example: "  treenode why VCPU=2,MEMORY_MB=512GiB\n" +
			"  treenode why VCPU=8,PGPU=6 --in-one host\n" +
			"  treenode why --request req-3c1d2a60-9a3e-4a53-b6ba-5b8f5e3a2c11",
		Args: cobra.ArbitraryArgs,
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			if s.cmd.Flags().Changed("request") {
				if len(args) > 0 || s.cmd.Flags().Changed("after") {
					return usage("a question and --request were given: one of them is needed")
				}
				return s.unmet(ctx, request)
			}
			asked, err := q.question(args)
			if err != nil {
				return err
			}
			asked.Project = project
			if asked.After, err = readChange(s.cmd, after); err != nil {
				return err
			}
			told, err := s.Explain(ctx, asked)
			if err != nil {
				return err
			}
			return s.show(told, func(out io.Writer) error {
				if err := printExplanation(out, told, placeOf(asked)); err != nil {
					return err
				}
				if told.Exceeds != nil {
					fmt.Fprintf(out, "\nBut %s.\n", treeview.Printable(exceedsText(told.Exceeds)))
				} else if told.Found > 0 {
					fmt.Fprintf(out, "\nTo see where:\n  %s\n", sameQuestion(s.cmd, "find", args))
				}
				return printSupposed(out, asked.After, after)
			})
		}),
	}
	q.add(cmd.Flags())
	cmd.Flags().StringVar(&request, "request", "", "id of a request that had no answer; empty for all that are kept")
	projectFlag(cmd, &project)
	afterFlag(cmd, &after)
	return clientFlags(cmd)
}

// unmet tells about questions that had no answer when they were asked.
func (s *session) unmet(ctx context.Context, request string) error {
	found, err := s.Unmet(ctx, request)
	if err != nil && len(found) == 0 {
		return err
	}
	if err != nil {
		s.quiet()
		fmt.Fprintln(s.cmd.ErrOrStderr(), "treenode: not all nodes could be asked:", treeview.Printable(err.Error()))
	}
	err = s.show(wire.Unmet{Questions: found}, func(out io.Writer) error {
		for i, q := range found {
			if i > 0 {
				fmt.Fprintln(out)
			}
			rows := [][]string{{"at", q.At.Format(time.RFC3339)}, {"request", q.Request}, {"came with", dash(q.Global)}, {"asked for", q.Query}}
			if err := printPairs(out, rows); err != nil {
				return err
			}
			if q.Explanation == nil {
				fmt.Fprintln(out, "What was in the way is not known: too much was asked at that time, or just now.")
				continue
			}
			fmt.Fprintln(out)
			if err := printExplanation(out, *q.Explanation, "tree"); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && len(found) == 0 {
		return fmt.Errorf("no node remembers an unanswered question of request %s", dash(request))
	}
	return err
}

// printExplanation tells what is in the way of a question; place is as in printVerdicts.
func printExplanation(out io.Writer, e wire.Explanation, place string) error {
	var b strings.Builder
	switch {
	case e.Found > 0:
		fmt.Fprintf(&b, "It fits: %s of %d.\n\n", counted(e.Found, place), e.Trees)
	case e.Trees == 0:
		b.WriteString("Nothing fits: there are no providers to look at.\n")
	case e.Taken+e.OutOfService+e.Never > 0:
		return printVerdicts(out, e, place)
	default:
		fmt.Fprintf(&b, "Nothing fits in any of %s.\n\n", counted(e.Trees, place))
	}
	if e.Cut {
		b.WriteString("There was too much to look at: the numbers are too low.\n\n")
	}
	if _, err := io.WriteString(out, b.String()); err != nil || e.Trees == 0 {
		return err
	}
	if err := printConditions(out, e, place); err != nil {
		return err
	}
	b.Reset()
	for _, c := range e.Conditions {
		if c.LowerTrees > 0 {
			fmt.Fprintf(&b, "  %s=%d in place of %d%s: %s\n", treeview.Printable(c.Detail), c.Lower, c.Amount, treeview.Printable(ofGroup(c)), counted(c.LowerTrees, place))
		}
		if c.Without > 0 {
			fmt.Fprintf(&b, "  without %s: %s\n", treeview.Printable(conditionText(c)), counted(c.Without, place))
		}
	}
	if e.Elsewhere > 0 {
		fmt.Fprintf(&b, "  without --below: %s\n", counted(e.Elsewhere, place))
	}
	if e.Apart > 0 {
		fmt.Fprintf(&b, "  without --in-one: %s\n", counted(e.Apart, "tree"))
	}
	if e.Found == 0 && b.Len() > 0 {
		fmt.Fprintf(out, "\nOne of these changes is enough:\n%s", b.String())
	} else if e.Found == 0 {
		fmt.Fprintln(out, "\nNo single change is enough.")
	}
	if e.Found > 0 || len(e.Nearest) == 0 {
		return nil
	}
	fmt.Fprintln(out, "\nNearest:")
	var rows [][]string
	for _, m := range e.Nearest {
		name := m.Name
		for _, l := range m.Lacks {
			rows = append(rows, []string{"  " + name, lackText(m, l, e.Conditions[l.Condition])})
			name = ""
		}
	}
	return printPairs(out, rows)
}

// printConditions tells what each condition leaves.
func printConditions(out io.Writer, e wire.Explanation, place string) error {
	var rows [][]string
	for _, c := range e.Conditions {
		providers := number(c.Providers)
		if c.Kind == "together" {
			providers = ""
		}
		rows = append(rows, []string{conditionText(c), number(c.Trees), providers})
	}
	return printTable(out, []string{"condition", place + "s left", "providers"}, rows)
}

func ofGroup(c wire.Condition) string {
	if c.Group == "" {
		return ""
	}
	return " for " + c.Group
}

// conditionText says what a condition wants.
func conditionText(c wire.Condition) string {
	text := c.Kind + " " + c.Detail
	switch c.Kind {
	case "capacity", "class":
		text = fmt.Sprintf("%s=%d", c.Detail, c.Amount)
	case "traits":
		text = "trait " + strings.ReplaceAll(c.Detail, ",", "|")
	case "forbidden_traits":
		text = "no trait " + c.Detail
	case "aggregates":
		text = "in aggregate " + c.Detail
	case "forbidden_aggregates":
		text = "not in aggregate " + c.Detail
	case "in_tree":
		text = "in the tree of " + c.Detail
	case "root_traits":
		text = "root's trait " + c.Detail
	case "service":
		text = "in service"
	case "together":
		text = "all of it together"
	}
	return text + ofGroup(c)
}

// lackText says what a provider lacks for a condition.
func lackText(m wire.Miss, l wire.Lack, c wire.Condition) string {
	on := ""
	if l.Provider != m.Provider {
		on = " on " + l.Name
	}
	switch {
	case l.Missing > 0:
		text := fmt.Sprintf("%d of %s missing%s, %d free", l.Missing, c.Detail, on, l.Free)
		var held []string
		for _, h := range l.Holders {
			held = append(held, fmt.Sprintf("%d by %s", h.Amount, h.Consumer))
		}
		if held != nil {
			text += "; held: " + strings.Join(held, ", ")
		}
		return text
	case c.Amount > 0:
		return fmt.Sprintf("%s%s is free, but not claimed in such amounts", conditionText(c), on)
	}
	return "not: " + conditionText(c) + on
}
