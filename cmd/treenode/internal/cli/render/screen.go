package render

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"golang.org/x/term"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// keyInterrupt is what a terminal in raw mode sends for Ctrl-C.
const keyInterrupt = 3

// Watch draws on the terminal's alternate screen, and calls refresh after each interval, until the user
// types q or Ctrl-C or ctx ends. An error of refresh is shown above the previous drawing.
func Watch(ctx context.Context, in io.Reader, out io.Writer, interval time.Duration, refresh func(context.Context) error, draw func(io.Writer) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		saved, err := term.MakeRaw(int(f.Fd()))
		if err != nil {
			return fmt.Errorf("cannot set up the terminal: %w", err)
		}
		defer func() { _ = term.Restore(int(f.Fd()), saved) }()
		go func() {
			waitForQuit(f)
			cancel()
		}()
	}
	fmt.Fprint(out, "\x1b[?1049h\x1b[?25l") // alternate screen, no cursor
	defer fmt.Fprint(out, "\x1b[?25h\x1b[?1049l")
	var failure error
	for ctx.Err() == nil {
		var b bytes.Buffer
		if failure != nil {
			fmt.Fprintf(&b, "not up to date: %s\n\n", treeview.Printable(failure.Error()))
		}
		width, height := 0, 0
		if f, ok := out.(*os.File); ok {
			width, height, _ = term.GetSize(int(f.Fd())) // without a size, nothing is cut
		}
		if err := draw(&Page{Writer: &b, width: width, height: max(0, height-1-strings.Count(b.String(), "\n"))}); err != nil {
			return err
		}
		fmt.Fprint(out, "\x1b[H"+fitScreen(b.String(), width, height)+"\x1b[J")
		select {
		case <-time.After(interval):
			failure = refresh(ctx)
		case <-ctx.Done():
		}
	}
	return nil
}

// Dimensions returns the columns and lines that a drawing on out should fit into; 0 means no limit. Only Watch
// limits the lines. If out is no terminal, $COLUMNS gives the width, as under watch(1).
func Dimensions(out io.Writer) (width, height int) {
	if page, ok := out.(*Page); ok && page.width > 0 {
		return page.width, page.height
	}
	if f, ok := unwrapPage(out).(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width, 0
		}
	}
	width, _ = strconv.Atoi(os.Getenv("COLUMNS")) // 0 if it is no number
	return max(0, width), 0
}

// waitForQuit returns when q or Ctrl-C is typed. A read of a terminal cannot be canceled, so it may
// outlive Watch.
func waitForQuit(in io.Reader) {
	key := make([]byte, 1)
	for {
		n, err := in.Read(key)
		quit := n == 1 && (key[0] == 'q' || key[0] == keyInterrupt)
		if err != nil || quit {
			return
		}
	}
}

// fitScreen cuts s to a screen, and ends its lines as a terminal in raw mode needs it. A size of 0
// means no limit.
func fitScreen(s string, width, height int) string {
	lines := strings.Split(strings.TrimSuffix(s, "\n"), "\n")
	if shown := height - 2; shown > 0 && len(lines) >= height {
		lines = append(lines[:shown], fmt.Sprintf("(%d more lines)", len(lines)-shown))
	}
	var b strings.Builder
	for _, line := range lines {
		if width > 0 {
			line = text.Trim(line, width)
		}
		b.WriteString(line + "\x1b[K\r\n")
	}
	return b.String()
}
