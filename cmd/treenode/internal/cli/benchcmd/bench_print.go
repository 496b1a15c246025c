package benchcmd

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/bench"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
)

var benchHead = []string{"row", "per second", "", "p50 ms", "p99 ms", "p99.9 ms", "answer kB", "runs", "errors"}

// benchCells are a row's cells below benchHead.
func benchCells(r bench.Row) []string {
	switch {
	case r.Skipped:
		return []string{r.Row, "skipped"}
	case r.LongerThanMillis > 0:
		return []string{r.Row, "no answer", "", "> " + figure(r.LongerThanMillis), "", "", "", render.Number(r.Runs), render.Number(r.Errors)}
	}
	size := ""
	if r.AnswerBytes > 0 {
		size = figure(float64(r.AnswerBytes) / 1000)
	}
	return []string{
		r.Row, figure(r.PerSecond), r.Unit, figure(r.P50Millis), figure(r.P99Millis), figure(r.P999Millis),
		size, render.Number(r.Runs), render.Number(r.Errors),
	}
}

// figure has three digits that say something, or all before the point.
func figure(f float64) string {
	if f >= 100 {
		return strconv.FormatFloat(f, 'f', 0, 64)
	}
	return strconv.FormatFloat(f, 'g', 3, 64)
}

// printBench prints the report for people.
func printBench(out io.Writer, r Report) error {
	m := r.Machine
	if err := render.Pairs(out, [][]string{
		{"machine", fmt.Sprintf("%d cores, %s", m.Cores, m.CPU)},
		{"memory", fmt.Sprintf("%.1f GiB", float64(m.MemoryBytes)/(1<<30))},
		{"kernel", m.Kernel},
		{"fdatasync", fmt.Sprintf("%s ms in %s", figure(m.FdatasyncMillis), m.FdatasyncMeasured)},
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
		if err := render.Table(out, benchHead, rows); err != nil {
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
		least := ""
		if ratio.AtLeast {
			least = "> "
		}
		rows = append(rows, []string{ratio.Row, least + figure(ratio.PerSecond), least + figure(ratio.Latency)})
	}
	return render.Table(out, []string{"row", "rate", "p50"}, rows)
}

// printBenchMarkdown prints the tables that docs/figures.md takes over: milliseconds, and
// beside a second service how many times better the first is.
func printBenchMarkdown(out io.Writer, r Report) error {
	var b strings.Builder
	line := func(cells ...string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	head, second, ratios := []string{"row"}, map[string]bench.Row{}, map[string]string{}
	head = append(head, "treenode/s", "p50 ms", "p99 ms")
	if len(r.Results) == 2 {
		head = append(head, "the other/s", "p50 ms", "p99 ms", "ratio")
		for _, row := range r.Results[1].Rows {
			second[row.Row] = row
		}
	}
	for _, ratio := range r.Ratios {
		ratios[ratio.Row] = figure(ratio.PerSecond) + "x"
		if ratio.AtLeast {
			ratios[ratio.Row] = "> " + ratios[ratio.Row]
		}
	}
	line(head...)
	b.WriteString("|---" + strings.Repeat("|---:", len(head)-1) + "|\n")
	for _, row := range r.Results[0].Rows {
		cells := append([]string{row.Row}, rateAndLatency(row)...)
		if len(r.Results) == 2 {
			cells = append(append(cells, rateAndLatency(second[row.Row])...), ratios[row.Row])
		}
		line(cells...)
	}
	fmt.Fprintf(&b, "\n- medians of %d runs of %v; fdatasync %s ms\n", r.Options.Runs, r.Options.Duration, figure(r.Machine.FdatasyncMillis))
	_, err := io.WriteString(out, b.String())
	return err
}

// rateAndLatency are three cells; "-" stands for what was not measured.
func rateAndLatency(r bench.Row) []string {
	switch {
	case r.LongerThanMillis > 0:
		return []string{"-", "> " + figure(r.LongerThanMillis), "-"}
	case r.Runs == 0:
		return []string{"-", "-", "-"}
	}
	return []string{figure(r.PerSecond), figure(r.P50Millis), figure(r.P99Millis)}
}

// listWorkloads prints what --list asks for.
func listWorkloads(out io.Writer, o benchFlags) error {
	all := bench.Workloads(o.Options)
	if o.output == "json" {
		return render.JSON(out, all)
	}
	var rows [][]string
	for _, w := range all {
		about := w.About
		if w.Asked {
			about += " (when asked)"
		}
		rows = append(rows, []string{w.Name, about}, []string{"", "rows: " + strings.Join(w.Rows, " ")})
	}
	return render.Table(out, []string{"workload", "what"}, rows)
}
