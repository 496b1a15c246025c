package waiter

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/transport/wire"
)

func newStore(t *testing.T) store { return store{Dir(t.TempDir()), OSDisk{}} }

// newTestServer returns a server that cannot connect to a cluster.
func newTestServer(t *testing.T) *server {
	connect := func(context.Context, *Connection, string) (*Client, error) { return nil, errors.New("no cluster") }
	return newServer(Dir(t.TempDir()), System{Disk: OSDisk{}, Connect: connect})
}

// newOrder returns the order of job n, whose shape is its number of GPUs. Jobs with higher numbers were submitted
// earlier. In a bubble, a job that is resumed finds no cluster, says so in the shared log, and is given up after a minute.
func newOrder(s *server, n int, gpus int64) *Order {
	return &Order{
		Description: order.Description{
			Job:     order.Job{ID: fmt.Sprintf("%08d", n), Log: []byte(s.dir.path("log"))},
			Request: wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: gpus}}},
		},
		Format: orderFormat, Area: s.dir.path(), Connection: Connection{Flags: []string{"--no-cluster"}},
		Submitted: time.Now().Add(time.Minute - keepEnded - time.Duration(n)*time.Millisecond), Queued: time.Now(),
	}
}

// fill counts jobs of a shape as being in the queue, and returns them.
func fill(s *server, count int, gpus int64) (entries []*entry) {
	for range count {
		e := entryOf(newOrder(s, 1000+len(s.jobs), gpus))
		s.jobs[e.id] = e
		s.count(e, 1)
		entries = append(entries, e)
	}
	return entries
}

func expectParked(t *testing.T, s *server, want ...string) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	var got []string
	for _, e := range s.parked {
		got = append(got, strings.TrimLeft(e.id, "0"))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the parked jobs %q, want %q", got, want)
	}
}

func TestShape(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Order)
		same   bool
	}{
		"ID":        {func(o *Order) { o.Job.ID = "00000001" }, true},
		"command":   {func(o *Order) { o.Job.Args = nil }, true},
		"directory": {func(o *Order) { o.Job.Dir = []byte("/home/ann/run-2") }, true},
		"ticket":    {func(o *Order) { o.Request.Ticket = "" }, true},
		"GPUs":      {func(o *Order) { o.Request.Question.GPUs.Count = 1 }, false},
		"duration":  {func(o *Order) { o.Job.For = 0 }, false},
		"machines":  {func(o *Order) { o.Machines = o.Machines[1:] }, false},
		"cluster":   {func(o *Order) { o.Connection.Flags = []string{"--endpoint=other"} }, false},
		"area":      {func(o *Order) { o.Area = "/scratch" }, false},
		"project":   {func(o *Order) { o.Request.Project = "speech" }, false},
		"user":      {func(o *Order) { o.Request.User = "bob" }, false},
	} {
		o := sampleOrder()
		c.change(o)
		if got := entryOf(o).shape == entryOf(sampleOrder()).shape; got != c.same {
			t.Errorf("another %s has the same shape: got %v, want %v", name, got, c.same)
		}
	}
}

func TestJobsAreParkedBeyondTheLimits(t *testing.T) {
	for _, c := range []struct {
		similar, others int
		want            bool
	}{
		{maxQueuedOfShape - 1, 0, true},
		{maxQueuedOfShape, 0, false},
		{maxCrowdedOfShape, crowdedAt - maxCrowdedOfShape - 1, true},
		{maxCrowdedOfShape, crowdedAt - maxCrowdedOfShape, false},
		{maxCrowdedOfShape - 1, crowdedAt, true},
		{0, maxQueued - 1, true},
		{0, maxQueued, false},
	} {
		s := newTestServer(t)
		fill(s, c.similar, 1)
		fill(s, c.others, 2)
		if got := s.hasRoom(entryOf(newOrder(s, 1, 1))); got != c.want {
			t.Errorf("beside %d similar jobs and %d others: got room %v, want %v", c.similar, c.others, got, c.want)
		}
	}
}

// A sweep whose program or directory is missing must not keep other jobs out of the queue.
func TestJobWithAnotherDirectoryOrProgramIsNotParked(t *testing.T) {
	for name, change := range map[string]func(*Order){
		"directory": func(o *Order) { o.Job.Dir = []byte("/other") },
		"program":   func(o *Order) { o.Job.Needs.Programs = []order.Program{{Name: []byte("other")}} },
	} {
		s := newTestServer(t)
		fill(s, maxQueuedOfShape, 1)
		for n, want := range []bool{true, false} {
			o := newOrder(s, n, 1)
			change(o)
			if got := s.hasRoom(entryOf(o)); got != want {
				t.Errorf("job %d with another %s: got room %v, want %v", n, name, got, want)
			}
			s.count(entryOf(o), 1)
		}
	}
}

func TestJobsAreUnparkedOldestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		writeFile(t, s.dir.path("log"), "")
		queued := fill(s, maxQueuedOfShape, 1)
		for n, gpus := range map[int]int64{5: 1, 4: 1, 3: 1, 2: 2} {
			if err := s.dir.save(newOrder(s, n, gpus)); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.recover(t.Context()); err != nil {
			t.Fatal(err)
		}
		expectParked(t, s, "5", "4", "3") // job 2 has another shape

		if err := s.dir.save(newOrder(s, 1, 1)); err != nil {
			t.Fatal(err)
		}
		s.add(t.Context(), []*entry{entryOf(newOrder(s, 1, 1))}, "cluster")
		expectParked(t, s, "5", "4", "3", "1")

		time.Sleep(2 * time.Minute) // job 2 leaves, which makes no room for the others
		expectParked(t, s, "5", "4", "3", "1")

		s.leave(t.Context(), queued[0], false) // each job then makes room for the next
		expectParked(t, s)
		log, _ := os.ReadFile(s.dir.path("log"))
		if got, want := regexp.MustCompile(`0{7}\d`).FindAllString(string(log), -1), "[00000002 00000005 00000004 00000003 00000001]"; fmt.Sprint(got) != want {
			t.Errorf("got the jobs in the order %s, want %s", got, want)
		}

		for _, e := range queued[1:] {
			s.leave(t.Context(), e, false)
		}
		if !s.isIdle() || len(s.queued) != 0 {
			t.Errorf("got the jobs %v and the counts %v, want none", s.jobs, s.queued)
		}
		expectFiles(t, s.dir.path(), endedDir, "log")
	})
}

// A job that has entered the queue does not wait for its gates again, and a job whose part runs does not enter the queue.
func TestNextWaiterGoesOnWithEachJobWhereItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		s.queued[""] = maxQueued
		for i, change := range []func(*Order){
			func(o *Order) { o.Queued = time.Time{} },
			func(o *Order) { o.Queued, o.AfterFile = time.Time{}, "after" },
			func(o *Order) { o.Queued, o.MaxRunning = time.Time{}, 1 },
			func(o *Order) { o.AfterFile = "after" },
			func(o *Order) { o.MaxRunning = 1 },
			func(o *Order) { o.Started = true },
		} {
			o := newOrder(s, i+1, 1)
			change(o)
			if err := s.dir.writeOrder(o, s.dir.disk.Write); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.recover(t.Context()); err != nil || len(s.jobs) != 6 {
			t.Fatalf("got %d jobs and the error %v, want all six", len(s.jobs), err)
		}
		expectParked(t, s, "5", "4", "3", "2", "1")
		for id, e := range s.jobs {
			deferred, runs := id == idOf(2) || id == idOf(3), id == idOf(6)
			if e.deferred != deferred || e.partRuns != runs {
				t.Errorf("job %s: got deferred: %t and running: %t, want %t and %t", id, e.deferred, e.partRuns, deferred, runs)
			}
		}
	})
}

// The error makes systemd start the next waiter.
func TestWaiterThatCannotReadAnOrderAsksForASuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		s.resume(t.Context(), fill(s, 1, 1)[0], nil)
		ctx, cancel := context.WithCancel(t.Context())
		if err := s.run(ctx, new(testWaiter)); err == nil || len(s.queued) > 0 {
			t.Errorf("got the error %v and the counts %v, want an error and no job in the queue", err, s.queued)
		}
		cancel()
		time.Sleep(parkedInterval) // the waiter's goroutines end
	})
}

func TestCanceledJobIsNotParkedAfterSimilarJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestServer(t)
		s.system.MaxSimilar = maxCrowdedOfShape
		fill(s, maxCrowdedOfShape, 1)
		waits, prevented := entryOf(newOrder(s, 2, 1)), entryOf(newOrder(s, 1, 1))
		prevented.prevented = errors.New("its predecessor has failed")
		s.add(t.Context(), []*entry{waits, prevented}, "")
		expectParked(t, s, "2")
	})
}

func TestStoredJobConnectsWithItsUser(t *testing.T) {
	s := newTestServer(t)
	var got string
	s.clients.connect = func(_ context.Context, _ *Connection, user string) (*Client, error) {
		got = user
		return nil, errors.New("no cluster")
	}
	j := &waitingJob{Order: newOrder(s, 1, 1), server: s}
	j.Self.User, j.Submitted = "ann", time.Time{} // so old that it is given up at once
	if err := j.resume(t.Context(), "", nil); err == nil || got != "ann" {
		t.Errorf("got %v and the user %q, want an error and %q", err, got, "ann")
	}
}

func TestClientIsClosedOnlyAfterItsLastJob(t *testing.T) {
	inSite(t, func(s *site) {
		pool := &s.revive().server.clients
		get := func() *sharedClient {
			c, err := pool.get(s.t.Context(), new(Connection), "")
			s.must(err)
			return c
		}
		first, second := get(), get()
		first.release()
		time.Sleep(2 * recentFor)
		third := get()
		second.release()
		third.release()
		time.Sleep(2 * recentFor)
		fourth := get()
		defer fourth.release()
		if third != first || fourth == first {
			s.t.Errorf("got the same client while it is used: %t, and afterwards: %t; want true and false", third == first, fourth == first)
		}
	})
}

func TestRecentKeepsOnlySuccessesAndOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache recent[int]
		for step, c := range []struct {
			after time.Duration
			err   error
			want  int
		}{{0, errStep, 0}, {0, nil, 1}, {recentFor - 1, nil, 1}, {1, nil, 3}} {
			time.Sleep(c.after)
			if got, _ := cache.fill("key", func() (int, error) { return step, c.err }); got != c.want {
				t.Errorf("step %d: got the value of step %d, want that of step %d", step, got, c.want)
			}
		}
	})
}
