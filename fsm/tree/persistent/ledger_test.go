package persistent

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

func newLedger() Ledger[int, int] { return NewLedger[int, int](searchInt, searchInt) }

// checkLedger compares a ledger with want, and checks Get and Ascend around random
// keys.
func checkLedger(t *testing.T, l *Ledger[int, int], want map[int]int, r *rand.Rand) {
	t.Helper()
	keys := slices.Sorted(maps.Keys(want))
	var got []int
	l.All(func(k, v int) bool {
		if v != want[k] {
			t.Fatalf("%d has %d, want %d", k, v, want[k])
		}
		got = append(got, k)
		return true
	})
	if !slices.Equal(got, keys) || l.Len() != len(keys) {
		t.Fatalf("%d keys (Len %d), want %d", len(got), l.Len(), len(keys))
	}
	if first, ok := l.Min(); ok != (len(keys) > 0) || ok && first.Key != keys[0] {
		t.Fatalf("Min() = %d, %v", first.Key, ok)
	}
	for range 200 {
		from := r.IntN(2+2*len(keys)) - 1
		if len(keys) > 0 {
			from = keys[r.IntN(len(keys))] + r.IntN(3) - 1
		}
		v, ok := l.Get(from)
		if w, exists := want[from]; ok != exists || v != w {
			t.Fatalf("Get(%d) = %d, %v, want %d, %v", from, v, ok, w, exists)
		}
		got = got[:0]
		l.Ascend(from, func(k, _ int) bool {
			got = append(got, k)
			return len(got) < 5
		})
		i, _ := slices.BinarySearch(keys, from)
		if some := keys[i:min(i+5, len(keys))]; !slices.Equal(got, some) {
			t.Fatalf("from %d: %v, want %v", from, got, some)
		}
	}
}

// Every version stays unchanged, even if other versions are discarded or the
// history forks.
func TestLedgerVersions(t *testing.T) {
	r := newRand(t)
	for _, keys := range []int{5, 200, 3000, 30_000} {
		type version struct {
			l    Ledger[int, int]
			line Lineage
			want map[int]int
		}
		versions := []version{{newLedger(), NewLineage(), map[int]int{}}}
		next := 0
		for range 150 {
			from := versions[len(versions)-1]
			fork := r.IntN(5) == 0
			if fork {
				from = versions[r.IntN(len(versions))]
			}
			l, line, want := from.l, from.line, maps.Clone(from.want)
			e, discarded := &Edit{}, r.IntN(8) == 0
			if !discarded && !fork || r.IntN(4) == 0 {
				discarded = false
				e = line.Next()
			}
			deletions, inOrder := r.IntN(11), r.IntN(4) == 0
			for range r.IntN(1 + min(keys, 1000)) {
				k := r.IntN(keys)
				if inOrder {
					next++
					k = next % keys
				}
				_, exists := want[k]
				switch v := r.Int(); {
				case r.IntN(10) < deletions:
					l.Delete(e, k)
					delete(want, k)
				case exists:
					l.Set(e, k, v)
					want[k] = v
				default:
					l.Add(e, k, v)
					want[k] = v
				}
			}
			checkLedger(t, &l, want, r)
			if !discarded {
				versions = append(versions, version{l, line, want})
			}
		}
		for _, v := range versions {
			checkLedger(t, &v.l, v.want, r)
		}
	}
}

// Readers see a consistent version while deltas are appended.
func TestLedgerConcurrentReaders(t *testing.T) {
	l, line := newLedger(), NewLineage()
	e := line.Next()
	const n = 2000
	for i := range n {
		l.Set(e, i, 0)
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	for version := 1; version < 100; version++ {
		snapshot, want := l, version-1
		readers.Go(func() {
			seen := 0
			snapshot.All(func(k, v int) bool {
				if got, ok := snapshot.Get(k); v != want || !ok || got != want {
					t.Errorf("%d has %d and %d, want %d", k, v, got, want)
				}
				seen++
				return !t.Failed()
			})
			if seen != n && !t.Failed() {
				t.Errorf("%d elements, want %d", seen, n)
			}
		})
		e := line.Next()
		for i := range n {
			l.Set(e, i, version)
		}
	}
}

// Only one successor of a version may write deltas.
func TestLineageHasOneSuccessor(t *testing.T) {
	line := NewLineage()
	other := line
	if e := line.Next(); e.version != 1 {
		t.Errorf("the first version is %d", e.version)
	}
	if e := other.Next(); e.version != 0 || other.version != 0 {
		t.Errorf("a second one writes notes of version %d", e.version)
	}
	if e := line.Next(); e.version != 2 {
		t.Errorf("the second version is %d", e.version)
	}
}

// Most writes copy nothing, and sequential keys fill the pages.
func TestLedgerDeltas(t *testing.T) {
	l, line := newLedger(), NewLineage()
	const n = 200 * maxPageItems
	for i := range n {
		l.Add(line.Next(), i, i)
	}
	pages := l.pages.Len()
	if limit := n/maxPageItems + n/maxPageItems/8; pages > limit {
		t.Errorf("%d pages for %d keys, want %d at most", pages, n, limit)
	}
	root := l.pages.root
	for i := range 10 {
		l.Set(line.Next(), i*maxPageItems, 0)
	}
	if l.pages.root != root {
		t.Error("notes copied nodes")
	}
	for i := range n - 5 {
		l.Delete(line.Next(), i)
	}
	if l.pages.Len() > 2 {
		t.Errorf("%d pages for %d keys", l.pages.Len(), l.Len())
	}
}

// A bulk-loaded Ledger behaves like one built with Set, including for later writes.
func TestLedgerLoader(t *testing.T) {
	r := newRand(t)
	for _, n := range []int{0, 1, 2, loadedPageSize, loadedPageSize + 1, 100_000} {
		want := map[int]int{}
		loader := NewLedgerLoader[int, int](&Edit{})
		for i := range n {
			loader.Add(2*i, i)
			want[2*i] = i
		}
		l, line := loader.Ledger(searchInt, searchInt), NewLineage()
		checkLedger(t, &l, want, r)
		loaded, loadedWant, e := l, maps.Clone(want), line.Next()
		for range n {
			k := r.IntN(2*n+10) - 5
			l.Set(e, k, k)
			want[k] = k
		}
		checkLedger(t, &l, want, r)
		checkLedger(t, &loaded, loadedWant, r)
	}
}
