package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// job gives a claim the UUID of a job with a number as its ID.
func job(id int, kind jobid.Kind) option {
	return func(c *testClaim) {
		c.choice.Consumers[0].Consumer, _ = tree.ParseUUID(kind.Mark(jobid.Consumer(fmt.Sprintf("%08x", id), "")))
	}
}

// accepted is a submitted job of ann's that has a record.
func (f *farm) accepted(id int) option {
	f.apply(tree.SubmitJob{Job: tree.JobSpec{ID: tree.JobID(id), Project: "p", User: "ann"}}) //nolint:gosec // small
	return job(id, jobid.Submitted)
}

func TestAcceptedJobWaitsForHigherLimit(t *testing.T) {
	for name, c := range map[string]struct {
		lower, raise tree.Op
		// gpus and duration are what the same user requests for a later job, which fits.
		gpus     int64
		duration time.Duration
	}{
		"user":     {tree.SetUserLimit{User: "ann", Class: gpu, Amount: 1}, tree.SetUserLimit{User: "ann", Class: gpu, Amount: 4}, 1, 8 * time.Hour},
		"project":  {tree.SetLimit{Project: "p", Class: gpu, Amount: 1}, tree.SetLimit{Project: "p", Class: gpu, Amount: 4}, 1, 8 * time.Hour},
		"duration": {tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 3600}, tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: tree.NoLimit}, 2, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFarm(t, 1, 2)
			f.apply(c.lower)
			big := f.join("big", 2, by("ann"), lasts(8*time.Hour), f.accepted(1))
			f.join("new", 2, by("ann"), lasts(8*time.Hour), job(2, jobid.Submitted))
			f.join("run", 2, by("ann"), lasts(8*time.Hour), job(3, jobid.Foreground))
			f.join("fits", c.gpus, by("ann"), lasts(c.duration), f.accepted(4))
			f.want("under the lower limit", f.serve(), "-new -run fits")
			f.release("fits")
			f.want("on an idle machine", f.serve(), "")
			if got := f.status(big); !got.AboveLimit || got.Cause != ForLimit || got.Start != 0 {
				t.Errorf("got %+v, want a wait for a higher limit, without an expected start", got)
			}
			f.apply(c.raise)
			f.want("under the higher limit", f.serve(), "big")
			if hold, _ := f.state.HoldOf(f.consumer("big")); hold.Until != f.at+8*hour {
				t.Errorf("the job ends at %d, want its whole time, until %d", hold.Until, f.at+8*hour)
			}
		})
	}
}

func TestOnlyItsOwnWaitingRecordKeepsAJobAboveALimit(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.apply(tree.SetLimit{Project: "p", Class: gpu, Amount: 1})
	f.join("waiting", 2, by("ann"), f.accepted(1))
	f.join("ended", 2, by("ann"), f.accepted(2))
	f.apply(tree.EndJob{Job: tree.JobSpec{ID: 2, Project: "p", User: "ann"}, State: tree.JobFailed, ExitCode: 1})
	f.join("bob's", 2, by("bob"), f.accepted(3))
	f.want("who is rejected", f.serve(), "-ended -bob's")
}

func TestLongestDurationIsCheckedBeforeAJobsTurn(t *testing.T) {
	f := newFarm(t, 1, 2)
	f.join("running", 1, by("bob"), lasts(2*time.Hour))
	f.join("wide", 2, by("bob"))
	f.serve()
	f.apply(tree.SetUserLimit{User: "ann", Class: tree.DurationClass, Amount: 3600})
	long := f.join("long", 1, by("ann"), lasts(8*time.Hour), f.accepted(1))
	f.join("short run", 2, by("ann"), lasts(time.Hour), job(2, jobid.Foreground))
	f.join("long run", 2, by("ann"), lasts(8*time.Hour), job(3, jobid.Foreground))
	f.want("decided", f.serve(), "-long run")
	if got := f.status(long); !got.AboveLimit {
		t.Errorf("got %+v, want a wait for a higher limit", got)
	}
}
