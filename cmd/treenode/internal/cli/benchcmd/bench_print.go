package benchcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/bench"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

var benchHeader = []string{"row", "per second", "", "p50 ms", "p99 ms", "p99.9 ms", "answer kB", "runs", "errors"}

// benchCells formats a row for the columns in benchHeader.
func benchCells(r bench.Row) []string {
	switch {
	case r.Skipped:
		return []string{r.Row, "skipped"}
	case r.LongerThanMillis > 0:
		return []string{r.Row, "no answer", "", "> " + formatNumber(r.LongerThanMillis), "", "", "", render.Number(r.Runs), render.Number(r.Errors)}
	}
	size := ""
	if r.AnswerBytes > 0 {
		size = formatNumber(float64(r.AnswerBytes) / 1000)
	}
	return []string{
		r.Row, formatNumber(r.PerSecond), r.Unit, formatNumber(r.P50Millis), formatNumber(r.P99Millis), formatNumber(r.P999Millis),
		size, render.Number(r.Runs), render.Number(r.Errors),
	}
}

// formatNumber formats f with three significant digits, or as an integer from 100 up.
func formatNumber(f float64) string {
	if f >= 100 {
		return strconv.FormatFloat(f, 'f', 0, 64)
	}
	return strconv.FormatFloat(f, 'g', 3, 64)
}

// printBench prints the report as tables.
func printBench(out io.Writer, r Report) error {
	m := r.Machine
	if err := render.Pairs(out, [][]string{
		{"machine", fmt.Sprintf("%d cores, %s", m.Cores, m.CPU)},
		{"memory", fmt.Sprintf("%.1f GiB", float64(m.MemoryBytes)/(1<<30))},
		{"kernel", m.Kernel},
		{"fdatasync", fmt.Sprintf("%s ms in %s", formatNumber(m.FdatasyncMillis), m.FdatasyncMeasured)},
		{"go", m.Go},
		{"treenode", m.Treenode},
		{"runs", fmt.Sprintf("medians of %d, %v each, after %v; figures in milliseconds", r.Options.Runs, r.Options.Duration, r.Options.WarmUp)},
	}); err != nil {
		return err
	}
	for _, result := range r.Results {
		fmt.Fprintf(out, "\n%s\n", result.Name)
		var rows [][]string
		for _, row := range result.Rows {
			rows = append(rows, benchCells(row))
		}
		if err := render.Table(out, benchHeader, rows); err != nil {
			return err
		}
		for _, row := range result.Rows {
			for _, text := range row.ErrorTexts {
				fmt.Fprintf(out, "%s: error: %s\n", row.Row, strings.ReplaceAll(text, "\n", " "))
			}
		}
	}
	if len(r.Ratios) == 0 {
		return nil
	}
	fmt.Fprintf(out, "\nhow many times better %s is than %s\n", r.Results[0].Name, r.Results[1].Name)
	var rows [][]string
	for _, ratio := range r.Ratios {
		prefix := ""
		if ratio.AtLeast {
			prefix = "> "
		}
		rows = append(rows, []string{ratio.Row, prefix + formatNumber(ratio.PerSecond), prefix + formatNumber(ratio.Latency)})
	}
	return render.Table(out, []string{"row", "rate", "p50"}, rows)
}

// printBenchMarkdown prints the tables for docs/reference/figures.md, with a ratio column if there is a
// second service.
func printBenchMarkdown(out io.Writer, r Report) error {
	var b strings.Builder
	line := func(cells ...string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	header, second, ratios := []string{"row"}, map[string]bench.Row{}, map[string]string{}
	header = append(header, "treenode/s", "p50 ms", "p99 ms")
	if len(r.Results) == 2 {
		header = append(header, "the other/s", "p50 ms", "p99 ms", "ratio")
		for _, row := range r.Results[1].Rows {
			second[row.Row] = row
		}
	}
	for _, ratio := range r.Ratios {
		ratios[ratio.Row] = formatNumber(ratio.PerSecond) + "x"
		if ratio.AtLeast {
			ratios[ratio.Row] = "> " + ratios[ratio.Row]
		}
	}
	line(header...)
	b.WriteString("|---" + strings.Repeat("|---:", len(header)-1) + "|\n")
	for _, row := range r.Results[0].Rows {
		cells := append([]string{row.Row}, rateAndLatency(row)...)
		if len(r.Results) == 2 {
			cells = append(append(cells, rateAndLatency(second[row.Row])...), ratios[row.Row])
		}
		line(cells...)
	}
	fmt.Fprintf(&b, "\n- medians of %d runs of %v; fdatasync %s ms\n", r.Options.Runs, r.Options.Duration, formatNumber(r.Machine.FdatasyncMillis))
	_, err := io.WriteString(out, b.String())
	return err
}

// rateAndLatency returns the rate, p50 and p99 cells. "-" means not measured.
func rateAndLatency(r bench.Row) []string {
	switch {
	case r.LongerThanMillis > 0:
		return []string{"-", "> " + formatNumber(r.LongerThanMillis), "-"}
	case r.Runs == 0:
		return []string{"-", "-", "-"}
	}
	return []string{formatNumber(r.PerSecond), formatNumber(r.P50Millis), formatNumber(r.P99Millis)}
}

// listWorkloads implements --list.
func listWorkloads(out io.Writer, o benchFlags) error {
	all := bench.Workloads(o.Options)
	if o.output == "json" {
		return render.JSON(out, all)
	}
	var rows [][]string
	for _, w := range all {
		about := w.About
		if w.Asked {
			about += " (optional)"
		}
		rows = append(rows, []string{w.Name, about}, []string{"", "rows: " + strings.Join(w.Rows, " ")})
	}
	return render.Table(out, []string{"workload", "what"}, rows)
}
