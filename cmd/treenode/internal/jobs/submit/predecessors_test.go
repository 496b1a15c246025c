package submit

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

func TestRetryWaitsForADismissedPredecessorOnlyIfThatIsRetried(t *testing.T) {
	h, dismissed := newHistory(t), wire.Job{State: wire.JobFailed, Dismissed: true}
	h.add(1, "prepare", dismissed, nil)
	h.add(2, "prepare", dismissed, nil)
	h.add(3, "prepare", wire.Job{State: wire.JobDone, Dismissed: true}, nil)
	h.add(4, "prepare", wire.Job{State: wire.JobFailed, Dismissed: true, RetriedAs: idOf(5)}, nil)
	h.add(5, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(6, "train", wire.Job{State: wire.JobCanceled}, nil, 1, 2, 3, 4)
	for _, c := range []struct{ retried, after, ignored []int }{
		{[]int{6}, []int{5}, []int{1, 2}},
		{[]int{1, 6}, []int{5, 11}, []int{2}},
		{[]int{2, 6}, []int{5, 11}, []int{1}},
		{[]int{1, 2, 6}, []int{5, 11, 12}, nil},
	} {
		refs := idsOf(c.retried...)
		r, err := h.newBatch().PlanRetry(t.Context(), h.list(wire.JobSelection{Jobs: refs}).Jobs, RetryOptions{Refs: refs, States: RetriedStates})
		if err == nil {
			err = r.Fill(idsOf(11, 12, 13))
		}
		if err != nil {
			t.Fatal(err)
		}
		h.want(fmt.Sprint("the predecessors in the retry of ", c.retried), strings.Fields(string(r.Files[r.Orders[len(refs)-1].AfterFile])), c.after...)
		h.want(fmt.Sprint("the ignored predecessors in the retry of ", c.retried), r.ignored, c.ignored...)
	}
}

func TestWaitingJobIsReplaceableOnlyAfterAnUnsuccessfulRun(t *testing.T) {
	h, waiting, now := newHistory(t), wire.Job{State: wire.JobWaiting}, time.Now()
	h.add(1, "prepare", wire.Job{State: wire.JobRunning, Stopping: true}, nil)
	h.add(2, "prepare", wire.Job{State: wire.JobRunning}, nil)
	h.add(3, "fetch", wire.Job{State: wire.JobTimeout}, nil)
	h.add(4, "unrelated", wire.Job{State: wire.JobFailed}, nil)
	for n := 1; n <= 4; n++ {
		h.add(10+n, "train", waiting, nil, n)
	}
	h.add(15, "train", wire.Job{State: wire.JobWaiting, SubmittedAt: now.Add(time.Hour)}, nil, 1)
	for _, c := range []struct {
		predecessors []wire.Job
		want         []int
	}{
		{[]wire.Job{{Name: "prepare", SubmittedAt: now.Add(time.Minute)}, {Name: "fetch", SubmittedAt: now.Add(time.Hour)}}, []int{11, 13, 15}},
		{[]wire.Job{{RetryOf: idOf(4), SubmittedAt: now.Add(time.Minute)}}, []int{14}},
		{[]wire.Job{{Name: "prepare", SubmittedAt: now.Add(-cancelDelay)}}, nil},
		{[]wire.Job{{Name: "prepare", SubmittedAt: now, State: wire.JobDone}}, nil},
	} {
		b := h.newBatch()
		b.predecessors = c.predecessors
		e, err := b.FindEarlier(t.Context(), h.newOrder(0, "train", "same"))
		if err != nil {
			t.Fatal(err)
		}
		h.want("the jobs that are about to be canceled", strings.Fields(string(idLines(e.jobs))), c.want...)
		if warning := e.Settle(t.Context()); (warning != "") != (c.want != nil) {
			t.Errorf("got the warning %q, want one only if jobs that nothing replaces will be canceled: %v", warning, c.want)
		}
	}
}

func TestJobWithoutAnOrderDoesNotHideLaterJobs(t *testing.T) {
	h := newHistory(t)
	h.records = []wire.Job{{ID: idOf(1), Name: "train", State: wire.JobFailed}, {ID: idOf(2), Name: "train", State: wire.JobWaiting, After: "train"}}
	h.add(3, "train", wire.Job{State: wire.JobFailed}, nil)
	h.add(4, "train", wire.Job{State: wire.JobWaiting}, nil, 3)
	b := h.newBatch()
	ending, err := b.EndingJobs(t.Context(), h.records)
	h.want(fmt.Sprint("the ending jobs, with the error ", err), ending, 4)
	b.predecessors = []wire.Job{{RetryOf: idOf(3), SubmittedAt: time.Now().Add(time.Hour)}}
	e, err := b.FindEarlier(t.Context(), h.newOrder(0, "train", "same"))
	if err != nil {
		t.Fatal(err)
	}
	e.Orders = []*waiter.Order{h.newOrder(100, "train", "same"), h.newOrder(101, "train", "same")}
	e.MarkRepeats()
	h.want("the replaced jobs", []string{e.Orders[0].RetryOf, e.Orders[1].RetryOf}, 3, 4)
}
