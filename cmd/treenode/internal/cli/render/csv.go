package render

import (
	"encoding/csv"
	"io"
	"strings"
	"unicode"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// CSV prints a header and rows as comma-separated values. Control characters are escaped as in a table,
// and no cell is a formula to a spreadsheet.
func CSV(out io.Writer, header []string, rows [][]string) error {
	records := [][]string{header}
	for _, r := range rows {
		record := make([]string, len(r))
		for i, cell := range r {
			record[i] = defuseFormulas(treeview.Printable(cell))
		}
		records = append(records, record)
	}
	return csv.NewWriter(out).WriteAll(records)
}

// formulaSigns start a formula. Some spreadsheets also accept the full-width forms.
const formulaSigns = "=+-@＝＋－＠"

// defuseFormulas puts an apostrophe before a cell that starts like a formula. It does the same after
// each semicolon, because spreadsheets in many locales split cells there.
func defuseFormulas(cell string) string {
	parts := strings.Split(cell, ";")
	for i, part := range parts {
		start := strings.TrimLeftFunc(part, func(r rune) bool { return unicode.IsSpace(r) || r == '"' })
		if strings.IndexAny(start, formulaSigns) == 0 {
			parts[i] = "'" + part
		}
	}
	return strings.Join(parts, ";")
}
