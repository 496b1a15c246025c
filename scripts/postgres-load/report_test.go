package main

import (
	"strings"
	"testing"
	"time"
)

// rowOf returns a row with the given rates. The durations differ, so that a ratio of counts would be wrong.
func rowOf(size, percent, callers int, treenodeRate, postgresRate int64) row {
	return row{
		size: size, percent: percent, callers: callers,
		treenode: result{done: 2 * treenodeRate, elapsed: 2 * time.Second},
		postgres: result{done: postgresRate, elapsed: time.Second},
		nodesCPU: time.Second,
	}
}

func TestVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		rows []row
		want string
	}{
		"a full pool does not count": {
			[]row{rowOf(400, 0, 1, 500, 1000), rowOf(400, 0, 64, 8000, 1000), rowOf(400, 100, 1, 1, 1000)},
			"faster: treenode claims and releases at 2.00 times PostgreSQL's rate (geometric mean), is ahead in 1 of 2 rows, " +
				"and at worst 0.500 (400 ids, 0% full, 1 caller); no id was given twice",
		},
		"the arithmetic mean would be above 1": {
			[]row{rowOf(400, 0, 1, 2000, 1000), rowOf(4000, 99, 64, 125, 1000)},
			"slower: treenode claims and releases at 0.50 times PostgreSQL's rate (geometric mean), is ahead in 1 of 2 rows, " +
				"and at worst 0.125 (4000 ids, 99% full, 64 callers); no id was given twice",
		},
	} {
		if got := verdict(c.rows); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func TestSummaryShowsSomeRowsAndJudgesAll(t *testing.T) {
	rows := []row{rowOf(400, 0, 1, 100, 1000), rowOf(400, 50, 1, 500, 1000), rowOf(4000, 50, 1, 100, 1000), rowOf(65536, 100, 64, 2000, 1000)}
	var out strings.Builder
	printSummary(&out, rows, "15.1")
	want := `
| row | treenode/s | nodes' CPU ms | errors | PostgreSQL/s | errors | ratio |
|---|---:|---:|---:|---:|---:|---:|
| 400 ids, 50% full, 1 caller | 500 | 1.00 | 0 | 1000 | 0 | 0.50x |
| 65536 ids, 100% full, 64 callers | 2000 | 0.25 | 0 | 1000 | 0 | 2.00x |

- PostgreSQL 15.1; one run of 1.5s for each row
` + verdict(rows) + "\n"
	if got := out.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
