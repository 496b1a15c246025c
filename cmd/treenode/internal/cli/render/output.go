package render

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// Page is a writer for human-readable output, with table layout options.
type Page struct {
	io.Writer
	Wide          bool // show all columns and never wrap
	noWrap        bool // keep each table row on one line
	width, height int  // set by Watch
	// Hints, if not nil, adds the user's connection flags to the commands in a text.
	Hints func(text string) string
}

// Hint returns text, which suggests commands, as it should be written to out.
func Hint(out io.Writer, text string) string {
	if page, ok := out.(*Page); ok && page.Hints != nil {
		return page.Hints(text)
	}
	return text
}

// NoWrap returns a Page that writes to to and never wraps table rows. It inherits Wide from out.
func NoWrap(out, to io.Writer) *Page {
	p, ok := out.(*Page)
	return &Page{Writer: to, Wide: ok && p.Wide, noWrap: true}
}

// unwrapPage returns the writer underlying w if w is a Page, and otherwise w.
func unwrapPage(w io.Writer) io.Writer {
	if p, ok := w.(*Page); ok {
		return p.Writer
	}
	return w
}

// JSON prints value as indented JSON.
func JSON(out io.Writer, value any) error {
	e := json.NewEncoder(controlEscaper{out})
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(value)
}

// controlEscaper writes \u escapes for the characters that isUnescapedControl reports. It is for
// whole JSON or YAML documents that have them only in double quotes.
type controlEscaper struct{ out io.Writer }

func (e controlEscaper) Write(text []byte) (int, error) {
	var escaped []byte
	rest := text
	for at := bytes.IndexFunc(rest, isUnescapedControl); at >= 0; at = bytes.IndexFunc(rest, isUnescapedControl) {
		r, size := utf8.DecodeRune(rest[at:])
		escaped = fmt.Appendf(append(escaped, rest[:at]...), `\u%04x`, r)
		rest = rest[at+size:]
	}
	if escaped != nil {
		rest = append(escaped, rest...)
	}
	if _, err := e.out.Write(rest); err != nil {
		return 0, err
	}
	return len(text), nil
}

// isUnescapedControl reports whether a terminal may act on r, although encoders leave it as it is.
func isUnescapedControl(r rune) bool {
	return r > '~' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r))
}

// Names prints one name per line.
func Names(out io.Writer, names []string) error {
	var b strings.Builder
	for _, name := range names {
		b.WriteString(treeview.Printable(name) + "\n")
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := unwrapPage(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// UseColor reports whether output to w may use color.
func UseColor(w io.Writer) bool {
	return IsTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// Number formats an integer.
func Number[T int | int64 | uint64](n T) string { return strconv.FormatInt(int64(n), 10) }

// Ratio formats an allocation ratio with as few digits as possible.
func Ratio(r float64) string { return strconv.FormatFloat(r, 'g', -1, 64) }

const (
	// DefaultWidth is the line width if the output is not a terminal.
	DefaultWidth = 80
	// MaxWidth limits the width of prose, because longer lines are hard to read.
	MaxWidth = 120
)

// Width returns the terminal width of w, or DefaultWidth.
func Width(w io.Writer) int {
	if f, ok := unwrapPage(w).(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return DefaultWidth
}
