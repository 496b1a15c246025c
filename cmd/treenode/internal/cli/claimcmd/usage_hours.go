package claimcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxGapsShown limits the gaps that are listed below the table.
const maxGapsShown = 5

// hoursParts are the values of --by with --since.
var hoursParts = []string{wire.ByUser, wire.ByProject, wire.ByModel}

// showHours implements "usage --since".
func showHours(ctx context.Context, s *session.Session, filter wire.UsageQuery, since, until string) error {
	for _, flag := range []string{"type", "below", "after"} {
		if s.Cmd.Flags().Changed(flag) {
			return cmdutil.Usagef("--%s: cannot be combined with --since", flag)
		}
	}
	q := client.HoursQuery{By: filter.By, User: filter.User, Project: filter.Project, ResourceClass: filter.ResourceClass, Limit: int(filter.Limit)}
	var err error
	q.Since, q.Until, err = cmdutil.ParsePeriod(since, until)
	if err != nil {
		return err
	}
	resp, err := queryAuditingNode(ctx, s, func(ctx context.Context) (wire.UsageHours, error) { return s.UsageHours(ctx, q) })
	if err != nil {
		return err
	}
	return s.Show(resp, func(out io.Writer) error {
		if s.Format == session.FormatCSV {
			return printHoursCSV(out, s.Cmd.ErrOrStderr(), &resp)
		}
		return printHours(out, &resp)
	})
}

// queryAuditingNode runs a query, and tries the other endpoints if the first node keeps no audit log.
func queryAuditingNode[T wire.UsageHours | wire.UsageReport](ctx context.Context, s *session.Session, query func(context.Context) (T, error)) (T, error) {
	resp, err := query(ctx)
	for _, endpoint := range s.Endpoints() {
		if client.CodeOf(err) != wire.CodeNotFound {
			break
		}
		if other, otherErr := query(client.WithEndpoint(ctx, endpoint)); otherErr == nil {
			resp, err = other, nil
		}
	}
	return resp, err
}

// hoursGroup returns the table cells for the --by columns of a sum.
func hoursGroup(by []string, sum wire.HoursSum) []string {
	cells := make([]string, len(by))
	for i, part := range by {
		cells[i] = map[string]string{wire.ByUser: sum.User, wire.ByProject: sum.Project, wire.ByModel: sum.Model}[part]
	}
	return cells
}

func hoursUnit(class string) string {
	if class == gpu.Class {
		return "GPU-hours"
	}
	return class + "-hours"
}

func printHours(out io.Writer, resp *wire.UsageHours) error {
	unit := hoursUnit(resp.ResourceClass)
	summary := "No " + unit
	if len(resp.Sums) > 0 {
		total := formatHours(resp.Total)
		width := max(len(total), len(unit))
		rows := make([][]string, len(resp.Sums))
		for i, sum := range resp.Sums {
			rows[i] = append(hoursGroup(resp.By, sum), fmt.Sprintf("%*s", width, formatHours(sum.Hours)), fmt.Sprintf("%4.0f%%", 100*sum.Hours/resp.Total))
		}
		if err := render.Table(render.NoWrap(out, out), append(slices.Clone(resp.By), unit, "share"), rows); err != nil {
			return err
		}
		summary = "\n" + total + " " + unit
	}
	_, err := fmt.Fprintf(out, "%s from %s to %s (%s).\n%s", summary, localTime(resp.Since), localTime(resp.Until),
		render.Duration(resp.Until.Sub(resp.Since)), hoursNotes(resp))
	return err
}

// printHoursCSV puts the period in every row, so that it survives in a spreadsheet. The notes go to
// stderr.
func printHoursCSV(out, stderr io.Writer, resp *wire.UsageHours) error {
	rows := make([][]string, len(resp.Sums))
	for i, sum := range resp.Sums {
		rows[i] = append(hoursGroup(resp.By, sum), resp.ResourceClass, strconv.FormatFloat(sum.Hours, 'f', 4, 64),
			render.Timestamp(resp.Since), render.Timestamp(resp.Until))
	}
	if err := render.CSV(out, append(slices.Clone(resp.By), "class", "hours", "since", "until"), rows); err != nil {
		return err
	}
	_, err := io.WriteString(stderr, hoursNotes(resp))
	return err
}

func formatHours(hours float64) string {
	if hours < 0.05 {
		return "<0.1"
	}
	return strconv.FormatFloat(hours, 'f', 1, 64)
}

func localTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04") } //nolint:gosmopolitan // for the reader

// hoursNotes returns a line for everything that the sums leave out.
func hoursNotes(resp *wire.UsageHours) string {
	var b strings.Builder
	node := treeview.Printable(resp.Node)
	switch resp.Shortened {
	case wire.HoursAuditStart:
		render.Linef(&b, "Note: the audit log of node %s has nothing before %s, so earlier usage is not counted.", node, localTime(resp.Since))
	case wire.HoursReadLimit:
		render.Linef(&b, "Note: the audit log of node %s is too long to read in full, so usage before %s is not counted.", node, localTime(resp.Since))
	}
	if len(resp.Gaps) > 0 {
		render.Linef(&b, "Note: the sums may be too low, because the audit log of node %s has %s:", node, phrase.Count(len(resp.Gaps), "gap"))
	}
	for _, g := range resp.Gaps[:min(len(resp.Gaps), maxGapsShown)] {
		if g.Truncated {
			render.Linef(&b, "  %s: a change is not recorded in full", localTime(g.From))
		} else {
			render.Linef(&b, "  %s to %s: not recorded on this node; try another with --endpoint", localTime(g.From), localTime(g.To))
		}
	}
	if len(resp.Gaps) > maxGapsShown {
		render.Linef(&b, "  and %d more, which -o json lists", len(resp.Gaps)-maxGapsShown)
	}
	if resp.Omitted > 0 {
		render.Linef(&b, "Note: there are %d more rows; raise --limit to see them.", resp.Omitted)
	}
	return b.String()
}
