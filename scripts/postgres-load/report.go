package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

// The stores, in the order in which they take turns.
const (
	asRange = iota
	asFoundRange
	asProviders
	inPostgres
	numStores
)

var storeNames = [numStores]string{"range", "found range", "providers", "PostgreSQL"}

// result is one run of one store.
type result struct {
	done, failed int64
	elapsed      time.Duration
}

func (r result) rate() float64 { return float64(r.done) / r.elapsed.Seconds() }

// row has all runs of all stores for one pool and number of callers.
type row struct {
	size, percent, callers int
	results                [numStores][runs]result
}

// rate returns the geometric mean of a store's runs.
func (r row) rate(store int) float64 { return meanRate([]row{r}, store, 0, runs) }

func (r row) failed() (n int64) {
	for _, results := range r.results {
		for _, result := range results {
			n += result.failed
		}
	}
	return n
}

// meanRate returns the geometric mean of a store's rates in the runs from first to before end.
func meanRate(rows []row, store, first, end int) float64 {
	var sumOfLogs float64
	for _, r := range rows {
		for _, result := range r.results[store][first:end] {
			sumOfLogs += math.Log(result.rate())
		}
	}
	return math.Exp(sumOfLogs / float64(len(rows)*(end-first)))
}

const progressHeader = "   ids  full callers    range/s  found range/s  providers/s  PostgreSQL/s  failed calls"

// progress formats r as a line below progressHeader.
func (r row) progress() string {
	return fmt.Sprintf("%6d %4d%% %7d %10.0f %14.0f %12.0f %13.0f %13d",
		r.size, r.percent, r.callers, r.rate(asRange), r.rate(asFoundRange), r.rate(asProviders), r.rate(inPostgres), r.failed())
}

// printSummary prints a Markdown table in which each line sums up the rows of one kind. scripts/figures expects
// the rates in the second and fifth columns.
func printSummary(out io.Writer, rows []row, postgresVersion string) {
	fmt.Fprintln(out)
	fmt.Fprintln(out, "| row | treenode/s | ratio | range of the runs | PostgreSQL/s | cases won | worst case |")
	fmt.Fprintln(out, "|---|---:|---:|---:|---:|---:|---|")
	for _, full := range []bool{false, true} {
		for _, callers := range []int{manyCallers, 1} {
			cases := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.callers != callers || (r.percent == 100) != full })
			for store := range inPostgres {
				if len(cases) > 0 {
					fmt.Fprintln(out, summaryLine(cases, store))
				}
			}
		}
	}
	var failed int64
	for _, r := range rows {
		failed += r.failed()
	}
	fmt.Fprintf(out, "\n- PostgreSQL %s; %d runs of %v for each case; errors: %d; no id was given twice\n", postgresVersion, runs, runTime, failed)
}

// summaryLine compares a store with PostgreSQL in cases of one kind.
func summaryLine(cases []row, store int) string {
	name := fmt.Sprintf("%s, %d callers", storeNames[store], cases[0].callers)
	if cases[0].callers == 1 {
		name = storeNames[store] + ", 1 caller"
	}
	if cases[0].percent == 100 {
		name += ", refusals"
	}
	var ratios []float64
	for run := range runs {
		ratios = append(ratios, meanRate(cases, store, run, run+1)/meanRate(cases, inPostgres, run, run+1))
	}
	ratio := func(r row) float64 { return r.rate(store) / r.rate(inPostgres) }
	won, worst := 0, cases[0]
	for _, r := range cases {
		if ratio(r) >= 1 {
			won++
		}
		if ratio(r) < ratio(worst) {
			worst = r
		}
	}
	ours, theirs := meanRate(cases, store, 0, runs), meanRate(cases, inPostgres, 0, runs)
	return fmt.Sprintf("| %s | %.0f | %.2fx | %.2f to %.2f | %.0f | %d of %d | %.2fx (%d ids, %d%% full) |",
		name, ours, ours/theirs, slices.Min(ratios), slices.Max(ratios), theirs, won, len(cases), ratio(worst), worst.size, worst.percent)
}
