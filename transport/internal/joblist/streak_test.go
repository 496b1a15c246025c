package joblist

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

const testNow = 10_000 * minute

// ran returns a job that has ended the given number of minutes ago, after a second. A place is a machine's letter,
// or a list of its GPUs such as "a0,a1".
func ran(state tree.JobState, place string, ago tree.Time) attempt {
	a := attempt{machine: place[:1], state: state, ended: testNow - ago*minute}
	a.started = a.ended - minute/60
	if len(place) > 1 {
		a.gpus = strings.Split(place, ",")
	}
	return a
}

func lasting(a attempt, minutes tree.Time) attempt {
	a.started = a.ended - minutes*minute
	return a
}

// failures returns a quick failure on each of the places. The last has ended the given number of minutes ago.
func failures(ago tree.Time, places ...string) (all []attempt) {
	for _, place := range places {
		all = append(all, ran(tree.JobFailed, place, ago))
	}
	return all
}

func TestFindAvoided(t *testing.T) {
	running := func(place string) attempt { return ran(tree.JobRunning, place, 0) }
	thrice := func(ago tree.Time, place string) []attempt { return failures(ago, place, place, place) }
	for name, c := range map[string]struct {
		attempts []attempt
		want     string // each place, with the minutes that are left
	}{
		"a job runs on the next GPU":      {append(thrice(1, "a0"), running("a1")), "a0:14"},
		"a job has succeeded elsewhere":   {append(thrice(1, "a0"), ran(tree.JobDone, "b0", 60)), "a0:14"},
		"a job has used up its time":      {append(thrice(1, "a0"), ran(tree.JobTimeout, "b0", 60)), "a0:14"},
		"the success is old":              {append(thrice(1, "a0"), ran(tree.JobDone, "b0", 25*60)), ""},
		"nothing works":                   {append(thrice(1, "a0"), ran(tree.JobCanceled, "a1", 1)), ""},
		"two failures":                    {append(failures(1, "a0", "a0"), running("a1")), ""},
		"a slow failure":                  {append(failures(9, "a0", "a0"), lasting(ran(tree.JobFailed, "a0", 1), 5), running("a1")), ""},
		"a success in between":            {append(failures(9, "a0", "a0"), ran(tree.JobDone, "a0", 5), ran(tree.JobFailed, "a0", 1), running("a1")), ""},
		"a cancellation in between":       {append(failures(9, "a0", "a0"), ran(tree.JobCanceled, "a0", 5), ran(tree.JobFailed, "a0", 1), running("a1")), "a0:14"},
		"days in between":                 {append(failures(48*60, "a0", "a0"), ran(tree.JobFailed, "a0", 1), running("a1")), ""},
		"the time is over":                {append(thrice(15, "a0"), running("a1")), ""},
		"the next attempt fails too":      {append(thrice(20, "a0"), ran(tree.JobFailed, "a0", 1), running("a1")), "a0:29"},
		"a straggler fails too":           {append(thrice(2, "a0"), ran(tree.JobFailed, "a0", 1), running("a1")), "a0:14"},
		"a job has just started there":    {append(thrice(1, "a0"), running("a0"), running("a1")), "a0:14"},
		"a job keeps running there":       {append(thrice(5, "a0"), lasting(running("a0"), 4), running("a1")), ""},
		"the good GPU begins to fail":     {append(slices.Concat(thrice(2, "a0"), thrice(1, "a1")), ran(tree.JobDone, "a1", 9)), ""},
		"jobs with two GPUs":              {append(thrice(1, "a0,a1"), running("a2,a3")), "a0:14 a1:14"},
		"one GPU is not its machine":      {append(thrice(1, "a0"), running("b0")), "a0:14"},
		"all GPUs of a machine":           {append(failures(1, "a0", "a1", "a2"), running("a3"), running("b0")), "a:14"},
		"a machine includes its GPUs":     {append(failures(1, "a0", "a0", "a0", "a1"), running("b0")), "a:14"},
		"two GPUs beside a good one":      {append(failures(1, "a0", "a0", "a0", "a1"), lasting(running("a2"), 9), running("b0")), "a0:14"},
		"two GPUs of the only machine":    {append(slices.Concat(thrice(1, "a0"), thrice(1, "a1")), running("a2")), "a0:14 a1:14"},
		"jobs without GPUs":               {append(thrice(1, "a"), lasting(running("a"), 60), running("b")), "a:14"},
		"without GPUs, on just a machine": {append(thrice(1, "a"), running("a")), ""},
		"all machines":                    {append(slices.Concat(thrice(1, "a"), thrice(1, "b")), ran(tree.JobDone, "b", 9)), ""},
	} {
		machines, gpus := findAvoided(c.attempts, testNow)
		maps.Copy(gpus, machines)
		var places []string
		for place, s := range gpus {
			places = append(places, fmt.Sprintf("%s:%d", place, (s.until()-testNow)/minute))
		}
		slices.Sort(places)
		if got := strings.Join(places, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
