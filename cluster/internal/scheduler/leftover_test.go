package scheduler

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
)

const labBoard = "CUSTOM_BOARD"

// newLab has boards with the given AfterUse. Each is in use by a job of an hour: test-0, test-1 and so on.
func newLab(t *testing.T, boards int, afterUse string) *farm {
	t.Helper()
	f := newFarm(t, 0, 0)
	f.apply(tree.CreateResourceClass{Class: labBoard}, tree.CreateProvider{UUID: num(1), Name: "lab"})
	for i := range boards {
		one := inventory(labBoard, 1)
		one[0].AfterUse = afterUse
		f.apply(tree.CreateProvider{UUID: num(100 + i), Name: fmt.Sprint("board-", i), Parent: tree.ByName("lab")},
			tree.SetInventories{Provider: tree.ByUUID(num(100 + i)), Inventories: one})
		f.join(fmt.Sprint("test-", i), 0, also(labBoard, 1), lasts(time.Hour))
	}
	f.serve()
	return f
}

// freeLeftovers frees all that is dirty or resting.
func (f *farm) freeLeftovers() {
	f.t.Helper()
	for c := range f.state.Consumers(tree.UUID{}) {
		if c.IsLeftover() {
			f.apply(tree.ReleaseClean{Consumers: []tree.UUID{c.UUID()}})
		}
	}
}

func TestNothingIsLentDuringACleaningOrRest(t *testing.T) {
	for _, afterUse := range []string{"clean", "30m"} {
		for _, boards := range []int{2, 40} { // a sample of the larger lab omits the last board
			t.Run(fmt.Sprint(afterUse, "/", boards), func(t *testing.T) {
				f := newLab(t, boards, afterUse)
				f.join("pair", 0, also(labBoard, 2))
				f.release("test-0")
				f.want("with a board that is not ready", f.serve(), "")
				f.freeLeftovers()
				f.release(fmt.Sprint("test-", boards-1))
				f.pass(10 * time.Minute)
				f.join("short", 0, also(labBoard, 1), lasts(time.Minute))
				f.want("with one board ready", f.serve(), "")
				f.freeLeftovers()
				f.want("with both ready", f.serve(), "pair")
			})
		}
	}
}

func TestNobodyWaitsForAFailedCleaning(t *testing.T) {
	f := newLab(t, 2, "clean")
	f.apply(tree.ReleaseClean{Consumers: []tree.UUID{f.consumer("test-0"), f.consumer("test-1")}})
	f.join("cleaner", 0, also(labBoard, 1), func(c *testClaim) { c.choice.Consumers[0].Type = tree.TypeCleaning })
	f.serve()
	f.release("cleaner")
	f.join("pair", 0, also(labBoard, 2))
	f.join("single", 0, also(labBoard, 1))
	f.want("beside a broken board", f.serve(), "single")
}

func TestExpectedStartAllowsForCleaningsAndRests(t *testing.T) {
	for afterUse, want := range map[string]time.Duration{"none": time.Hour, "30m": 90 * time.Minute, "clean": 0} {
		f := newLab(t, 1, afterUse)
		waiting := f.join("waiting", 0, also(labBoard, 1))
		f.serve()
		wantStart := f.after(want)
		if want == 0 { // nobody knows how long a cleaning takes
			wantStart = 0
		}
		if got := f.forecast().Start(waiting); got != wantStart {
			t.Errorf("%s: got the start %d, want %d", afterUse, got, wantStart)
		}
		sim := f.scheduler.Simulate(f.input())
		sim.AssumeEnds()
		if got, want := sim.Run(func() bool { return false }).Start(waiting), f.after(max(want, time.Hour)); got != want {
			t.Errorf("%s, with assumed ends: got the start %d, want %d", afterUse, got, want)
		}
	}
}

func TestTypeCleaningMeansNothingOnOtherThings(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.join("long", 1, lasts(time.Hour), func(c *testClaim) { c.choice.Consumers[0].Type = tree.TypeCleaning })
	f.join("large", 2)
	f.join("short", 1, lasts(time.Minute))
	f.want("who is served", f.serve(), "long short")
}

func TestPlansReadOnlyTheirClassesDirtyThings(t *testing.T) {
	f := newLab(t, 1, "clean")
	f.release("test-0")
	for class, want := range map[string]int{labBoard: 1, gpu: 0} {
		if got := len(maps.Collect(endsAmong(f.state, []string{class}))); got != want {
			t.Errorf("%s: got %d claims that will end, want %d", class, got, want)
		}
	}
}
