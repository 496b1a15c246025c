package search

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// holdersShown is how many holders of one thing are listed for people.
const holdersShown = 3

// printVerdicts tells machine by machine why there is no answer. Place is what people call
// what was looked at: a machine, or a level of the trees.
func printVerdicts(out io.Writer, e wire.Explanation, place string) error {
	var parts []string
	add := func(n int64, one, many string) {
		if n == 1 {
			parts = append(parts, "1 "+one)
		} else if n > 1 {
			parts = append(parts, render.Number(n)+" "+many)
		}
	}
	add(e.Taken, "is taken", "are taken")
	add(e.OutOfService, "is out of service", "are out of service")
	add(e.Never, "could never do it", "could never do it")
	head := fmt.Sprintf("Nothing is free on %s: %s.\n", render.Count(e.Trees, place), strings.Join(parts, ", "))
	if e.Never == e.Trees {
		head = fmt.Sprintf("None of %s could ever do it.\n", render.Count(e.Trees, place))
	}
	if _, err := io.WriteString(out, head); err != nil {
		return err
	}
	if err := printGPUModels(out, e.GPUModels); err != nil {
		return err
	}
	var rows [][]string
	for _, m := range e.Nearest {
		name := m.Name
		for i, line := range verdictLines(m, e.Conditions) {
			if i == 0 {
				line = strings.ReplaceAll(m.Verdict, "_", " ") + ": " + line
			}
			rows = append(rows, []string{"  " + name, line})
			name = ""
		}
	}
	if err := render.Pairs(out, rows); err != nil {
		return err
	}
	if more := e.Trees - e.Found - int64(len(e.Nearest)); more > 0 {
		if _, err := fmt.Fprintf(out, "  and %s\n", render.Count(more, "other")); err != nil {
			return err
		}
	}
	if e.Cut {
		if _, err := io.WriteString(out, "There was too much to look at: the numbers are too low.\n"); err != nil {
			return err
		}
	}
	if err := printChanges(out, e, place); err != nil || e.Trees == int64(len(e.Nearest)) {
		return err
	}
	if _, err := io.WriteString(out, "\n"); err != nil { // not all are listed
		return err
	}
	return printConditions(out, e, place)
}

// printChanges lists the single changes that are enough, those of amounts first.
func printChanges(out io.Writer, e wire.Explanation, place string) error {
	var lines []string
	conditions := slices.Clone(e.Conditions)
	slices.SortStableFunc(conditions, func(a, b wire.Condition) int { return cmp.Compare(min(b.Amount, 1), min(a.Amount, 1)) })
	for _, c := range conditions {
		if c.LowerTrees > 0 {
			lines = append(lines, fmt.Sprintf("%s=%d in place of %d%s: %s", c.Detail, c.Lower, c.Amount, ofGroup(c), render.Count(c.LowerTrees, place)))
		}
		if c.Without > 0 && c.Amount > 0 {
			lines = append(lines, fmt.Sprintf("without %s: %s", conditionText(c), render.Count(c.Without, place)))
		}
	}
	if e.Elsewhere > 0 {
		lines = append(lines, "without --below: "+render.Count(e.Elsewhere, place))
	}
	if e.Apart > 0 {
		lines = append(lines, "on several machines, --in-one tree: "+render.Count(e.Apart, "tree"))
	}
	for _, c := range conditions {
		if c.Without > 0 && c.Amount == 0 {
			lines = append(lines, fmt.Sprintf("without %s: %s", conditionText(c), render.Count(c.Without, place)))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	for i := range lines {
		lines[i] = "  " + treeview.Printable(lines[i]) + "\n"
	}
	_, err := fmt.Fprintf(out, "\nOne of these changes is enough:\n%s", strings.Join(lines, ""))
	return err
}

// verdictLines say what is in the way of a machine's answer.
func verdictLines(m wire.Miss, conditions []wire.Condition) []string {
	if m.Verdict == wire.VerdictNever {
		var all []string
		for _, l := range m.Lacks {
			all = append(all, neverText(l, conditions[l.Condition]))
		}
		return []string{strings.Join(all, ", ")}
	}
	var all []string
	for _, l := range m.Lacks {
		c := conditions[l.Condition]
		switch {
		case c.Kind == "service":
			all = append(all, outageText(m, l))
		case c.Amount > 0:
			all = append(all, heldLines(l, c)...)
		default:
			all = append(all, "all of it together is not free")
		}
	}
	return all
}

// outageText says why something is out of service.
func outageText(m wire.Miss, l wire.Lack) string {
	text, o := "", l.Outage
	if l.Provider != m.Provider {
		text = l.Name + " "
	}
	if o == nil {
		return text + "disabled by Nova"
	}
	return text + render.OutageCause(o)
}

// heldLines say who holds what is missing of a class.
func heldLines(l wire.Lack, c wire.Condition) []string {
	var all []string
	for _, h := range l.Holders[:min(len(l.Holders), holdersShown)] {
		on := h.On[:min(len(h.On), holdersShown)]
		where := strings.Join(on, ", ")
		if more := len(h.On) - len(on); more > 0 {
			where += fmt.Sprintf(" and %d more", more)
		}
		all = append(all, fmt.Sprintf("%s=%d on %s by %s since %s", c.Detail, h.Amount, where, cmp.Or(h.Name, h.Consumer), render.Clock(h.Since, time.Now())))
	}
	rest := l.MoreHolders + int64(max(0, len(l.Holders)-holdersShown))
	switch {
	case all == nil:
		return []string{fmt.Sprintf("%d of %s missing on %s, %d free", l.Missing, c.Detail, l.Name, l.Free)}
	case rest > 0 && l.Free > 0:
		all = append(all, fmt.Sprintf("and more by %s; %s=%d is free", render.Count(rest, "other"), c.Detail, l.Free))
	case rest > 0:
		all = append(all, fmt.Sprintf("and more by %s", render.Count(rest, "other")))
	case l.Free > 0:
		all = append(all, fmt.Sprintf("%s=%d of %d is free", c.Detail, l.Free, c.Amount))
	}
	return all
}

// neverText says what a machine will never have.
func neverText(l wire.Lack, c wire.Condition) string {
	detail := strings.ReplaceAll(c.Detail, ",", "|")
	text := cmp.Or(gpuNeverText(l, c), "not all of it together")
	switch c.Kind {
	case "capacity", "class":
		if text = "no " + c.Detail; l.Most > 0 {
			where := "in all"
			if c.Group != "" {
				where = "on one provider"
			}
			text = fmt.Sprintf("only %s=%d %s", c.Detail, l.Most, where)
		}
	case "traits":
		if text = "no trait " + detail; l.Most > 0 {
			text = fmt.Sprintf("only %d with trait %s", l.Most, detail)
		}
	case "forbidden_traits":
		text = "has trait " + c.Detail
	case "aggregates":
		text = "not in aggregate " + c.Detail
	case "forbidden_aggregates":
		text = "in aggregate " + c.Detail
	case "in_tree":
		text = "not in the tree of " + c.Detail
	case "root_traits":
		if text = "no trait " + c.Detail + " on the root"; strings.HasPrefix(c.Detail, "!") {
			text = "has trait " + c.Detail[1:] + " on the root"
		}
	}
	return text + ofGroup(c)
}

// PlaceNoun is what people call the places that a question is about.
func PlaceNoun(q wire.Question) string {
	switch {
	case q.Query != "" && q.InOne == "":
		return "tree"
	case q.InOne == "" || strings.ContainsFunc(q.InOne, func(r rune) bool { return r < 'a' || r > 'z' }):
		return "machine"
	}
	return q.InOne
}
