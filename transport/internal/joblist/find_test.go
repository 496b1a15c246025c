package joblist

import (
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// withJobs returns a state in which the jobs wait. Their IDs count from 1.
func withJobs(t *testing.T, jobs ...tree.JobSpec) *tree.State {
	t.Helper()
	var txn tree.Txn
	for _, j := range jobs {
		j.ID, j.Project = tree.JobID(len(txn.Ops)+1), "p"
		txn.Ops = append(txn.Ops, tree.SubmitJob{Job: j})
	}
	s, _, err := tree.New().WithRules(tree.RulesNewest).Apply(1, txn, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestJobWaitsForEachUnfinishedPredecessor(t *testing.T) {
	for after, want := range map[string]bool{
		"prepare": true, "ended,prepare": true, "prepare,ended": true, "00000002": true,
		"ended": false, "bobs": false, "train": false, // a name means the person's other jobs
	} {
		src := &Source{State: withJobs(t,
			tree.JobSpec{User: "ann", Name: "prepare"}, tree.JobSpec{User: "bob", Name: "bobs"}, tree.JobSpec{User: "ann", Name: "train", After: after})}
		j, _ := src.State.Job(3)
		if got := new(activity).factsOf(src, &Entry{Job: j}).HasPredecessor; got != want {
			t.Errorf("after %s: has a predecessor: %t, want %t", after, got, want)
		}
	}
}

func TestSilentJobCountsUntilItsEnd(t *testing.T) {
	silent := func(end, expired tree.Time) Entry {
		return Entry{State: tree.JobRunning, OutOfTouch: true, Expired: &tree.ExpiredClaim{Hold: tree.Hold{Until: end}, Expired: expired}}
	}
	for name, test := range map[string]struct {
		e    Entry
		want bool
	}{
		"at its end":        {silent(100, 50), true},
		"before its end":    {silent(101, 50), false},
		"without an end":    {silent(0, 50), false},
		"still leased then": {silent(50, 101), false},
		"part is gone":      {Entry{State: tree.JobRunning, OutOfTouch: true, PartGone: true}, true},
		"part may run":      {Entry{State: tree.JobRunning, OutOfTouch: true}, false},
		"seen by an agent":  {Entry{State: tree.JobRunning, Expired: silent(50, 50).Expired}, false},
	} {
		if got := test.e.isOverdue(100); got != test.want {
			t.Errorf("%s: overdue: %t, want %t", name, got, test.want)
		}
	}
}

func TestSweepTotalCountsOnePersonsWaitingJobs(t *testing.T) {
	ann := tree.JobSpec{User: "ann", Name: "sweep"}
	src := &Source{State: withJobs(t, ann, ann, ann, tree.JobSpec{User: "bob", Name: "sweep"}, tree.JobSpec{User: "ann", Name: "other"})}
	claims := []wire.QueuedClaim{{User: "bob", Name: "sweep", SweepJobs: 1}, {User: "ann", Name: "sweep"}, {User: "ann", Name: "sweep", SweepJobs: 2}}
	src.AddSweepTotals(claims)
	for i, want := range []int64{0, 0, 3} {
		if got := claims[i].SweepTotal; got != want {
			t.Errorf("claim %d: got the total %d, want %d", i, got, want)
		}
	}
}

func TestQueuedWithoutRecord(t *testing.T) {
	queue := []cluster.QueueItem{{ID: "00000001"}, {ID: "00000002"}, {ID: "no job"}, {ID: "00000003"}}
	if got := QueuedWithoutRecord(withJobs(t, tree.JobSpec{User: "ann"}), queue); len(got) != 2 || got[0].ID != 2 || got[1].ID != 3 {
		t.Errorf("got %v, want the jobs 2 and 3", got)
	}
}

func TestGroupSumsUpItsJobs(t *testing.T) {
	job := func(took tree.Time, use tree.GPUUse) *tree.Job {
		return &tree.Job{User: "ann", Name: "sweep", Ended: took, GPUUse: use}
	}
	queued := func(position int, aboveLimit bool) *cluster.QueueItem {
		item := &cluster.QueueItem{Position: position}
		item.AboveLimit = aboveLimit
		return item
	}
	plain := job(0, tree.GPUUse{})
	all := []Entry{
		{Job: job(300, tree.GPUUse{Measured: true, MeanPercent: 100, PeakMiB: 9}), State: tree.JobDone},
		{Job: job(100, tree.GPUUse{Measured: true, MeanPercent: 20, PeakMiB: 4}), State: tree.JobDone},
		{Job: plain, State: tree.JobRunning, OutOfTouch: true},
		{Job: plain, State: tree.JobWaiting, Queued: queued(5, true)},
		{Job: plain, State: tree.JobWaiting, Queued: queued(2, false)},
		{Job: plain, State: tree.JobWaiting, Queued: queued(7, true)},
	}
	single, groups := Group(all, 0)
	if len(single) != 0 || len(groups) != 1 {
		t.Fatalf("got %d single jobs and %d groups, want only one group", len(single), len(groups))
	}
	g := groups[0]
	if g.Position != 2 || g.AboveLimit != 2 || g.OutOfTouch != 1 {
		t.Errorf("got position %d, %d above a limit and %d out of touch; want 2, 2 and 1", g.Position, g.AboveLimit, g.OutOfTouch)
	}
	if want := (wire.JobGPUUse{MeanUtilization: 80, PeakMemoryMiB: 9}); g.GPUUse == nil || *g.GPUUse != want {
		t.Errorf("got the GPU use %+v, want %+v", g.GPUUse, want)
	}
}
