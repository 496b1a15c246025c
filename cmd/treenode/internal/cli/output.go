package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"golang.org/x/term"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// show prints a value: as JSON or YAML for programs, else as people draws it.
func (s *session) show(value any, people func(out io.Writer) error) error {
	s.quiet()
	out := s.cmd.OutOrStdout()
	switch s.format {
	case "json":
		return printJSON(out, value)
	case "yaml":
		return printYAML(out, value)
	default:
		return people(&page{Writer: out, wide: s.wide || s.format == "wide"})
	}
}

// page is where results are printed for people.
type page struct {
	io.Writer
	wide bool // with everything, however long the lines get
	rows bool // each row of a table stays on one line
}

// unbroken is a page for a table whose rows stay on one line each, however long.
func unbroken(out, to io.Writer) *page {
	p, ok := out.(*page)
	return &page{to, ok && p.wide, true}
}

// beneath is what a page is printed to.
func beneath(w io.Writer) io.Writer {
	if p, ok := w.(*page); ok {
		return p.Writer
	}
	return w
}

func printJSON(out io.Writer, value any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(value)
}

// printTable prints rows below a head, in columns that fit the width. The columns
// named last are only there with -o wide.
func printTable(out io.Writer, head []string, rows [][]string, wide ...string) error {
	p, ok := out.(*page)
	all := ok && p.wide
	if !all && len(wide) > 0 {
		narrow := func(cells []string) []string {
			var kept []string
			for i, cell := range cells {
				if i >= len(head) || !slices.Contains(wide, head[i]) {
					kept = append(kept, cell)
				}
			}
			return kept
		}
		shown := make([][]string, len(rows))
		for i, r := range rows {
			shown[i] = narrow(r)
		}
		head, rows = narrow(head), shown
	}
	t := columns(rows)
	t.AppendHeader(row(head))
	if !all && !(ok && p.rows) {
		t.SetColumnConfigs(columnsThatFit(append([][]string{head}, rows...), widthOf(out)))
	}
	_, err := io.WriteString(out, t.Render()+"\n")
	return err
}

// columnGap is how many spaces are between columns.
const columnGap = 2

// brokenFrom is the width from which on a cell may be broken: "with its holder" reads as one word.
const brokenFrom = 16

// columnsThatFit makes columns narrower until a line fits, the widest ones first. Cells are
// broken between words only: nothing is cut off.
func columnsThatFit(rows [][]string, width int) []table.ColumnConfig {
	most := 0
	for _, r := range rows {
		most = max(most, len(r))
	}
	widths, least := make([]int, most), make([]int, most)
	for _, r := range rows {
		for i, cell := range r {
			cell = treeview.Printable(cell)
			widths[i] = max(widths[i], text.StringWidth(cell))
			if short := text.StringWidth(cell); short < brokenFrom {
				least[i] = max(least[i], short)
			}
			for word := range strings.FieldsSeq(cell) {
				least[i] = max(least[i], text.StringWidth(word))
			}
		}
	}
	total := -columnGap
	for _, w := range widths {
		total += w + columnGap
	}
	narrower := map[int]bool{}
	for total > width {
		widest := -1
		for i, w := range widths {
			if w > least[i] && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
		total--
		narrower[widest] = true
	}
	var configs []table.ColumnConfig
	for i, w := range widths {
		if narrower[i] {
			configs = append(configs, table.ColumnConfig{Number: i + 1, WidthMax: w, WidthMaxEnforcer: text.WrapSoft})
		}
	}
	return configs
}

// printPairs prints what something has, a name and a value in a line.
func printPairs(out io.Writer, pairs [][]string) error {
	_, err := io.WriteString(out, columns(pairs).Render()+"\n")
	return err
}

func columns(rows [][]string) table.Writer {
	t := table.NewWriter()
	style := table.StyleDefault
	style.Options = table.OptionsNoBordersAndSeparators
	style.Box.PaddingLeft, style.Box.PaddingRight = "", strings.Repeat(" ", columnGap)
	t.SetStyle(style)
	t.SuppressTrailingSpaces()
	for _, r := range rows {
		t.AppendRow(row(r))
	}
	return t
}

func row(cells []string) table.Row {
	r := make(table.Row, len(cells))
	for i, c := range cells {
		r[i] = treeview.Printable(c)
	}
	return r
}

// printNames prints one name in a line.
func printNames(out io.Writer, names []string) error {
	var b strings.Builder
	for _, name := range names {
		b.WriteString(treeview.Printable(name) + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// done prints the result of a mutation.
func (s *session) done(result wire.Result, err error) error {
	if err != nil {
		return err
	}
	return s.show(result, func(out io.Writer) error {
		var b strings.Builder
		if result.DryRun {
			b.WriteString(dryRunHead(result) + "\n")
		}
		called := s.namesFor(result.Changes)
		for i := range result.Changes {
			b.WriteString(changeLine(&result.Changes[i], called) + "\n")
		}
		if result.MoreChanges > 0 {
			fmt.Fprintf(&b, "and %d more\n", result.MoreChanges)
		}
		b.WriteString(s.overclaimed(&result))
		b.WriteString(outOfService(&result))
		b.WriteString(s.undo(&result))
		if result.DryRun {
			_, err := io.WriteString(out, b.String())
			return err
		}
		if result.Changes != nil && len(result.Changes) == 0 && !result.Replayed { // nil says that nobody knows
			b.WriteString("nothing changed: it was so already\n")
		}
		for _, created := range result.Created {
			b.WriteString("provider " + created + "\n")
		}
		once := ""
		if result.Replayed {
			once = ", had been done before"
		}
		fmt.Fprintf(&b, "done at index %d, revision %d, request id %s%s\n", result.Index, result.Revision, result.RequestID, once)
		_, err := io.WriteString(out, b.String())
		return err
	})
}

// terminal reports whether people watch what is written there.
func terminal(w io.Writer) bool {
	f, ok := beneath(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// colourful reports whether colours may be used there.
func colourful(w io.Writer) bool {
	return terminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

func number[T int | int64 | uint64](n T) string { return strconv.FormatInt(int64(n), 10) }

func ratio(r float64) string { return strconv.FormatFloat(r, 'g', -1, 64) }
