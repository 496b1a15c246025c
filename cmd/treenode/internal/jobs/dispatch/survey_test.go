package dispatch

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

func TestFindMachinesLeavesOutOnlyWhatTheJobCannotUse(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		node, cpus := []string{machinemark.ComputeNode}, map[string]wire.Inventory{"VCPU": {Total: 4}}
		for _, p := range []client.PopulateProvider{
			{Name: "room"}, {Name: "rack", Parent: "room"}, {Name: "shelf", Parent: "rack"},
			{Name: "a", Parent: "room", Traits: node, Inventories: cpus},
			{Name: "b", Parent: "rack", Traits: node, Inventories: cpus},
			{Name: "c", Parent: "shelf", Traits: node, Inventories: cpus},
			{Name: "socket", Parent: "c"},
		} {
			if _, err := l.client.Populate(t.Context(), p); err != nil {
				t.Fatal(err)
			}
		}
		held, err := l.client.Hold(t.Context(), wire.FindClaim{Question: wire.Question{Query: "resources=VCPU:4", Below: "b"}}, client.HoldOptions{Lease: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer held.Abandon()
		// An unfit machine is written with a minus.
		namesOf := func(machines []Machine) string {
			var names []string
			for _, m := range machines {
				names = append(names, map[bool]string{true: "-"}[m.Unfit]+m.Name)
			}
			return strings.Join(names, " ")
		}
		// Machine b is busy.
		for _, c := range []struct {
			cpus    int64
			below   string
			exclude []string
			want    string
		}{
			{2, "", nil, "a b c -gpu-1 -gpu-2"},
			{5, "", nil, "a b c gpu-1 gpu-2"}, // the queue explains why nothing fits
			{1, "", []string{localUUID, remoteUUID}, "a b c -gpu-1 -gpu-2"},
			{1, "rack", nil, "b c"},
			{1, "socket", nil, "c"},
			{1, "gpu-2", []string{remoteUUID}, ""},
		} {
			groups := []wire.Group{{Resources: map[string]int64{"VCPU": c.cpus}}}
			machines, err := FindMachines(t.Context(), l.client, wire.Question{Groups: groups, InOne: "machine", Below: c.below, Avoid: c.exclude})
			if got := namesOf(machines); got != c.want || (err != nil) != (c.want == "") {
				t.Errorf("%+v: got the machines %q and the error %v, want %q", c, got, err, c.want)
			}
		}
	})
}

func TestSurveyAcceptsAMissingProgramOnlyIfItIsDue(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		for _, due := range []bool{false, true} {
			l.fakeRemote()
			f := l.newJob("work")
			f.Job.Needs.Add("./built-later")
			f.Job.Needs.Due = due
			s, err := l.survey(f, "")
			if (err == nil) != due || s.ProgramIsDue != due || (len(s.Eligible) == 2) != due {
				t.Errorf("got %+v and the error %v, want both machines eligible: %t", s, err, due)
			}
			f.ForgetMissingPaths()
			if got := f.leftOut(); len(got) > 0 {
				t.Errorf("got %q after ForgetMissingPaths, want no machine left out", got)
			}
		}
	})
}

func TestSubmissionRepeatsAFailedCheckUnlessThatIsWasteful(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	const slow = quickCheck + 1
	for name, c := range map[string]struct {
		age, took        time.Duration
		repeats          int
		lastResort, want bool
	}{
		"first failure":           {age: time.Second, want: true},
		"repeated":                {age: time.Second, repeats: 1},
		"repeated, old":           {age: minRecheck, repeats: 1, want: true},
		"repeated, last resort":   {age: time.Second, repeats: 1, lastResort: true, want: true},
		"slow":                    {age: minRecheck, took: slow},
		"slow, old":               {age: maxRecheck, took: slow, want: true},
		"slow, last resort":       {age: time.Second, took: slow, lastResort: true, want: true},
		"the clock has gone back": {age: -time.Hour, took: slow, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := finding{At: time.Now().Add(-c.age), Took: c.took, Repeats: c.repeats, Problem: new(problem)}
			if got := NewHosts("").host("a").dueAtSubmission(f, time.Now(), c.lastResort); got != c.want {
				t.Errorf("%s: got a check: %t, want %t", name, got, c.want)
			}
		})
	}
}
