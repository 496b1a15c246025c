package datacmd

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
)

// listEntries streams log entries, because a log may not fit in memory. JSON output has one entry
// per line.
func listEntries(s *session.Session, d *offline.Directory, wanted string) error {
	from, to, err := parseRange(wanted)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(s.Cmd.OutOrStdout())
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	seen := 0
	err = d.Entries(from, to, func(e offline.LogEntry) error {
		seen++
		switch s.Format {
		case "json":
			return lines.Encode(e)
		case "yaml":
			if _, err := io.WriteString(out, "---\n"); err != nil {
				return err
			}
			return render.YAML(out, e)
		}
		var b strings.Builder
		writeEntry(&b, e)
		_, err := io.WriteString(out, b.String())
		return err
	})
	if err == nil && seen == 0 {
		err = cmdutil.Usagef("--entries: the log has no entries in the range %s", wanted)
	}
	if flushed := out.Flush(); err == nil {
		err = flushed
	}
	return err
}

// writeEntry formats an entry as a header line and one line per command.
func writeEntry(b *strings.Builder, e offline.LogEntry) {
	fmt.Fprintf(b, "%d  term %d  %s", e.Index, e.Term, e.Kind)
	if !e.Time.IsZero() {
		fmt.Fprintf(b, "  %s", e.Time.Format(time.RFC3339Nano))
	}
	fmt.Fprintf(b, "  %d bytes", e.Bytes)
	if e.Marked != 0 {
		fmt.Fprintf(b, "  of index %d, digest %v", e.Marked, e.Digest)
	}
	b.WriteString("\n")
	for _, m := range e.Members {
		role := "voter"
		if !m.Voter {
			role = "nonvoter"
		}
		fmt.Fprintf(b, "  %s at %s, %s\n", treeview.Printable(m.RaftID), treeview.Printable(m.Peer), role)
	}
	for _, c := range e.Commands {
		fmt.Fprintf(b, "  %s:", c.RequestID)
		if c.Preconditions > 0 {
			fmt.Fprintf(b, " if %d preconditions hold,", c.Preconditions)
		}
		fmt.Fprintf(b, " %s", treeview.Printable(strings.Join(c.Ops, "; ")))
		if o := c.Origin; o != nil {
			fmt.Fprintf(b, ", by %s", treeview.Printable(o.User))
		}
		b.WriteString("\n")
	}
	if e.Unreadable != "" {
		fmt.Fprintf(b, "  CAN'T BE READ: %s\n", e.Unreadable)
	}
}
