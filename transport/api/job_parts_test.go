package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobfield"
)

func TestPartIsGoneOnlyWhenItCannotRun(t *testing.T) {
	l := newJobLab(t)
	// The lease of job 1 runs out on a machine without an agent. A drain releases jobs 2 and 3, of which only 2 has a time limit.
	for n := tree.JobID(1); n <= 3; n++ {
		spec := jobSpec(n, "")
		spec.Fields = spec.Fields.With(jobfield.MaxParts, "2").With(jobfield.Part, "1")
		l.lease(submittedClaim(n), "other")
		l.apply(tree.StartJob{Job: spec, Consumer: submittedClaim(n)})
	}
	l.expire(submittedClaim(1))
	l.apply(tree.SetHold{Consumer: submittedClaim(2), Lease: 30, For: 1000e6}, tree.SetHoldTerms{Consumer: submittedClaim(2), Grace: 500})
	l.want(200, "olga", "POST /v1/jobs/cancel", `{"jobs": ["00000002", "00000003"], "requeue": true}`)
	l.apply(tree.Release{Consumers: []tree.UUID{submittedClaim(2), submittedClaim(3)}})

	start := l.Now()
	for _, c := range []struct {
		seconds tree.Time
		want    []bool
	}{{1400, []bool{false, false, false}}, {1600, []bool{false, true, false}}} {
		l.Clock = func(uint64) tree.Time { return start + c.seconds*1e6 }
		l.apply(tree.CreateTrait{Trait: fmt.Sprintf("CUSTOM_%d", c.seconds)})
		l.wantJobs("ann", "", "1 running out of touch, 2 running out of touch, 3 running out of touch")
		var got []bool
		for _, j := range l.list("ann", "").Jobs {
			got = append(got, j.PartGone)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("which parts are gone after %d seconds: got %v, want %v", c.seconds, got, c.want)
		}
	}
	l.apply(tree.SetUnclaimed{Host: tree.ByName("other")}) // an agent reports that job 1 is gone
	l.wantJobs("ann", "active=true", "3 running out of touch")
}

// The waiter starts the next part once this one is gone.
func TestPartThatRunsIsNotOutOfTouch(t *testing.T) {
	l := newJobLab(t)
	l.startInParts(1)
	l.startInParts(2)
	l.expire(submittedClaim(2))
	l.apply(tree.SetUnclaimed{Host: tree.ByName("other"), Uses: []tree.UnclaimedUse{{Job: true, Consumer: submittedClaim(2)}}})
	l.apply(tree.SubmitJob{Job: jobSpec(3, "")}, tree.SubmitJob{Job: jobSpec(4, "")}, tree.SubmitJob{Job: jobSpec(5, "")})
	l.enqueue(3)
	l.lease(submittedClaim(4), "other")
	l.wantJobs("ann", "active=true", "1 running, 2 running, 3 waiting, 4 waiting")
}
