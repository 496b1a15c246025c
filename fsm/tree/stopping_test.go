package tree

import (
	"slices"
	"testing"
)

// describedJob returns a state in which the claim job has a lease and a process.
func describedJob(t *testing.T, rules Rules) *State {
	t.Helper()
	return mustApply(t, sample(t).WithRules(rules), append(leasedJob(), SetDetails{Consumer: job, PID: 7})...)
}

func TestStoppingJobs(t *testing.T) {
	running, release := describedJob(t, RulesStoppingJobs), Release{[]UUID{job}}
	byHolder, _, err := running.Apply(now, Txn{Preconditions: []Precondition{{Kind: ConsumerHolder, Consumer: job, Value: running.HolderOf(job)}}, Ops: []Op{release}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	released := mustApply(t, running, release)
	for name, c := range map[string]struct {
		state *State
		want  int
	}{
		"released by somebody else":  {released, 1},
		"released by its holder":     {byHolder, 0},
		"released under older rules": {mustApply(t, describedJob(t, RulesHolders), release), 0},
		"released without a process": {mustApply(t, running, SetDetails{Consumer: job}, release), 0},
		"expired":                    {expire(t, running), 0},
		"released and ended":         {mustApply(t, released, endTrain(JobCanceled)), 0},
		"released and silent":        {mustApply(t, released, EndHolds{[]EndedHold{{Consumer: job}}}), 0},
		"released and claimed again": {mustApply(t, running, append([]Op{release}, leasedJob()...)...), 0},
		"released as a timed claim":  {mustApply(t, running, holdFor(absent, 60), release), 0},
	} {
		if got := slices.Collect(c.state.Stopping()); len(got) != c.want {
			t.Errorf("%s: got the stopping jobs %+v, want %d", name, got, c.want)
		}
	}
}

func TestReleaseIsListedUntilItsLastJobHasStopped(t *testing.T) {
	other := UUID{9}
	s := mustApply(t, describedJob(t, RulesStoppingJobs), Claim{[]ConsumerClaim{{Consumer: other, Allocations: []AllocationOf{alloc("numa1", "VCPU", 1)}}}},
		SetHold{Consumer: other, Lease: 60}, SetDetails{Consumer: other, PID: 8})
	s = mustApply(t, s, Release{[]UUID{job, other}})
	all := slices.Collect(s.Stopping())[0].Allocations
	got := slices.Collect(mustApply(t, s, endTrain(JobCanceled)).Stopping())
	if len(got) != 1 {
		t.Fatalf("got %+v, want one entry", got)
	}
	if want := []StoppingJob{{other, 60}}; !slices.Equal(got[0].Jobs, want) {
		t.Errorf("got the jobs %+v, want %+v", got[0].Jobs, want)
	}
	if len(all) < 2 || !slices.Equal(got[0].Allocations, all) {
		t.Errorf("got the allocations %+v, want those of both jobs, %+v", got[0].Allocations, all)
	}
}

func TestStoppingJobsOccupyAllThatWasReleased(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesNewest), claimOp(absent, alloc("numa1", "VCPU", 3), alloc("host", "MEMORY_MB", 64)),
		lease(absent, 30), SetDetails{Consumer: job, PID: 7})
	s = mustApply(t, s, claimOp(110, alloc("numa1", "VCPU", 1)), Release{[]UUID{job, testUUID(guest)}}, claimOp(tunnel, alloc("numa0", "VCPU", 1)))
	got := map[string]int64{}
	for r := range s.Stopping() {
		for _, a := range r.Allocations {
			got[a.Class] += a.Amount
		}
	}
	equal(t, "the occupied amounts", got, map[string]int64{"VCPU": 5, "MEMORY_MB": 64, "DISK_GB": 10})
}

func TestStopOfOneJobKeepsTheOthers(t *testing.T) {
	a, b := StoppingJob{Consumer: UUID{0: 1, 10: 1}}, StoppingJob{Consumer: UUID{0: 2, 1: 2, 2: 2, 3: 2, 4: 2, 5: 2, 10: 2, 11: 2, 12: 2, 13: 2, 14: 2, 15: 2}}
	s := sample(t).WithRules(RulesNewest)
	s.stopping = []StoppingJobs{{Revision: 1, Jobs: []StoppingJob{a, b}}, {Revision: 2, Jobs: []StoppingJob{a}}, {Revision: 3, Jobs: []StoppingJob{b}}}
	next := s.tables
	d := &draft{tables: &next, base: &s.tables, Memory: &Memory{}}
	if err := d.noteStop(JobOf(a.Consumer)); err != nil {
		t.Fatal(err)
	}
	equal(t, "the releases after the stop", next.stopping, []StoppingJobs{{Revision: 1, Jobs: []StoppingJob{b}}, {Revision: 3, Jobs: []StoppingJob{b}}})
	equal(t, "the first release in the earlier state", s.stopping[0].Jobs, []StoppingJob{a, b})
}
