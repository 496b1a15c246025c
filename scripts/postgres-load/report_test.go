package main

import (
	"strings"
	"testing"
	"time"
)

// rowOf returns a row in which PostgreSQL has a rate of 1000. The durations differ, so that a ratio of counts would be wrong.
func rowOf(size, percent, callers int, rangeRates [runs]int64, providersRate int64) row {
	r := row{size: size, percent: percent, callers: callers}
	for run, rate := range rangeRates {
		r.results[asRange][run] = result{done: 2 * rate, elapsed: 2 * time.Second}
		r.results[asFoundRange][run] = result{done: 1500, elapsed: time.Second}
		r.results[asProviders][run] = result{done: providersRate, failed: 1, elapsed: time.Second}
		r.results[inPostgres][run] = result{done: 1000, elapsed: time.Second}
	}
	return r
}

func TestSummary(t *testing.T) {
	rows := []row{
		rowOf(400, 0, 64, [runs]int64{2000, 8000, 32000}, 2500),
		rowOf(4000, 99, 64, [runs]int64{500, 500, 500}, 100),
		rowOf(400, 100, 1, [runs]int64{100, 100, 100}, 50),
	}
	var out strings.Builder
	printSummary(&out, rows, "15.1")
	want := `
| row | treenode/s | ratio | range of the runs | PostgreSQL/s | cases won | worst case |
|---|---:|---:|---:|---:|---:|---|
| range, 64 callers | 2000 | 2.00x | 1.00 to 4.00 | 1000 | 1 of 2 | 0.50x (4000 ids, 99% full) |
| found range, 64 callers | 1500 | 1.50x | 1.50 to 1.50 | 1000 | 2 of 2 | 1.50x (400 ids, 0% full) |
| providers, 64 callers | 500 | 0.50x | 0.50 to 0.50 | 1000 | 1 of 2 | 0.10x (4000 ids, 99% full) |
| range, 1 caller, refusals | 100 | 0.10x | 0.10 to 0.10 | 1000 | 0 of 1 | 0.10x (400 ids, 100% full) |
| found range, 1 caller, refusals | 1500 | 1.50x | 1.50 to 1.50 | 1000 | 1 of 1 | 1.50x (400 ids, 100% full) |
| providers, 1 caller, refusals | 50 | 0.05x | 0.05 to 0.05 | 1000 | 0 of 1 | 0.05x (400 ids, 100% full) |

- PostgreSQL 15.1; 3 runs of 600ms for each case; errors: 9; no id was given twice
`
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
