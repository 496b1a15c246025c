package scheduler

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

func submitted(c *testClaim) {
	consumer := &c.choice.Consumers[0].Consumer
	*consumer, _ = tree.ParseUUID(jobid.Submitted.Mark(jobid.Consumer("00000000", consumer.String())))
}

func TestRunGoesBeforeItsOwnersSubmittedJobsInFairOrder(t *testing.T) {
	for _, c := range []struct {
		name string
		fair bool
		gpus int64
		want string
	}{
		{"fair", true, 1, "bob run first second cyd"},
		{"fair, without GPUs", true, 0, "bob run first second cyd"},
		{"arrival", false, 1, "first bob second run cyd"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFarm(t, 1, 1)
			f.fair = c.fair
			f.apply(tree.SetInventories{Provider: tree.ByName("m1"), Inventories: inventory("VCPU", 1)})
			cpu := also("VCPU", 1)
			f.join("running", c.gpus, cpu, by("dan"))
			f.serve()
			f.join("first", c.gpus, cpu, by("ann"), submitted)
			f.join("bob", c.gpus, cpu, by("bob"))
			f.join("second", c.gpus, cpu, by("ann"), submitted)
			run := f.join("run", c.gpus, cpu, by("ann"))
			f.join("cyd", c.gpus, cpu, by("cyd"))
			f.serve()
			f.want("the order", f.forecastOrder(), c.want)
			if got, _ := f.scheduler.Rank(run); got != f.status(run).Ahead {
				t.Errorf("got the rank %d, want %d as in the forecast", got, f.status(run).Ahead)
			}
		})
	}
}

func TestEveryRunGoesBeforeItsOwnersSubmittedJobs(t *testing.T) {
	for _, sizes := range [][]int64{{1, 1, 1}, {1, 2, 1}, {1, 1, 2}} {
		f := newFarm(t, 1, 2)
		f.fair = true
		f.join("running", 2, by("dan"))
		f.serve()
		f.join("submitted", 1, by("ann"), submitted)
		for i, gpus := range sizes {
			f.join(fmt.Sprint("run", i), gpus, by("ann"))
		}
		f.serve()
		f.want(fmt.Sprint("the order with the sizes ", sizes), f.forecastOrder(), "run0 run1 run2 submitted")
	}
}

func TestRunOvertakesOnlyItsOwnersBackgroundJobs(t *testing.T) {
	f := newFarm(t, 1, 1)
	f.fair = true
	for i := range 3 {
		f.join(fmt.Sprint("sweep", i), 1, by("ann"), submitted, lasts(time.Hour))
	}
	f.serve()
	f.pass(time.Minute)
	f.join("run", 1, by("ann"), lasts(time.Hour))
	f.join("bob", 1, by("bob"), submitted, lasts(time.Hour))
	f.serve()
	f.want("the order", f.forecastOrder(), "bob run sweep1 sweep2")
}

func TestSubmittedJobsLeaveRoomInTheQueue(t *testing.T) {
	f := newFarm(t, 1, 1)
	add := func(options ...option) error {
		c := f.newClaim("", 1, options...)
		_, err := f.scheduler.Add(Arrival{Since: tree.Time(f.arrivals)}, NewClaim(&c.choice))
		return err
	}
	fill := func(options ...option) (n int) {
		for ; ; n++ {
			if err := add(options...); errors.Is(err, ErrFull) {
				return n
			}
		}
	}
	if got := fill(by("ann"), submitted); got < MaxPerProject/3 || got > MaxPerProject/2 {
		t.Errorf("ann has queued %d jobs, want nearly half of %d", got, MaxPerProject)
	}
	for _, name := range []string{"q", "r", "s", "t"} {
		fill(by("ann"), submitted, project(name))
	}
	if err := add(by("bob"), submitted); err != nil {
		t.Errorf("bob's job in ann's project: got %v, want room", err)
	}
	for i := 0; fill(by(fmt.Sprint(i)), submitted) > 0; i++ {
		if i > MaxPerProject {
			t.Fatal("submitted jobs never fill the queue")
		}
	}
	if got, want := fill(by("ann")), MaxPerProject/terminalShare; got != want {
		t.Errorf("got room for %d jobs at a terminal, want %d", got, want)
	}
}
