package statuscmd

import (
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// table aligns rows in columns, and escapes every cell. Unlike render.Table, it lets the last cell of a
// short row run across the remaining columns, and it never wraps a row.
func table(rows [][]string) string {
	var widths []int
	for _, row := range rows {
		for i := range row {
			row[i] = treeview.Printable(row[i])
			if i == len(widths) {
				widths = append(widths, 0)
			}
			if i < len(row)-1 {
				widths[i] = max(widths[i], text.StringWidth(row[i]))
			}
		}
	}
	var b strings.Builder
	for _, row := range rows {
		var line strings.Builder
		for i, cell := range row {
			line.WriteString(cell)
			if widths[i] > 0 { // an empty column takes no space
				line.WriteString(strings.Repeat(" ", max(0, widths[i]-text.StringWidth(cell))+2))
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	return b.String()
}
