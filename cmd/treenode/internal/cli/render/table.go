package render

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

const (
	// columnGap is how many spaces are between columns.
	columnGap = 2
	// minWrapWidth is the shortest cell that may be wrapped, so that "with its holder" stays on one line.
	minWrapWidth = 16
	// MaxColumnWidth is the width of the longest cell that other rows are aligned with. A longer one shifts only the rest
	// of its own row, so that it does not inflate the whole table.
	MaxColumnWidth = 200
)

// Table prints a header and rows, wrapped to the output width. The columns named in wide appear
// only with -o wide.
func Table(out io.Writer, header []string, rows [][]string, wide ...string) error {
	p, ok := out.(*Page)
	all := ok && p.Wide
	if !all && len(wide) > 0 {
		narrow := func(cells []string) []string {
			var kept []string
			for i, cell := range cells {
				if i >= len(header) || !slices.Contains(wide, header[i]) {
					kept = append(kept, cell)
				}
			}
			return kept
		}
		shown := make([][]string, len(rows))
		for i, r := range rows {
			shown[i] = narrow(r)
		}
		header, rows = narrow(header), shown
	}
	titles := make([]string, len(header))
	for i, title := range header {
		titles[i] = strings.ToUpper(title)
	}
	width := Width(out)
	if all || (ok && p.noWrap) {
		width = 0
	}
	return writeColumns(out, append([][]string{titles}, rows...), width)
}

// Pairs prints one name and value per line, aligned.
func Pairs(out io.Writer, pairs [][]string) error { return writeColumns(out, pairs, 0) }

// writeColumns aligns rows, and wraps their cells to fit a width, unless that is 0. Cells wrap only between words and
// are never truncated.
func writeColumns(out io.Writer, rows [][]string, width int) error {
	widths, w := columnWidths(rows, width), bufio.NewWriter(out)
	var cells [][]string // the lines of each cell of a row
	var line []byte
	for _, row := range rows {
		height := 1
		cells = cells[:0]
		for i, cell := range row {
			cell = treeview.Printable(cell)
			if width > 0 && text.StringWidth(cell) > widths[i] && minWidthOf(cell) <= widths[i] {
				cell = text.WrapSoft(cell, widths[i])
			}
			cells = append(cells, strings.Split(cell, "\n"))
			height = max(height, len(cells[i]))
		}
		for n := range height {
			line = line[:0]
			for i, lines := range cells {
				part := ""
				if n < len(lines) {
					part = lines[n]
				}
				line = append(line, part...)
				for range max(0, widths[i]-text.StringWidth(part)) + columnGap {
					line = append(line, ' ')
				}
			}
			_, _ = w.Write(append(bytes.TrimRight(line, " "), '\n')) // Flush returns the error
		}
	}
	return w.Flush()
}

// columnWidths returns the widths of the columns. It narrows the widest until a row fits in width, unless that is 0.
func columnWidths(rows [][]string, width int) []int {
	var widths, minWidths []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths, minWidths = append(widths, 0), append(minWidths, 0)
			}
			cell = treeview.Printable(cell)
			full := text.StringWidth(cell)
			least := full
			if width > 0 {
				least = minWidthOf(cell)
			}
			if least <= MaxColumnWidth {
				widths[i], minWidths[i] = max(widths[i], min(full, MaxColumnWidth)), max(minWidths[i], least)
			}
		}
	}
	total := -columnGap
	for _, w := range widths {
		total += w + columnGap
	}
	for ; total > width; total-- {
		widest := -1
		for i, w := range widths {
			if w > minWidths[i] && (widest < 0 || w > widths[widest]) {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// minWidthOf returns the width to which a cell can be wrapped.
func minWidthOf(cell string) (width int) {
	if short := text.StringWidth(cell); short < minWrapWidth {
		return short
	}
	for word := range strings.FieldsSeq(cell) {
		width = max(width, text.StringWidth(word))
	}
	return width
}
