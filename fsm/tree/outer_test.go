package tree

import "testing"

func TestInnerJobEndsWithOuterJob(t *testing.T) {
	const outer, middle, inner = 301, 302, 303
	lasts := func(n int, hours int64) Op { return SetHold{Consumer: testUUID(n), For: hours * hourMicros, Lease: 30} }
	s := sample(t).WithRules(RulesStoppingJobs)
	for _, n := range []int{outer, middle, inner} {
		s = mustApply(t, s, claimOp(n, alloc("numa1", "VCPU", 1)), lease(n, 30))
	}
	s = mustApply(t, s, SetOuter{testUUID(inner), testUUID(middle)}, SetOuter{testUUID(middle), testUUID(outer)},
		lasts(inner, 10), SetHoldTerms{testUUID(outer), HoldTerms{Grace: 5}})
	for _, step := range []struct {
		op          Op
		hours       Time
		by          int
		graceMicros Time
	}{
		{lasts(outer, 1), 1, outer, 5 * second},
		{lasts(outer, 5), 5, outer, 5 * second},
		{lasts(outer, 20), 10, inner, 0},
		{SetOuter{testUUID(outer), testUUID(inner)}, 10, inner, 0}, // a cycle
		{lasts(middle, 2), 2, middle, 0},
	} {
		s = mustApply(t, s, step.op)
		c, _ := s.FindConsumer(testUUID(inner))
		hold, _ := c.Hold()
		want := now + step.hours*hourMicros
		if at, by := c.StopsAt(); at != want || by != testUUID(step.by) || c.DeclaredEnd(hold) != want+step.graceMicros {
			t.Errorf("after %s: got a stop at %d by %s and the end %d, want %d by %s and %d",
				Summary(step.op), at, by, c.DeclaredEnd(hold), want, testUUID(step.by), want+step.graceMicros)
		}
	}
	c, _ := mustApply(t, s, Release{[]UUID{testUUID(outer)}}).FindConsumer(testUUID(inner))
	if hold, _ := c.Hold(); c.DeclaredEnd(hold) != 0 {
		t.Errorf("without the outer claim: got the end %d, want none", c.DeclaredEnd(hold))
	}
}

func TestStopLeavesGraceWithinLongestDuration(t *testing.T) {
	s := mustApply(t, sample(t).WithRules(RulesStoppingJobs), SetUserLimit{User: EveryUser, Class: DurationClass, Amount: 3600})
	s = mustApply(t, s, append(leasedJob(), SetHoldTerms{job, HoldTerms{Grace: 600}})...)
	c, _ := s.FindConsumer(job)
	if at, _ := c.StopsAt(); at != now+3000*second {
		t.Errorf("got a stop after %d s, want 3000", (at-now)/second)
	}
}
