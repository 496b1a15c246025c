package persistent

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
)

func checkArray(t *testing.T, a *Array[int, int], want map[uint32]*int, r *rand.Rand) {
	t.Helper()
	numbers := slices.Sorted(maps.Keys(want))
	if a.Len() != len(numbers) {
		t.Fatalf("Len() = %d, want %d", a.Len(), len(numbers))
	}
	for range 100 {
		from := r.Uint32N(1 << 18)
		if len(numbers) > 0 && r.IntN(3) > 0 {
			from = numbers[r.IntN(len(numbers))] + r.Uint32N(3) - 1
		}
		if v := a.Get(from); v != want[from] {
			t.Fatalf("Get(%d) = %p, want %p", from, v, want[from])
		}
		at, _ := slices.BinarySearch(numbers, from)
		limit := r.IntN(50)
		a.Ascend(from, func(n uint32, v *int) bool {
			if at == len(numbers) || numbers[at] != n || want[n] != v {
				t.Fatalf("from %d comes %d", from, n)
			}
			at, limit = at+1, limit-1
			return limit > 0
		})
		if limit > 0 && at < len(numbers) {
			t.Fatalf("from %d nothing comes after %d numbers of %d", from, at, len(numbers))
		}
	}
	visited := 0
	a.Ascend(0, func(n uint32, v *int) bool {
		if want[n] != v {
			t.Fatalf("%d has %p, want %p", n, v, want[n])
		}
		visited++
		return true
	})
	if visited != len(numbers) {
		t.Fatalf("%d records, want %d", visited, len(numbers))
	}
}

// Every version stays unchanged, even if other versions are discarded or the
// history forks.
func TestArrayVersions(t *testing.T) {
	r := newRand(t)
	type version struct {
		a    Array[int, int]
		want map[uint32]*int
	}
	for _, numbers := range []uint32{5, 300, 5000, 1 << 18} {
		versions := []version{{want: map[uint32]*int{}}}
		next := uint32(0)
		for range 100 {
			from := versions[len(versions)-1]
			if r.IntN(5) == 0 {
				from = versions[r.IntN(len(versions))]
			}
			a, want, e := from.a, maps.Clone(from.want), &Edit{}
			deletions := r.IntN(12)
			for range r.IntN(300) {
				n := r.Uint32N(numbers)
				if r.IntN(3) == 0 {
					next++
					n = next % numbers
				}
				if r.IntN(10) < deletions {
					a.Set(e, n, nil)
					delete(want, n)
				} else {
					v := new(int)
					a.Set(e, n, v)
					want[n] = v
				}
			}
			checkArray(t, &a, want, r)
			if r.IntN(8) > 0 {
				versions = append(versions, version{a, want})
			}
		}
		for _, v := range versions {
			checkArray(t, &v.a, v.want, r)
		}
		last := versions[len(versions)-1]
		a, e := last.a, &Edit{}
		for n := range last.want {
			a.Set(e, n, nil)
		}
		if a.Len() > 0 || slices.ContainsFunc(a.branches, func(t *branch[int, int]) bool { return t != nil }) {
			t.Error("something is left")
		}
		checkArray(t, &last.a, last.want, r)
	}
}

// The largest index behaves like any other.
func TestArrayMaxIndex(t *testing.T) {
	var a Array[int, int]
	v, last := new(int), ^uint32(0)
	a.Set(&Edit{}, last, v)
	if a.Get(last) != v || a.Get(last-1) != nil || a.Get(0) != nil {
		t.Error("the greatest number is not where it was put")
	}
	visited := 0
	a.Ascend(0, func(n uint32, _ *int) bool {
		visited++
		return n == last
	})
	if visited != 1 {
		t.Errorf("%d records, want 1", visited)
	}
}

// Readers see a consistent version during concurrent writes.
func TestArrayConcurrentReaders(t *testing.T) {
	var a Array[int, int]
	const n = 2000
	var readers sync.WaitGroup
	defer readers.Wait()
	for version := range 100 {
		next, e, v := a, &Edit{}, new(int)
		*v = version
		for i := range uint32(n) {
			next.Set(e, i, v)
		}
		a = next
		snapshot := a
		readers.Go(func() {
			seen := 0
			snapshot.Ascend(0, func(i uint32, got *int) bool {
				if got != v || snapshot.Get(i) != v {
					t.Errorf("%d has %d, want %d", i, *got, version)
				}
				seen++
				return !t.Failed()
			})
			if seen != n && !t.Failed() {
				t.Errorf("%d records, want %d", seen, n)
			}
		})
	}
}
