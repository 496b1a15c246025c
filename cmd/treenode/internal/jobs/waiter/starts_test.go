package waiter

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/wire"
)

func TestPartsStartOnceWhicheverStepFails(t *testing.T) {
	for step, failed := 1, true; failed && !t.Failed(); step++ {
		inSite(t, func(s *site) {
			s.crowded = true
			s.must(s.submit(1, withTwoParts, nil))
			s.locked(func() { s.failAt = s.steps + step })
			s.makeRoom()
			s.settle()
			failed = s.steps >= s.failAt
			s.wantStarts("part 1 of job 00000001", "part 2 of job 00000001")
			if s.t.Failed() {
				s.t.Logf("step %d has failed", step)
			}
		})
	}
}

func TestJobKeepsItsPlaceAndItsDeadlineAfterPowerCut(t *testing.T) {
	inSite(t, func(s *site) {
		s.full = true
		s.must(s.submit(1, func(o *Order) { o.Wait = 3 * settleTime }, nil))
		s.settle()
		s.kill((*site).cutPower)
		s.revive()
		s.locked(func() {
			if s.ticket != siteTicket {
				s.t.Errorf("got the ticket %q in the first request of the next waiter, want %q", s.ticket, siteTicket)
			}
			if got := s.durableOrder(idOf(1)).Queued; time.Since(got) < 2*settleTime || time.Since(got) > 3*settleTime {
				s.t.Errorf("got a job that has been in the queue for %v, want a little over %v", time.Since(got), 2*settleTime)
			}
		})
	})
}

// After a restore, the next waiter gives up a job whose order has an offer.
func TestDeclinedJobOutlastsARestore(t *testing.T) {
	inSite(t, func(s *site) {
		s.declines = 1
		s.must(s.submit(1, nil, nil))
		time.Sleep(time.Second)
		s.locked(func() {
			if s.declines > 0 || len(s.starts) > 0 {
				s.t.Errorf("got %d offers to decline and the starts %v, want neither", s.declines, s.starts)
			}
		})
		s.kill((*site).cutPower)
		s.restore()
		s.settle()
		s.wantStarts("job 00000001")
	})
}

func TestMachineGetsWhatWasSubmitted(t *testing.T) {
	inSite(t, func(s *site) {
		s.crowded = true
		users := []string{"ann", "bob"}
		for i, user := range users {
			submission := s.newSubmission(2*i+1, 2*i+2, func(o *Order) {
				o.Job.Env = [][]byte{[]byte("TREENODE_EACH_N=" + o.Job.ID), []byte("SEED=" + o.Job.ID)}
			})
			submission.Env = [][]byte{[]byte("DATA=" + user), []byte("HF_TOKEN=" + user)}
			submission.Connection = Connection{Flags: []string{"--as=" + user}, Env: []string{"TREENODE_TOKEN=" + user}, RunDir: "/run/" + user}
			for _, o := range submission.Orders {
				o.ScriptFile = submission.AddFile([]byte("echo " + o.Job.ID))
			}
			s.must(s.send(submission, nil))
		}
		s.kill((*site).cutPower)
		s.wantAllOrNone(4, nil)
		for n := range 4 {
			id, user := idOf(n+1), users[n/2]
			l := s.launches[id]
			if l.Start == nil {
				continue
			}
			got := slices.Concat(l.flags, slices.Sorted(slices.Values(l.env)), []string{string(l.Script)})
			want := []string{
				"--run-dir=/run/" + user, "--as=" + user,
				"DATA=" + user, "HF_TOKEN=" + user, "SEED=" + id, "TREENODE_EACH_N=" + id, "TREENODE_TOKEN=" + user, "echo " + id,
			}
			if !slices.Equal(got, want) {
				s.t.Errorf("job %s: got %q, want %q", id, got, want)
			}
		}
	})
}

// A part that is gone after a power cut cannot report its end. The next part starts once its time is over, and no sooner.
func TestGonePartsAreContinuedUpToTheLimit(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(2, func(o *Order) {
			o.Requeue, o.Job.Part = 2, 1
			o.Job.For, o.Job.Lease = 20*time.Second, 10*time.Second
		}, nil))
		want := map[string]int{}
		for _, part := range []string{"part 1", "part 2", "part 3"} {
			want[part+" of job 00000001"], want[part+" of job 00000002"] = 1, 1
			s.locked(func() { s.must(s.store.EndHolds()) })
			time.Sleep(settleTime)
			s.locked(func() {
				if !maps.Equal(s.starts, want) {
					s.t.Errorf("during the time of %s: got the starts %v, want %v", part, s.starts, want)
				}
			})
			time.Sleep(settleTime + 3*partsInterval)
		}
		if ids, err := Dir(s.dir).ids(); len(ids) > 0 || err != nil {
			s.t.Errorf("after the last parts: got the orders %q and the error %v, want neither", ids, err)
		}
	})
}

func TestEachJobWithPartsFollowsItsOwnRecord(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(3, withTwoParts, nil))
		s.end(2, wire.JobDone)
		time.Sleep(time.Second)
		s.locked(func() { s.full = true })
		interrupted := time.Now()
		s.end(3, wire.JobTimeout)
		time.Sleep(settleTime)
		s.locked(func() {
			if got := s.durableOrder(idOf(3)); got.Job.Part != 2 || got.MayHaveStarted() || got.Queued.Before(interrupted) {
				s.t.Errorf("got the order %+v, want that of a second part which has not started, and waits anew", got)
			}
			if got := s.waiter.server.queued[""]; got != 1 {
				s.t.Errorf("got %d jobs that count as queued, want only the part that waits", got)
			}
			s.full = false
		})
		s.end(1, wire.JobDone)
		time.Sleep(settleTime)
		s.end(3, wire.JobDone)
		s.settle()
		s.wantStarts("part 1 of job 00000001", "part 1 of job 00000002", "part 1 of job 00000003", "part 2 of job 00000003")
	})
}

func TestJobWithPartsIsGivenUpOnlyIfItsRecordCannotReturn(t *testing.T) {
	outage := errors.New("no leader")
	rejected := &client.Error{WireError: &wire.Error{Code: wire.CodeUnauthenticated}}
	// Each case has the errors of two listings without the job's record, and the time between them.
	for name, c := range map[string]struct {
		first, second        error
		between              time.Duration
		fixed, example, kept bool
	}{
		"missing for the longest time": {between: dispatch.MissingFor, kept: true},
		"missing for longer":           {between: dispatch.MissingFor + time.Second},
		"outage, then missing":         {first: outage, between: 2 * dispatch.MissingFor, kept: true},
		"missing, then outage":         {second: outage, between: 2 * dispatch.MissingFor, fixed: true, kept: true},
		"replaceable token":            {second: rejected, kept: true},
		"fixed token":                  {second: rejected, fixed: true},
		"example that pauses":          {first: outage, second: outage, between: exampleTimeout, example: true, kept: true},
		"example that has stopped":     {first: outage, second: outage, between: 2 * exampleTimeout, example: true},
	} {
		inSite(t, func(site *site) {
			s := newServer(Dir(site.dir), System{Disk: OSDisk{}})
			o := newOrder(s, 1, 1)
			o.FixedToken, o.Machines = c.fixed, []dispatch.Machine{{Simulated: true}, {Simulated: c.example}}
			e := entryOf(o)
			s.jobs[e.id] = e
			site.must(s.dir.writeOrder(o, s.dir.disk.Write))
			site.must(s.missRecord(site.t.Context(), e, o, c.first))
			time.Sleep(c.between)
			site.must(s.missRecord(site.t.Context(), e, o, c.second))
			if _, err := s.dir.load(e.id); (err == nil) != c.kept || s.isIdle() == c.kept {
				site.t.Errorf("%s: got the jobs %v, and %v for the order; want the job kept: %v", name, s.jobs, err, c.kept)
			}
		})
	}
}

// end ends a job that keepsRunning has left running, or its present part.
func (s *site) end(n int, state string) {
	s.t.Helper()
	s.locked(func() {
		l, started := s.launches[idOf(n)]
		if !started {
			s.t.Errorf("job %d has not started, want it to run", n)
			return
		}
		end := wire.EndJob{Job: l.Offer.Job, Consumer: l.Offer.Chosen.Consumer, Machine: "box", State: state}
		if l.Part > 0 && state == wire.JobTimeout {
			order.SetField(&end.Job, jobfield.Interrupted, "1")
		}
		_, err := s.machine.Txn(s.t.Context(), wire.Txn{Ops: []wire.Op{{EndJob: &end}, {Release: &wire.Release{Consumers: []string{end.Consumer}}}}})
		s.must(err)
	})
}

// wantStarted gives the waiter time for its next round, and checks the numbers of the jobs that have started so far.
func (s *site) wantStarted(when string, want ...int) {
	s.t.Helper()
	s.revive()
	time.Sleep(2 * maxGatePause)
	wanted := map[string]int{}
	for _, n := range want {
		wanted["job "+idOf(n)] = 1
	}
	s.locked(func() {
		if !maps.Equal(s.starts, wanted) {
			s.t.Errorf("%s: got the starts %v, want %v", when, s.starts, wanted)
		}
	})
}

// wantStates checks the states of all records, in the order of their IDs.
func (s *site) wantStates(want ...string) {
	s.t.Helper()
	list, err := s.machine.Jobs(s.t.Context(), wire.JobQuery{})
	slices.SortFunc(list.Jobs, func(a, b wire.Job) int { return strings.Compare(a.ID, b.ID) })
	var got []string
	for _, j := range list.Jobs {
		got = append(got, j.State)
	}
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("got the states %q and the error %v, want %q", got, err, want)
	}
}

// submitAfter submits job n with the given predecessors, and returns its order.
func (s *site) submitAfter(n int, predecessors ...int) *Order {
	s.t.Helper()
	var ids []byte
	for _, p := range predecessors {
		ids = append(ids, idOf(p)+"\n"...)
	}
	submission := s.newSubmission(n, n, nil)
	submission.Orders[0].AfterFile = submission.AddFile(ids)
	s.must(s.send(submission, nil))
	return submission.Orders[0]
}

func TestJobStartsOnlyAfterAllItsPredecessorsHaveSucceeded(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(3, nil, nil))
		s.submitAfter(4, 1, 2)
		s.submitAfter(5, 2)
		s.submitAfter(6, 2, 3)
		s.submitAfter(7, 6)
		s.wantStarted("at first", 1, 2, 3)
		s.end(2, wire.JobDone)
		s.wantStarted("after job 2", 1, 2, 3, 5)
		s.kill((*site).cutPower)
		s.wantStarted("after a power cut", 1, 2, 3, 5)
		s.end(3, wire.JobTimeout)
		s.end(1, wire.JobDone)
		s.wantStarted("after jobs 1 and 3", 1, 2, 3, 4, 5)
		s.submitAfter(8, 5)
		s.must(s.store.EndHolds()) // a lost job counts as failed after several rounds
		s.settle()
		s.wantStates(wire.JobDone, wire.JobDone, wire.JobTimeout, wire.JobLost, wire.JobLost, wire.JobCanceled, wire.JobCanceled, wire.JobCanceled)
		if o := Dir(s.dir).find(idOf(6)); o == nil || !o.Queued.IsZero() { // otherwise its retry would ignore the predecessors
			s.t.Errorf("got the ended order %+v, want one that has never entered the queue", o)
		}
	})
}

func TestJobWaitsWhileItsPredecessorsCannotBeRead(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(1, nil, nil))
		path := Dir(s.dir).path(filesDir, s.submitAfter(2, 1).AfterFile)
		s.kill(nil)
		s.must(os.Rename(path, path+".away"))
		s.wantStarted("without the file", 1)
		s.must(os.Rename(path+".away", path))
		s.end(1, wire.JobDone)
		s.wantStarted("with the file", 1, 2)
	})
}

func TestMaxRunningHoldsForEachUserAndName(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning, s.full = true, true
		submit := func(first, last int, user, name string, limit int) {
			s.must(s.send(s.newSubmission(first, last, func(o *Order) {
				o.Request.User, o.Request.Project = user, "lab"
				o.Request.Name, o.MaxRunning = name, limit
			}), nil))
		}
		submit(1, 4, "ann", "train", 2)
		submit(5, 6, "ann", "plot", 1)
		submit(7, 8, "bob", "train", 1)
		s.wantStarted("while the machine is full")
		s.kill((*site).cutPower)
		s.locked(func() { s.full = false })
		s.wantStarted("at first", 1, 2, 5, 7)
		s.end(2, wire.JobTimeout)
		s.wantStarted("after job 2", 1, 2, 3, 5, 7)
		s.kill((*site).cutPower)
		s.end(7, wire.JobDone)
		s.wantStarted("after job 7", 1, 2, 3, 5, 7, 8)
	})
}

// Without authentication, only the login tells whose a job is.
func TestMaxRunningCountsOnlyTheJobsOfTheLogin(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(1, func(o *Order) { o.Details.Login = "bob" }, nil))
		s.must(s.send(s.newSubmission(2, 3, func(o *Order) { o.MaxRunning = 1 }), nil))
		s.wantStarted("at first", 1, 2)
		s.wantStarted("later", 1, 2)
	})
}

// A job with a fixed token can never start, and "treenode jobs" must learn of that. Any other job outlasts the rejection.
func TestRejectedTokenEndsOnlyJobsWhoseTokenIsFixed(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		s.must(s.submit(1, nil, nil))
		for n, fixed := range []bool{true, false} {
			submission := s.newSubmission(2+n, 2+n, func(o *Order) { o.FixedToken = fixed })
			submission.Orders[0].AfterFile = submission.AddFile([]byte(idOf(1)))
			submission.Connection.RunDir = idOf(n) // the jobs have different connections
			s.must(s.send(submission, nil))
		}
		s.locked(func() { s.store.Always(clienttest.Refuse(wire.CodeUnauthenticated)) })
		s.wantStarted("while the tokens are rejected", 1)
		s.store.Always(nil)
		s.end(1, wire.JobDone)
		s.wantStarted("afterwards", 1, 3)
		orders := OrdersIn(Dir(s.work), Dir(s.dir))
		if got := orders.Unreported(); !slices.Equal(got, []string{idOf(2)}) {
			s.t.Errorf("got the unreported jobs %q, want job 2", got)
		}
		orders.MarkReported([]string{idOf(1), idOf(2)})
		expectFiles(s.t, Dir(s.dir).path(unreportedDir))
	})
}

// A job must never start without its variables. A home that is away for a while costs no job.
func TestJobWaitsForItsFilesUnlessTheyAreLost(t *testing.T) {
	inSite(t, func(s *site) {
		s.crowded = true
		for i, setting := range []string{"LOST=1", "KEPT=1"} {
			submission := s.newSubmission(i+1, i+1, nil)
			submission.Env = [][]byte{[]byte(setting)}
			s.must(s.send(submission, nil))
		}
		path := Dir(s.dir).path(idOf(2) + orderSuffix)
		s.locked(func() {
			s.must(os.Remove(Dir(s.dir).path(filesDir, digest([]byte("LOST=1\x00")))))
			s.must(os.Rename(path, path+".away"))
		})
		s.makeRoom()
		time.Sleep(settleTime)
		s.must(os.Rename(path+".away", path))
		time.Sleep(settleTime)
		s.locked(func() { s.wantStarts("job 00000002") })
		s.wantStates(wire.JobCanceled, wire.JobDone)
	})
}

// What is free goes to the first request that arrives. The order of the IDs says nothing about the order of submission.
func TestSweepEntersTheQueueInItsOrder(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		inSite(t, func(s *site) {
			s.crowded = restarts
			var got []string
			s.interceptClaims(func(claim *wire.FindClaim, dryRun bool) bool {
				if !dryRun {
					got = append(got, claim.Project)
				}
				return true
			})
			submission := s.newSubmission(1, 5, func(o *Order) { o.Request.Project = "of-" + o.Job.ID })
			slices.Reverse(submission.Orders)
			s.must(s.send(submission, nil))
			if restarts {
				s.kill((*site).cutPower)
				s.crowded = false
			}
			s.settle()
			var want []string
			for _, o := range submission.Orders {
				want = append(want, o.Request.Project)
			}
			if !slices.Equal(got, want) {
				s.t.Errorf("with a restart: %t: got the claims %q, want %q", restarts, got, want)
			}
		})
	}
}

// --max-running releases the first jobs of the list. With few jobs, a map could give them in order by chance.
func TestDeferredJobsAreOfferedForReleaseOldestFirst(t *testing.T) {
	s := newServer(Dir(t.TempDir()), System{Disk: OSDisk{}})
	var want []string
	for n := 40; n > 0; n-- {
		e := &entry{id: idOf(n), account: "ann", deferred: true, maxRunning: 1, submitted: time.Unix(int64(100-n), 0)}
		s.jobs[e.id] = e
		want = append(want, e.id)
	}
	accounts, _ := s.gatedJobs(nil)
	var got []string
	for _, j := range accounts["ann"] {
		got = append(got, j.ID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the jobs %q, want %q", got, want)
	}
}
