package statuscmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

const (
	columnGap = 2
	// minCutWidth is the width down to which a column is cut.
	minCutWidth = 12
	// expendable lists the columns that a narrow screen drops, in that order.
	expendable = "RUNNING,COMMAND,MODEL,ENDS,OUT OF SERVICE,NO CLAIM"
)

// table lays out rows, of which the first is the header.
func (s screen) table(rows [][]string) string { return s.layOut(rows[0], rows, expendable) }

// layOut aligns rows in the named columns, and escapes every cell. Unlike render.Table, it lets the last
// cell of a short row run across the remaining columns, and it never wraps a row. A cell beyond the
// columns is a remark on its row.
//
// If the screen is too narrow, it cuts the column COMMAND, then drops the columns in the comma-separated
// list drop, and then cuts the widest of the rest, except ID.
func (s screen) layOut(columns []string, rows [][]string, drop string) string {
	columns = slices.Clone(columns)
	widths := make([]int, len(columns)) // 0 for a column that is empty or dropped
	for _, row := range rows {
		for i := range row {
			row[i] = treeview.Printable(row[i])
			runsAcross := i == len(row)-1 && len(row) < len(columns)
			if i < len(columns) && !runsAcross {
				widths[i] = max(widths[i], min(text.StringWidth(row[i]), render.MaxColumnWidth))
			}
		}
	}
	if s.width > 0 {
		fitColumns(columns, widths, s.width, strings.Split(drop, ","))
	}
	var b strings.Builder
	for _, row := range rows {
		line := ""
		for i, cell := range row {
			switch {
			case i >= len(columns):
				line = strings.TrimRight(line, " ") + " " + cell
			case i == len(row)-1 && i < len(columns)-1:
				line += cell
			case widths[i] > 0:
				if s.width > 0 {
					cell = cut(cell, widths[i])
				}
				line += cell + strings.Repeat(" ", max(0, widths[i]-text.StringWidth(cell))+columnGap)
			}
		}
		b.WriteString(cut(strings.TrimRight(line, " "), s.width) + "\n")
	}
	return b.String()
}

// fitColumns reduces widths until the columns fit into room, if they can.
func fitColumns(columns []string, widths []int, room int, drop []string) {
	excess := func() int {
		sum := -columnGap
		for _, width := range widths {
			if width > 0 {
				sum += width + columnGap
			}
		}
		return sum - room
	}
	command := slices.Index(columns, "COMMAND")
	for _, name := range drop {
		if command >= 0 && excess() > 0 && widths[command]-excess() >= minCutWidth {
			widths[command] -= excess()
		}
		if i := slices.Index(columns, name); i >= 0 && excess() > 0 {
			widths[i] = 0
		}
	}
	cuttable := widths
	if columns[len(columns)-1] == "ID" { // elsewhere, IDs are narrower than minCutWidth
		cuttable = widths[:len(widths)-1]
	}
	for excess() > 0 && slices.Max(cuttable) > minCutWidth {
		cuttable[slices.Index(cuttable, slices.Max(cuttable))]--
	}
}

// cut shortens s to a width, and marks that. A width of 0 means no limit.
func cut(s string, width int) string {
	if width == 0 || text.StringWidth(s) <= width {
		return s
	}
	used := 0
	for i, r := range s {
		if used += text.RuneWidth(r); used >= width {
			return s[:i] + "…"
		}
	}
	return s
}

// fitLines joins two texts, and cuts them to a height; 0 means no limit. The second gets half of the
// height, or more if the first leaves it.
func fitLines(first, second string, height int) string {
	if first == "" || second == "" {
		return cutLines(first+second, height)
	}
	if height > 0 {
		height-- // the empty line between them
		second = cutLines(second, max(1, (height+1)/2, height-strings.Count(first, "\n")))
		first = cutLines(first, max(1, height-strings.Count(second, "\n")))
	}
	return first + "\n" + second
}

// cutLines keeps at most limit lines, of which the last counts the omitted ones. 0 means no limit.
func cutLines(s string, limit int) string {
	lines := slices.Collect(strings.Lines(s))
	if limit == 0 || len(lines) <= limit {
		return s
	}
	return strings.Join(lines[:limit-1], "") + fmt.Sprintf("(%d more lines)\n", len(lines)-limit+1)
}
