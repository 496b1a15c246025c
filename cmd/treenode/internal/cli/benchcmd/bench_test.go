package benchcmd

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/bench"
)

// The Markdown table has a row per workload, and columns for both services.
func TestBenchMarkdown(t *testing.T) {
	of := func(name string, rows ...bench.Row) bench.Result { return bench.Result{Name: name, Rows: rows} }
	fast := bench.Row{Row: "claims@1", Clients: 1, Runs: 3, PerSecond: 1311, P50Millis: 0.7, P99Millis: 2.91}
	slow := bench.Row{Row: "claims@1", Clients: 1, Runs: 3, PerSecond: 52.44, P50Millis: 19.1, P99Millis: 30}
	never := bench.Row{Row: "groups", Clients: 1, Runs: 1, LongerThanMillis: 30_000}
	r := Report{Results: []bench.Result{of("treenode", fast, bench.Row{Row: "groups", Clients: 1, Runs: 3, PerSecond: 100, P50Millis: 10, P99Millis: 11}), of("http://127.0.0.1:8988", slow, never)}}
	r.Ratios = bench.Compare(r.Results[0], r.Results[1])
	var out strings.Builder
	if err := printBenchMarkdown(&out, r); err != nil {
		t.Fatal(err)
	}
	want := `| row | treenode/s | p50 ms | p99 ms | the other/s | p50 ms | p99 ms | ratio |
|---|---:|---:|---:|---:|---:|---:|---:|
| claims@1 | 1311 | 0.7 | 2.91 | 52.4 | 19.1 | 30 | 25x |
| groups | 100 | 10 | 11 | - | > 30000 | - | > 3000x |
`
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("it prints\n%s\nwant\n%s", out.String(), want)
	}
}
