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
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// defaultReportSince is the value of --since for a report.
	defaultReportSince = "90d"
	// weekColumnsWidth is the usual width of the table of weeks, without the columns of the models.
	weekColumnsWidth = 64
	// allModels names the rows for all GPUs together.
	allModels = "all"
)

// showReport implements "usage --report".
func showReport(ctx context.Context, s *session.Session, since, until string) error {
	for _, flag := range []string{"by", "user", "project", "type", "class", "below", "after", "limit"} {
		if s.Cmd.Flags().Changed(flag) {
			return cmdutil.Usagef("--%s: cannot be combined with --report, which covers all GPUs", flag)
		}
	}
	if !s.Cmd.Flags().Changed("since") {
		since = defaultReportSince
	}
	from, to, err := cmdutil.ParsePeriod(since, until)
	if err != nil {
		return err
	}
	report, err := queryAuditingNode(ctx, s, func(ctx context.Context) (wire.UsageReport, error) { return s.UsageReport(ctx, from, to) })
	if client.CodeOf(err) == wire.CodeNotFound {
		return fmt.Errorf("the report needs a node that keeps an audit log: %w", err)
	}
	if err != nil {
		return err
	}
	return s.Show(report, func(out io.Writer) error {
		if s.Format == session.FormatCSV {
			return printReportCSV(out, s.Cmd.ErrOrStderr(), &report)
		}
		return printReport(out, &report)
	})
}

func printReport(out io.Writer, r *wire.UsageReport) error {
	if len(r.Models) == 0 {
		_, err := fmt.Fprintf(out, "No GPUs are recorded in this period.\n%s", reportNotes(r))
		return err
	}
	render.Linef(out, "GPUs from %s to %s (%s):\n", localTime(r.Since), localTime(r.Until), render.Duration(r.Until.Sub(r.Since)))
	var rows [][]string
	for i := range r.Models {
		rows = append(rows, reportRow(r.Models[i].Model, &r.Models[i].Total))
	}
	if len(r.Models) > 1 {
		rows = append(rows, reportRow(allModels, &r.All.Total))
	}
	if err := render.Table(render.NoWrap(out, out), reportHeader("model"), rows); err != nil {
		return err
	}
	fmt.Fprintln(out)
	if err := printWeeks(out, r); err != nil {
		return err
	}
	legend := "\nCLAIMED is the share of the capacity, which includes GPUs out of service. A\n" +
		"model's column has its claimed share. WORKED is the mean utilization of the\n" +
		"claimed GPUs. Nine in ten jobs waited for at most P90 WAIT.\n"
	_, err := io.WriteString(out, legend+reportNotes(r))
	return err
}

// printWeeks prints a row for each week. If there are several models, it adds the claimed share of each.
func printWeeks(out io.Writer, r *wire.UsageReport) error {
	rows := make([][]string, len(r.All.Weeks))
	for i := range rows {
		week := &r.All.Weeks[i]
		rows[i] = reportRow(week.Since.UTC().Format(time.DateOnly), week)
	}
	var models []string
	if len(r.Models) > 1 {
		for _, series := range r.Models {
			models = append(models, treeview.Printable(series.Model))
			for i := range rows {
				rows[i] = append(rows[i], formatPercent(series.Weeks[i].ClaimedPercent))
			}
		}
	}
	var wide []string // the columns for which the terminal has no room
	room, _ := render.Dimensions(out)
	width := weekColumnsWidth
	for _, model := range models {
		width += len("  " + model)
		if room > 0 && width > room {
			wide = append(wide, model)
		}
	}
	return render.Table(render.NoWrap(out, out), append(reportHeader("week"), models...), rows, wide...)
}

func reportHeader(first string) []string {
	return []string{first, "gpus", "claimed", "worked", "jobs", "median wait", "p90 wait"}
}

func reportRow(label string, p *wire.UsagePeriod) []string {
	meanGPUs := p.CapacityHours / p.Until.Sub(p.Since).Hours()
	return []string{
		label, strings.TrimSuffix(fmt.Sprintf("%.1f", meanGPUs), ".0"), formatPercent(p.ClaimedPercent), formatPercent(p.WorkedPercent),
		render.Number(p.Jobs), formatWait(p.MedianWaitSeconds), formatWait(p.P90WaitSeconds),
	}
}

func formatPercent(percent *float64) string {
	if percent == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f%%", *percent)
}

func formatWait(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	return render.Duration(time.Duration(*seconds * float64(time.Second)))
}

// printReportCSV prints the total and the weeks of each model. An unknown figure is empty. The notes go to stderr.
func printReportCSV(out, stderr io.Writer, r *wire.UsageReport) error {
	all := r.All
	all.Model = allModels
	var rows [][]string
	for _, series := range append(slices.Clone(r.Models), all) {
		rows = append(rows, reportCSVRow(series.Model, "total", &series.Total))
		for i := range series.Weeks {
			rows = append(rows, reportCSVRow(series.Model, "week", &series.Weeks[i]))
		}
	}
	header := []string{
		"model", "period", "since", "until", "capacity_hours", "claimed_hours", "claimed_percent", "measured_hours", "worked_percent",
		"jobs", "median_wait_seconds", "p90_wait_seconds",
	}
	if err := render.CSV(out, header, rows); err != nil {
		return err
	}
	_, err := io.WriteString(stderr, reportNotes(r))
	return err
}

func reportCSVRow(model, period string, p *wire.UsagePeriod) []string {
	cell := func(value *float64) string {
		if value == nil {
			return ""
		}
		return strconv.FormatFloat(*value, 'f', 2, 64)
	}
	return []string{
		model, period, render.Timestamp(p.Since), render.Timestamp(p.Until), cell(&p.CapacityHours), cell(&p.ClaimedHours), cell(p.ClaimedPercent),
		cell(&p.MeasuredHours), cell(p.WorkedPercent), render.Number(p.Jobs), cell(p.MedianWaitSeconds), cell(p.P90WaitSeconds),
	}
}

// reportNotes returns a line for everything that a report could not count.
func reportNotes(r *wire.UsageReport) string {
	var b strings.Builder
	if total := &r.All.Total; total.MeasuredHours < total.ClaimedHours {
		render.Linef(&b, "Note: WORKED leaves out %s of the %s claimed GPU-hours, which have no measurement.",
			formatHours(total.ClaimedHours-total.MeasuredHours), formatHours(total.ClaimedHours))
	}
	if anyPeriod(r, func(p wire.UsagePeriod) bool { return p.ClaimedHours > 0 && p.WorkedPercent == nil }) {
		b.WriteString("Note: a row has no WORKED if under half of its claimed hours are measured. Running jobs and interrupted parts are not.\n")
	}
	var included, omitted []string
	if r.WaitingJobs > 0 {
		included = append(included, phrase.Count(r.WaitingJobs, "job")+" still waiting")
	}
	if r.UnstartedJobs > 0 {
		included = append(included, phrase.Count(r.UnstartedJobs, "job")+" that never started")
	}
	if len(included) > 0 {
		render.Linef(&b, "Note: the waits include the time so far of %s.", strings.Join(included, ", and of "))
	}
	if r.BlockedJobs > 0 {
		omitted = append(omitted, phrase.Count(r.BlockedJobs, "job")+" with --after or --max-running")
	}
	if r.RequeuedJobs > 0 {
		omitted = append(omitted, phrase.Count(r.RequeuedJobs, "requeued job"))
	}
	if r.UnrecordedHours > 0 {
		omitted = append(omitted, "claims without a job record ("+formatHours(r.UnrecordedHours)+" GPU-hours)")
	}
	if len(omitted) > 0 {
		render.Linef(&b, "Note: the waits leave out %s.", strings.Join(omitted, "; "))
	}
	if len(omitted) > 0 && anyPeriod(r, func(p wire.UsagePeriod) bool { return p.P90WaitSeconds == nil }) {
		b.WriteString("Note: a row has no waits if most of its jobs are left out.\n")
	}
	return b.String() + hoursNotes(&wire.UsageHours{Node: r.Node, Since: r.Since, Shortened: r.Shortened, Gaps: r.Gaps})
}

// anyPeriod reports whether the total or a week of any series satisfies f.
func anyPeriod(r *wire.UsageReport, f func(wire.UsagePeriod) bool) bool {
	inSeries := func(s wire.UsageSeries) bool { return f(s.Total) || slices.ContainsFunc(s.Weeks, f) }
	return inSeries(r.All) || slices.ContainsFunc(r.Models, inSeries)
}
