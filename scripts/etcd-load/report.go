package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// maxErrorTexts caps the distinct error messages kept per row.
const maxErrorTexts = 5

// row is one side's result in one round.
type row struct {
	Row        string   `json:"row"`
	Clients    int      `json:"clients"`
	PerSecond  float64  `json:"per_second"`
	P50Millis  float64  `json:"p50_millis"`
	P99Millis  float64  `json:"p99_millis"`
	Errors     int      `json:"errors"`
	ErrorTexts []string `json:"error_texts"`
}

// round is one measurement of both sides.
type round struct {
	etcd     []row
	version  string
	treenode benchReport
}

// systemResult holds one system's figures for a line: medians over the rounds.
type systemResult struct {
	PerSecond       float64   `json:"per_second"`
	PerSecondRounds []float64 `json:"per_second_rounds"`
	P50Millis       float64   `json:"p50_millis"`
	P99Millis       float64   `json:"p99_millis"`
	Errors          int       `json:"errors"`
	ErrorTexts      []string  `json:"error_texts,omitempty"`
}

// line compares the two sides. A ratio above 1 means that treenode is better; it is 0 if one side has
// no result.
type line struct {
	Row            string       `json:"row"`
	Clients        int          `json:"clients"`
	Treenode       systemResult `json:"treenode"`
	Etcd           systemResult `json:"etcd"`
	PerSecondRatio float64      `json:"per_second_ratio"`
	P50Ratio       float64      `json:"p50_ratio"`
}

// ratioRange returns the lowest and the highest ratio of the rates in one round.
func (l line) ratioRange() (lowest, highest float64) {
	var ratios []float64
	for i := range min(len(l.Treenode.PerSecondRounds), len(l.Etcd.PerSecondRounds)) {
		ratios = append(ratios, ratio(l.Treenode.PerSecondRounds[i], l.Etcd.PerSecondRounds[i]))
	}
	if len(ratios) == 0 {
		return 0, 0
	}
	return slices.Min(ratios), slices.Max(ratios)
}

// report holds all results.
type report struct {
	Machine         json.RawMessage `json:"machine,omitempty"`
	FdatasyncMillis float64         `json:"fdatasync_millis,omitzero"` // median over the rounds
	EtcdVersion     string          `json:"etcd_version"`
	Options         options         `json:"options"`
	Lines           []line          `json:"lines"`
}

func newReport(o options, rounds []round) report {
	r := report{Machine: rounds[0].treenode.Machine, EtcdVersion: rounds[0].version, Options: o}
	var flushes []float64
	for _, one := range rounds {
		flushes = append(flushes, one.treenode.fdatasyncMillis)
	}
	r.FdatasyncMillis = median(flushes)
	for _, first := range rounds[0].etcd {
		var etcd, treenode []row
		for _, one := range rounds {
			etcd = append(etcd, rowsNamed(one.etcd, first.Row)...)
			treenode = append(treenode, rowsNamed(one.treenode.Results[0].Rows, first.Row)...)
		}
		l := line{Row: first.Row, Clients: first.Clients, Treenode: newSystemResult(treenode), Etcd: newSystemResult(etcd)}
		l.PerSecondRatio = ratio(l.Treenode.PerSecond, l.Etcd.PerSecond)
		l.P50Ratio = ratio(l.Etcd.P50Millis, l.Treenode.P50Millis)
		r.Lines = append(r.Lines, l)
	}
	return r
}

func rowsNamed(rows []row, name string) []row {
	return slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.Row != name })
}

func newSystemResult(rows []row) (s systemResult) {
	var p50, p99 []float64
	for _, r := range rows {
		s.PerSecondRounds = append(s.PerSecondRounds, r.PerSecond)
		s.Errors += r.Errors
		for _, text := range r.ErrorTexts {
			if !slices.Contains(s.ErrorTexts, text) && len(s.ErrorTexts) < maxErrorTexts {
				s.ErrorTexts = append(s.ErrorTexts, text)
			}
		}
		if r.P50Millis > 0 {
			p50, p99 = append(p50, r.P50Millis), append(p99, r.P99Millis)
		}
	}
	s.PerSecond = median(s.PerSecondRounds)
	s.P50Millis = median(p50)
	s.P99Millis = median(p99)
	return s
}

// ratio returns a/b, or 0 if b is 0.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// median returns the median of values, or 0 if there are none.
func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	switch {
	case n == 0:
		return 0
	case n%2 == 1:
		return sorted[n/2]
	default:
		return (sorted[n/2-1] + sorted[n/2]) / 2
	}
}

// failed reports whether any request on either side failed.
func (r report) failed() bool {
	return slices.ContainsFunc(r.Lines, func(l line) bool { return l.Treenode.Errors+l.Etcd.Errors > 0 })
}

// latencyTable is table for independent callers, whose rate is the same on both sides.
func (r report) latencyTable(out io.Writer) error {
	var b, notes strings.Builder
	fmt.Fprintln(&b, "| call | treenode, p50 ms | p99 ms | etcd, p50 ms | p99 ms | ratio |\n|---|---:|---:|---:|---:|---:|")
	errors := 0
	for _, l := range r.Lines {
		fmt.Fprintf(&b, "| %s | %.1f | %.1f | %.1f | %.1f | %.2fx |\n", l.Row, l.Treenode.P50Millis, l.Treenode.P99Millis, l.Etcd.P50Millis, l.Etcd.P99Millis, l.P50Ratio)
		errors += l.Treenode.Errors + l.Etcd.Errors
		for _, text := range slices.Concat(l.Treenode.ErrorTexts, l.Etcd.ErrorTexts) {
			fmt.Fprintf(&notes, "%s: %s\n", l.Row, text)
		}
	}
	_, err := fmt.Fprintf(out, "%s\n- etcd %s; %d calls/s; medians of %d rounds of %v; errors: %d\n%s",
		&b, r.EtcdVersion, r.Options.Rate, r.Options.Rounds, r.Options.Duration, errors, &notes)
	return err
}

// table prints the Markdown table for docs/reference/figures.md.
func (r report) table(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintln(&b, "| row | treenode/s | p50 ms | p99 ms | etcd/s | p50 ms | p99 ms | ratio | range |\n|---|---:|---:|---:|---:|---:|---:|---:|---:|")
	printer := message.NewPrinter(language.English) // adds thousands separators
	errors := 0
	for _, l := range r.Lines {
		lowest, highest := l.ratioRange()
		b.WriteString(printer.Sprintf("| %s | %.0f | %.2f | %.2f | %.0f | %.2f | %.2f | %.2fx | %.2f to %.2f |\n", l.Row, l.Treenode.PerSecond, l.Treenode.P50Millis,
			l.Treenode.P99Millis, l.Etcd.PerSecond, l.Etcd.P50Millis, l.Etcd.P99Millis, l.PerSecondRatio, lowest, highest))
		errors += l.Treenode.Errors + l.Etcd.Errors
	}
	fmt.Fprintf(&b, "\n- etcd %s; medians of %d rounds of %v; fdatasync %.2f ms; errors: %d\n",
		r.EtcdVersion, r.Options.Rounds, r.Options.Duration, r.FdatasyncMillis, errors)
	for _, l := range r.Lines {
		if l.Row == "client-claims@1" && r.FdatasyncMillis > 0 {
			fmt.Fprintf(&b, "- p50 of one write, one client: treenode %.1f fdatasync, etcd %.1f\n",
				l.Treenode.P50Millis/r.FdatasyncMillis, l.Etcd.P50Millis/r.FdatasyncMillis)
		}
		for _, text := range append(l.Treenode.ErrorTexts, l.Etcd.ErrorTexts...) {
			fmt.Fprintf(&b, "%s: %s\n", l.Row, text)
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}
