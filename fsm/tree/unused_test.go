package tree

import "testing"

func TestUnusedClaimAddsNoGPUTime(t *testing.T) {
	gpus := func(n int64) Op {
		return Claim{[]ConsumerClaim{{Consumer: job, User: "bob", Allocations: []AllocationOf{alloc("card", gpuClassName, n)}}}}
	}
	s := mustApply(t, sample(t).WithRules(RulesStoppingJobs), create(9, "card", "numa1"), setInventories("card", inv(gpuClassName, 2)), gpus(1), SetHold{Consumer: job, Lease: 30})
	mark, release := MarkUnused{job}, Release{[]UUID{job}}
	for name, c := range map[string]struct {
		state   *State
		charged bool
	}{
		"marked and released":   {applyAt(t, s, now+second, mark, mark, release), false},
		"only released":         {applyAt(t, s, now+second, release), true},
		"released later":        {applyAt(t, applyAt(t, s, now+second, mark), now+2*second, release), true},
		"marked too late":       {applyAt(t, s, now+maxUnusedAge+1, mark, release), true},
		"grown before the mark": {applyAt(t, s, now+second, gpus(2), mark, release), true},
	} {
		if got := c.state.GPUTime("bob", now+hourMicros); (got > 0) != c.charged {
			t.Errorf("%s: got the GPU time %d, want some: %t", name, got, c.charged)
		}
	}
}
