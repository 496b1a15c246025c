package applycmd

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// poolOf returns a file with the ids from up to to of a pool, whose totals are given by total.
func poolOf(from, to int, total func(i int) int) string {
	var file strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&file, "- {name: site-%d, parent: site, inventories: {VCPU: %d}}\n", i, total(i))
	}
	return file.String()
}

func TestRenameDetectionIsLinear(t *testing.T) {
	for name, total := range map[string]func(int) int{"alike": func(int) int { return 1 }, "unlike": func(i int) int { return 1 + i }} {
		var allocations [2]uint64
		for i, size := range []int{50, 400} {
			store := clienttest.New(t)
			mustApply(t, store.URL, site+poolOf(0, size, total))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			mustApply(t, store.URL, "providers:\n"+poolOf(size, 2*size, total))
			runtime.ReadMemStats(&after)
			allocations[i] = after.Mallocs - before.Mallocs
		}
		if allocations[1] > 12*allocations[0] {
			t.Errorf("%s: got %d allocations for 50 ids and %d for 400, want at most 12 times as many", name, allocations[0], allocations[1])
		}
	}
}

func TestEachHistoryIsReadOnce(t *testing.T) {
	store, one := clienttest.New(t), func(int) int { return 1 }
	mustApply(t, store.URL, site+poolOf(0, 5, one))
	var reads atomic.Int64
	store.Always(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/history" {
			reads.Add(1)
		}
		next.ServeHTTP(w, r)
	})
	mustApply(t, store.URL, "providers:\n"+poolOf(5, 25, one))
	if got := reads.Load(); got != 5 {
		t.Errorf("got %d reads of a history, want one for each of the 5 old ids", got)
	}
}

// endless counts the bytes that are read from it.
type endless struct{ read int }

func (e *endless) Read(to []byte) (int, error) {
	e.read += len(to)
	return len(to), nil
}

func TestEndlessInputTakesOnlyItsLimit(t *testing.T) {
	cmd, in := NewApply(), &endless{}
	cmd.SetIn(in)
	f := &Farm{Session: &session.Session{}}
	f.Session.Cmd = cmd
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := f.readContent("-")
	runtime.ReadMemStats(&after)
	const limit = MaxFileBytes + 16<<20
	if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || in.read > limit || allocated > limit {
		t.Errorf("got %v after reading %d bytes and allocating %d, want an error within %d", err, in.read, allocated, limit)
	}
}

// racksOf returns a file with racks of two hosts below one root. Only the very last host has the traits.
func racksOf(root string, racks int, traits string) string {
	var file strings.Builder
	fmt.Fprintf(&file, "- {name: %s}\n", root)
	for i := range racks {
		fmt.Fprintf(&file, "- {name: %s-%d, parent: %[1]s}\n", root, i)
		fmt.Fprintf(&file, "- {name: %s-%d-a, parent: %[1]s-%[2]d, inventories: {VCPU: 1}}\n", root, i)
		fmt.Fprintf(&file, "- {name: %s-%d-b, parent: %[1]s-%[2]d, inventories: {VCPU: 1}}\n", root, i)
	}
	return strings.TrimSuffix(file.String(), "}\n") + ", traits: [" + traits + "]}\n"
}

func TestLookingForMachinesIsLinear(t *testing.T) {
	var allocations [2]uint64
	for i, racks := range []int{50, 400} {
		store := clienttest.New(t)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		mustApply(t, store.URL, "providers:\n"+racksOf("site", racks, "COMPUTE_NODE"))
		runtime.ReadMemStats(&after)
		allocations[i] = after.Mallocs - before.Mallocs
	}
	if allocations[1] > 12*allocations[0] {
		t.Errorf("got %d allocations for 50 racks and %d for 400, want at most 12 times as many", allocations[0], allocations[1])
	}
}

func TestOnlyRacksOfUnmarkedTreesAreNoted(t *testing.T) {
	file := "providers:\n" + racksOf("east", 2, "COMPUTE_NODE") + racksOf("west", 2, "")
	out, err := execute(t, NewApply(), clienttest.New(t).URL, file, "-f", "-")
	if err != nil {
		t.Fatal(err)
	}
	for rack, want := range map[string]bool{"east-0": false, "east-1": false, "west-0": true, "west-1": true} {
		if got := strings.Contains(out, "no provider in "+rack+" is marked"); got != want {
			t.Errorf("a note on %s: got %t, want %t in:\n%s", rack, got, want, out)
		}
	}
}
