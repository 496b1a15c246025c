package main

import (
	"path/filepath"
	"runtime"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
	"github.com/treenode/treenode/scripts/stage"
)

// The features are strings, so only a run shows that the product still accepts them.
func TestGrowthRunsEveryRow(t *testing.T) {
	slowtest.Skip(t)
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the CPU time of another process")
	}
	w := workload{dir: t.TempDir()}
	w.binary = filepath.Join(w.dir, "treenode")
	if err := stage.Build(t.Context(), filepath.Join("..", ".."), w.binary); err != nil {
		t.Fatal(err)
	}
	rows, err := growthRows(t.Context(), w, 1, 100)
	want := 0
	for _, s := range shapes {
		want += len(s.features)
		if !s.special {
			want += len(features)
		}
	}
	if err != nil || len(rows) != want {
		t.Fatalf("got %d rows and the error %v, want %d rows", len(rows), err, want)
	}
	for _, r := range rows {
		if r.err != nil || r.cost[0] <= 0 {
			t.Errorf("%s: got the cost %v and the error %v, want a cost", r.name(), r.cost[0], r.err)
		}
	}
}

func TestGrowthSelectsRowsWithAllWords(t *testing.T) {
	rows := selectRows(shapes[0], []string{"racks", "page", "jobs"})
	if want := "racks, page: jobs"; len(rows) != 1 || rows[0].name() != want {
		t.Errorf("got %d rows, want only %q", len(rows), want)
	}
	if _, err := growthRows(t.Context(), workload{words: []string{"racks", "labs"}}, 1, 100); err == nil {
		t.Error("got no error for words that no row has together, want one")
	}
}
