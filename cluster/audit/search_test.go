package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// searchAll returns the kind and position of each record from all pages of a query.
func searchAll(t testing.TB, dir string, q Query) (all []string) {
	t.Helper()
	for {
		page, err := Search(t.Context(), dir, q)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range page.Records {
			all = append(all, fmt.Sprintf("%s %d.%d", r.Kind, r.Index, r.Command))
		}
		if q.After = page.Next; q.After == "" {
			return all
		}
	}
}

// A search returns the same records as a full scan, in reverse order, for any page
// size and across files, gaps, restarts and rewinds.
func TestSearchMatchesFullScan(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir, smallFiles)
	w.add(1, 20, 3)
	if err := w.Restored(25); err != nil {
		t.Fatal(err)
	}
	w.add(26, 30, 2)
	w.close()
	w = open(t, dir, smallFiles)
	w.add(29, 40, 1)
	e := testEntry(t, 33, 2)
	e.Term = 9
	if err := w.Add(e); err != nil {
		t.Fatal(err)
	}
	w.close()
	for _, q := range []Query{
		{}, {User: "user"}, {User: "nobody"}, {Target: "CUSTOM_17_1"}, {Target: "trait:CUSTOM_33_0"}, {Target: "class:CUSTOM_33_0"},
		{Since: time.Unix(28, 0)}, {Since: time.Unix(28, 0), Target: "CUSTOM_29_0"}, {Since: time.Unix(1e9, 0)},
	} {
		var want []string
		for l, err := range Lines(dir) {
			if err != nil {
				t.Fatal(err)
			}
			if r := l.Record; q.Wants(&r) {
				want = append(want, fmt.Sprintf("%s %d.%d", r.Kind, r.Index, r.Command))
			}
		}
		slices.Reverse(want)
		for _, q.Limit = range []int{1, 2, 7, 1000} {
			if have := searchAll(t, dir, q); !slices.Equal(have, want) {
				t.Errorf("%+v finds %q\nwant %q", q, have, want)
			}
		}
	}
	if all := searchAll(t, dir, Query{Limit: 5}); len(all) < 60+10+10+2 {
		t.Errorf("%d lines", len(all))
	}
}

func TestSearchErrors(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	w.add(1, 9, 1)
	w.close()
	cursor, broken := new(CursorError), new(BrokenError)
	for _, after := range []string{"x", "1.2", "1.2.3.4", "1.2.03", strings.Repeat("9", 1000)} {
		if _, err := Search(t.Context(), dir, Query{Limit: 1, After: after}); !errors.As(err, &cursor) {
			t.Errorf("after %.20s: %v", after, err)
		}
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := Search(ended, dir, Query{Limit: 1}); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	path := filepath.Join(dir, fileName(1))
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	// A partly written line is ignored.
	if err := os.WriteFile(path, append(slices.Clone(content), content[:100]...), 0o600); err != nil {
		t.Fatal(err)
	}
	if have := searchAll(t, dir, Query{Limit: 100}); len(have) != 9 {
		t.Errorf("with a partly written line, Search() found %q, want the 9 complete records", have)
	}
	changed := strings.Replace(string(content), "CUSTOM_5_0", "CUSTOM_5_9", 1)
	if err := os.WriteFile(path, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Search(t.Context(), dir, Query{Limit: 100, Target: "CUSTOM_5_9"}); !errors.As(err, &broken) {
		t.Errorf("a line that was changed: %v", err)
	}
}

// A directory outlives a restore, but the records of the earlier cluster are not the new one's.
func TestQueriesEndAtEarlierCluster(t *testing.T) {
	dir := t.TempDir()
	w := open(t, dir)
	w.add(1, 3, 1)
	w.close()
	earlier := mustVerify(t, dir)
	w = open(t, dir, func(o *Options) { o.Cluster = func() string { return "c2" } })
	w.add(5, 6, 1)
	w.close()
	for _, q := range []Query{{Limit: 1}, {Limit: 10}, {Limit: 10, User: "user"}} {
		if got, want := searchAll(t, dir, q), []string{"change 6.0", "change 5.0"}; !slices.Equal(got, want) {
			t.Errorf("%+v finds %q, want %q", q, got, want)
		}
	}
	if page, err := History(t.Context(), dir, HistoryQuery{Names: []string{"CUSTOM_2_0"}, Limit: 10}); err != nil || len(page.Records) > 0 {
		t.Errorf("History() = %+v, %v; want no records", page, err)
	}
	if got, err := KnownSince(dir); err != nil || got.Index != 5 {
		t.Errorf("KnownSince() = %+v, %v; want the index 5", got, err)
	}
	if got, err := Compare(earlier, mustVerify(t, dir)); !errors.Is(err, errClusters) {
		t.Errorf("Compare() = %+v, %v; want %v", got, err, errClusters)
	}
}
