package usagereport

import (
	"fmt"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// The wanted figures follow from the lists of waits in the comments.
func TestReportOfFullLab(t *testing.T) {
	h := newHistory(t)
	h.at(0, setHost("fast", "H100 80GB", 2, 1), setHost("slow", "A100 40GB", 1, 1))
	wanting := func(id tree.JobID, model string) tree.JobSpec {
		job := spec(id)
		job.Wants += " (" + model + ")"
		return job
	}
	h.submit(1, 1, 2)
	h.start(1, 1, "fast", 2)
	h.start(1, 2, "slow", 1)
	held, withoutGPU := wanting(6, "h100"), spec(7)
	held.After = "00000001"
	withoutGPU.Wants = "VCPU=1"
	for _, job := range []tree.JobSpec{wanting(3, "h100"), wanting(4, "!a100"), wanting(5, "sxm4"), held, withoutGPU} {
		h.at(24, tree.SubmitJob{Job: job})
	}
	h.at(74, tree.EndJob{Job: spec(5), State: tree.JobCanceled})
	h.end(178, 1, 90)
	h.start(178, 3, "fast", 2)
	h.end(200, 2, 50)
	atTerminal := &tree.Job{JobSpec: wanting(8, "h100"), Submitted: timeOf(hour(190))}

	r := h.report(0, 200, 200, atTerminal)
	// The waits are 0, 144, 144 in the first week, and 10, 154, 176 in the second. In all, they are 0, 10, 154, 176.
	// Only 20 of the second week's 64 hours are measured, because job 3 still runs.
	checkSeries(t, r.Models[0], "H100 80GB: 334/336 300.6/334 3:144,144 | 64/64 -/20 3:154,176 | 398/400 318.6/354 4:10,176")
	// The waits are 0 and 50.
	checkSeries(t, r.Models[1], "A100 40GB: 167/168 83.5/167 2:0,50 | 32/32 16/32 0:-,- | 199/200 99.5/199 2:0,50")
	checkSeries(t, r.All, ": 501/504 384.1/501 5:50,144 | 96/96 34/52 3:154,176 | 597/600 418.1/553 6:10,176")
	if got, want := fmt.Sprint(r.BlockedJobs, r.UnstartedJobs, r.WaitingJobs), "1 1 2"; got != want {
		t.Errorf("blocked, unstarted and waiting jobs: got %s, want %s", got, want)
	}
	// Jobs 3 and 4 wait from before this period until after it.
	checkSeries(t, h.report(100, 110, 200, atTerminal).All, ": 30/30 23/30 2:86,86 | 30/30 23/30 2:86,86")
}

func TestNoPercentileOfAMinority(t *testing.T) {
	for name, leftOut := range map[string]func(tree.JobID) tree.Op{
		"--max-running": func(id tree.JobID) tree.Op {
			job := spec(id)
			job.MaxRunning = 1
			return tree.SubmitJob{Job: job}
		},
		"later part": func(id tree.JobID) tree.Op {
			job := spec(id)
			job.Fields = job.Fields.With(tree.FieldMaxParts, "3").With(tree.FieldPart, "2")
			return tree.SubmitJob{Job: job}
		},
		"no record": func(id tree.JobID) tree.Op { return claim(id, "first", 1) },
	} {
		h := newHistory(t)
		h.at(0, setHost("first", "H100 80GB", 4, 1))
		h.submit(1, 1)
		h.at(1, leftOut(2))
		h.at(3, leftOut(3))
		for until, want := range map[float64]bool{2: true, 4: false} {
			total := h.report(0, until, 4).Models[0].Total
			if got := total.P90WaitSeconds != nil; got != want || total.Jobs != 1 {
				t.Errorf("%s, until hour %v: got %d jobs and a percentile: %v; want 1 and %v", name, until, total.Jobs, got, want)
			}
		}
	}
}

func TestWaitCountsOnlyForModelsThatTheJobCanGet(t *testing.T) {
	h := newHistory(t)
	h.at(0, setHost("fast", "H100 80GB", 2, 1))
	pair := spec(3)
	pair.Wants = "MEMORY_MB=1,PGPU=2,VCPU=1"
	h.submit(1, 1, 2)
	h.at(1, tree.SubmitJob{Job: pair})
	h.at(169, setHost("new-1", "A100 40GB", 1, 1), setHost("new-2", "A100 40GB", 1, 1))
	h.idleUntil(170)
	fast, _ := h.machine.View().Tree.Find(tree.ByName("fast"))
	h.below = map[tree.JobID]tree.UUID{2: fast.UUID()}

	r := h.report(0, 170, 170)
	for i, want := range []string{"3 3", "0 1"} {
		m := r.Models[i]
		if got := fmt.Sprint(m.Weeks[0].Jobs, m.Weeks[1].Jobs); got != want {
			t.Errorf("jobs of %s by week: got %s, want %s", m.Model, got, want)
		}
	}
}
