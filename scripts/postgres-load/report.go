package main

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"time"
)

// result is one store's part of a row.
type result struct {
	done, failed int64
	elapsed      time.Duration
}

func (r result) rate() float64 { return float64(r.done) / r.elapsed.Seconds() }

// row is one measurement of both stores.
type row struct {
	size, percent, callers int
	treenode, postgres     result
	nodesCPU               time.Duration // of all three nodes together
}

func (r row) ratio() float64 { return r.treenode.rate() / r.postgres.rate() }

// cpuMillis returns the nodes' CPU time for each pair or refusal.
func (r row) cpuMillis() float64 { return r.nodesCPU.Seconds() * 1000 / float64(r.treenode.done) }

func (r row) name() string {
	callers := "1 caller"
	if r.callers != 1 {
		callers = fmt.Sprint(r.callers, " callers")
	}
	return fmt.Sprintf("%d ids, %d%% full, %s", r.size, r.percent, callers)
}

const progressHeader = "   ids  full callers  treenode/s  PostgreSQL/s    ratio  nodes' CPU ms  failed calls"

// progress formats r as a line below progressHeader.
func (r row) progress() string {
	return fmt.Sprintf("%6d %4d%% %7d %11.0f %13.0f %8.4f %14.2f  %d and %d",
		r.size, r.percent, r.callers, r.treenode.rate(), r.postgres.rate(), r.ratio(), r.cpuMillis(), r.treenode.failed, r.postgres.failed)
}

// printSummary prints a Markdown table of the largest pool and of the smallest when half full, and then the
// verdict on all rows. scripts/figures expects the rates in the second and fifth columns.
func printSummary(out io.Writer, rows []row, postgresVersion string) {
	bySize := func(a, b row) int { return cmp.Compare(a.size, b.size) }
	smallest := slices.MinFunc(rows, bySize).size
	largest := slices.MaxFunc(rows, bySize).size
	fmt.Fprintln(out)
	fmt.Fprintln(out, "| row | treenode/s | nodes' CPU ms | errors | PostgreSQL/s | errors | ratio |")
	fmt.Fprintln(out, "|---|---:|---:|---:|---:|---:|---:|")
	for _, r := range rows {
		if r.size == largest || (r.size == smallest && r.percent == 50) {
			fmt.Fprintf(out, "| %s | %.0f | %.2f | %d | %.0f | %d | %.2fx |\n",
				r.name(), r.treenode.rate(), r.cpuMillis(), r.treenode.failed, r.postgres.rate(), r.postgres.failed, r.ratio())
		}
	}
	fmt.Fprintf(out, "\n- PostgreSQL %s; one run of %v for each row\n", postgresVersion, rowTime)
	fmt.Fprintln(out, verdict(rows))
}

// verdict compares the stores in the pools that are not full. There must be such a row.
func verdict(rows []row) string {
	rated := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.percent == 100 })
	var sumOfLogs float64
	var ahead int
	for _, r := range rated {
		sumOfLogs += math.Log(r.ratio())
		if r.ratio() >= 1 {
			ahead++
		}
	}
	mean := math.Exp(sumOfLogs / float64(len(rated)))
	outcome := "faster"
	if mean < 1 {
		outcome = "slower"
	}
	worst := slices.MinFunc(rated, func(a, b row) int { return cmp.Compare(a.ratio(), b.ratio()) })
	return fmt.Sprintf("%s: treenode claims and releases at %.2f times PostgreSQL's rate (geometric mean), is ahead in %d of %d rows, "+
		"and at worst %.3f (%s); no id was given twice", outcome, mean, ahead, len(rated), worst.ratio(), worst.name())
}
