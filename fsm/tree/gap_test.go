package tree

import (
	"slices"
	"testing"
)

// gpuJobs returns a state in which consumer 110 holds a GPU, and consumer 111 only a processor.
func gpuJobs(t *testing.T, holds ...Op) *State {
	return mustApply(t, sample(t).WithRules(RulesNewest), append([]Op{setInventories("numa1", inv("VCPU", 8), inv("PGPU", 2)),
		claimOp(110, alloc("numa1", "PGPU", 1)), claimOp(111, alloc("numa1", "VCPU", 1))}, holds...)...)
}

func gapStarts(s *State) (starts []Time) {
	for g := range s.GapRecords() {
		starts = append(starts, g.From)
	}
	return starts
}

func TestWhichGapsAreKept(t *testing.T) {
	s := gpuJobs(t)
	equal(t, "a short gap", gapStarts(s.AfterGap(now, now+minGap-1, false)), nil)
	equal(t, "the shortest outage", gapStarts(s.AfterGap(now, now+minGap, false)), []Time{now})
	s = s.AfterGap(now, now+1, true)
	const last = now + 1 + maxGapAge
	equal(t, "an hour after a restart", gapStarts(s.AfterGap(last, last+minGap, false)), []Time{now, last})
	equal(t, "later", gapStarts(s.AfterGap(last+1, last+1+minGap, false)), []Time{last + 1})
	want := []Time{now}
	for i := Time(1); i <= maxGaps; i++ {
		s, want = s.AfterGap(now+i*minGap, now+(i+1)*minGap, false), append(want, now+i*minGap)
	}
	equal(t, "too many gaps, the first a restart", gapStarts(s), slices.Delete(want, 1, 2))
}

func TestClaimCountsUntilTheOutageThatItMissed(t *testing.T) {
	const first, next, length = now + 100*second, now + 300*second, 100 * second
	for name, c := range map[string]struct {
		hold       SetHold
		seen, want Time
	}{
		"a lease":                        {lease(110, 30), first + length - 1, first},
		"a lease that returned once":     {lease(110, 30), first + length, next},
		"a lease that returned twice":    {lease(110, 30), next + length, 0},
		"an end in the first outage":     {holdFor(110, 150), now, now + 150*second},
		"an end before a return":         {holdFor(110, 150), first + length, first + length},
		"an end in the second outage":    {holdFor(110, 350), now, now + 350*second},
		"an end after the last outage":   {holdFor(110, 400), now, 0},
		"a claim that has no end at all": {SetHold{Consumer: testUUID(110)}, now, 0},
	} {
		s := gpuJobs(t, c.hold, lease(111, 30))
		equal(t, name+": there are GPU jobs", s.HasGPUJobs(), c.hold.Lease != 0)
		s = s.AfterGap(first, first+length, false).AfterGap(next, next+length, false)
		before := s.BeforeOutage(testUUID(110))
		seen := applyAt(t, s, next+length, SetLastSeen{[]LastSeen{{testUUID(absent), c.seen}, {testUUID(110), c.seen}}})
		equal(t, name, seen.BeforeOutage(testUUID(110)), c.want)
		equal(t, name+": the earlier state", s.BeforeOutage(testUUID(110)), before)
		equal(t, name+": a claim without GPUs", seen.BeforeOutage(testUUID(111)), 0)
	}
}
