package search

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// PrintExplanation prints why a query does or does not fit. unit is the noun for what was searched;
// see PlaceNoun.
func PrintExplanation(out io.Writer, e wire.Explanation, unit string) error {
	var b strings.Builder
	switch {
	case e.Found > 0:
		fmt.Fprintf(&b, "The request fits in %s out of %d.\n\n", phrase.Count(e.Found, unit), e.Trees)
	case e.Trees == 0:
		b.WriteString("Nothing fits: there are no providers to search.\n")
	case e.Taken+e.OutOfService+e.Never > 0:
		return printVerdicts(out, e, unit)
	default:
		fmt.Fprintf(&b, "Nothing fits in any of %s.\n\n", phrase.Count(e.Trees, unit))
	}
	if e.Cut {
		b.WriteString("The search stopped at its work limit, so the counts may be too low.\n\n")
	}
	if _, err := io.WriteString(out, b.String()); err != nil || e.Trees == 0 {
		return err
	}
	if err := printConditions(out, e, unit); err != nil {
		return err
	}
	b.Reset()
	for _, c := range e.Conditions {
		if c.LowerTrees > 0 {
			fmt.Fprintf(&b, "  %s instead of %d%s: %s\n", treeview.Printable(amountText(c, c.Lower)), c.Amount, treeview.Printable(groupSuffix(c)), phrase.Count(c.LowerTrees, unit))
		}
		if c.Without > 0 {
			fmt.Fprintf(&b, "  %s: %s\n", treeview.Printable(removalText(c)), phrase.Count(c.Without, unit))
		}
	}
	if e.Elsewhere > 0 {
		fmt.Fprintf(&b, "  searching the whole cluster: %s\n", phrase.Count(e.Elsewhere, unit))
	}
	if e.Apart > 0 {
		fmt.Fprintf(&b, "  without --in-one: %s\n", phrase.Count(e.Apart, "tree"))
	}
	if e.Found == 0 && b.Len() > 0 {
		fmt.Fprintf(out, "\nOne of these changes is enough:\n%s", b.String())
	} else if e.Found == 0 {
		fmt.Fprintln(out, "\nNo single change to the request would make it fit.")
	}
	if e.Found > 0 || len(e.Nearest) == 0 {
		return nil
	}
	fmt.Fprintln(out, "\nNearest:")
	var rows [][]string
	for _, m := range e.Nearest {
		name := m.Name
		for _, l := range m.Lacks {
			rows = append(rows, []string{"  " + name, shortfallText(m, l, e.Conditions[l.Condition])})
			name = ""
		}
	}
	return render.Pairs(out, rows)
}

// printConditions prints how many trees and providers remain after each condition.
func printConditions(out io.Writer, e wire.Explanation, unit string) error {
	var rows [][]string
	for _, c := range e.Conditions {
		providers := render.Number(c.Providers)
		if c.Kind == "together" {
			providers = ""
		}
		rows = append(rows, []string{conditionText(c), render.Number(c.Trees), providers})
	}
	return render.Table(out, []string{"condition", unit + "s left", "providers"}, rows)
}

func groupSuffix(c wire.Condition) string {
	if c.Group == "" {
		return ""
	}
	return " for " + c.Group
}

// amountText describes an amount of a condition's class. It avoids the name of the GPUs' class, which users of
// --gpus do not know. Only a user who has typed that name can have put it in a named group.
func amountText(c wire.Condition, amount int64) string {
	if c.Detail == gpu.Class && c.Group == "" {
		return phrase.Count(amount, "GPU")
	}
	return fmt.Sprintf("%s=%d", c.Detail, amount)
}

// conditionText describes a condition.
func conditionText(c wire.Condition) string {
	text := cmp.Or(gpuConditionText(c), c.Kind+" "+c.Detail)
	switch c.Kind {
	case "capacity", "class":
		text = amountText(c, c.Amount)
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
	return text + groupSuffix(c)
}

// removalText describes the removal of a condition from a request, without a double negative.
func removalText(c wire.Condition) string {
	switch c.Kind {
	case "forbidden_traits":
		return "allowing trait " + c.Detail + groupSuffix(c)
	case "forbidden_aggregates":
		return "allowing aggregate " + c.Detail + groupSuffix(c)
	case "gpu_not_mig":
		return "allowing MIG instances" + groupSuffix(c)
	case "root_traits":
		if trait, forbidden := strings.CutPrefix(c.Detail, "!"); forbidden {
			return "allowing trait " + trait + " on the root"
		}
	}
	return "without " + conditionText(c)
}

// shortfallText describes why a provider fails a condition.
func shortfallText(m wire.Miss, l wire.Lack, c wire.Condition) string {
	on := ""
	if l.Provider != m.Provider {
		on = " on " + l.Name
	}
	switch {
	case l.Missing > 0:
		text := fmt.Sprintf("%d of %s missing%s, %d free", l.Missing, c.Detail, on, l.Free)
		var held []string
		for _, h := range l.Holders {
			held = append(held, fmt.Sprintf("%d %s", h.Amount, cmp.Or(h.State, "by "+h.Label())))
		}
		if held != nil {
			text += "; held: " + strings.Join(held, ", ")
		}
		return text
	case c.Amount > 0:
		return fmt.Sprintf("%s%s is free, but cannot be claimed in this amount", conditionText(c), on)
	}
	return "not: " + conditionText(c) + on
}
