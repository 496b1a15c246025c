package waiter

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file runs real waiters against a store in memory, and kills them at each step. Unlike package labsim, it checks only
// what holds in any order of goroutines, so it needs no TEST_SLOW.

const (
	siteHost = "b0000000-0000-4000-8000-000000000001"
	// siteTicket is the ticket of every claim that waits.
	siteTicket = "0-b0000000-0000-4000-8000-000000000002"
	// settleTime is enough for a waiter to start all jobs of a test.
	settleTime = 15 * time.Second
)

var errStep = errors.New("the step has failed, or the waiter was killed")

// site is a cluster with one machine, and the directory of a user's waiter there.
type site struct {
	t         *testing.T
	dir, work string
	// loseReplies makes the machine start jobs without telling the waiter.
	loseReplies bool
	// keepsRunning makes the machine leave its jobs running.
	keepsRunning bool
	// crowded makes a new waiter park every job, until makeRoom is called.
	crowded bool

	// mu is held for each step of a waiter, so that a waiter does nothing after its death.
	mu      sync.Mutex
	store   *clienttest.Store
	machine *client.Client
	waiter  *testWaiter
	// durable has the files of dir that would outlast a power cut.
	durable map[string][]byte
	// starts counts the starts of each job or part, by its label.
	starts map[string]int
	// launches has the latest start of each job, by its ID.
	launches map[string]launch
	// declines is the number of offers that the machine has yet to decline.
	declines int
	// While full is set, every claim must wait. ticket is from the latest claim that had to wait.
	full   bool
	ticket string
	// The waiter is killed at the step killAt, and afterKill is called.
	steps, killAt int
	afterKill     func(*site)
	// The step failAt fails, but the waiter lives on.
	failAt int
}

// launch is what the machine gets for a job.
type launch struct {
	*dispatch.Start
	flags, env []string
}

func inSite(t *testing.T, test func(*site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// Request IDs advance the store's time, and package uuid keeps them rising from one test to the next.
		time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
		s := &site{t: t, dir: t.TempDir(), work: t.TempDir(), durable: map[string][]byte{}, starts: map[string]int{}, launches: map[string]launch{}}
		s.newCluster("first")
		test(s)
		s.kill(nil)
		time.Sleep(time.Minute) // the waiters' goroutines and clients end
	})
}

func (s *site) newCluster(id string) {
	s.store = clienttest.InMemory()
	s.store.Node.Cluster = id
	c, err := client.New([]string{s.store.URL}, client.WithHTTPClient(&http.Client{Transport: s.store}))
	if err == nil {
		s.machine = c
		s.t.Cleanup(func() { c.Close() })
		host := wire.PopulateProvider{UUID: siteHost, Name: "box", Traits: []string{"COMPUTE_NODE"}, Inventories: map[string]wire.Inventory{"VCPU": {Total: 8}}}
		_, err = s.machine.Txn(s.t.Context(), wire.Txn{Ops: []wire.Op{{Populate: &wire.Populate{Providers: []wire.PopulateProvider{host}}}}})
	}
	if err != nil {
		s.t.Error(err)
	}
}

// cutPower undoes the changes of the waiter's orders that are not durable.
func (s *site) cutPower() {
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if !e.IsDir() {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	for path, content := range s.durable {
		err = errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	if err != nil {
		s.t.Error(err)
	}
}

// restore replaces the cluster with a backup from before the first job.
func (s *site) restore() { s.newCluster("restored") }

// kill ends the waiter, if there is one, and then calls after, unless that is nil.
func (s *site) kill(after func(*site)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiter != nil {
		s.waiter.die()
	}
	if after != nil {
		after(s)
	}
}

// locked calls f between two steps of the waiter, once the waiter has nothing left to do for the moment.
func (s *site) locked(f func()) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Errorf("got %v, want no error", err)
	}
}

// revive returns the waiter, which it starts if necessary.
func (s *site) revive() *testWaiter {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiter != nil && s.waiter.ctx.Err() == nil {
		return s.waiter
	}
	w := &testWaiter{site: s, calls: make(chan net.Conn, 1)}
	w.ctx, w.cancel = context.WithCancel(s.t.Context())
	s.waiter = w
	url := s.store.URL
	system := System{
		Disk: w, Processes: w, CheckRequest: lifecycle.CheckRequest, Dispatch: lifecycle.Dispatch,
		Connect: func(context.Context, *Connection, string) (*Client, error) {
			c, err := client.New([]string{url}, client.WithHTTPClient(&http.Client{Transport: w}))
			return &Client{Client: c}, err
		},
		Host:         func(devicelock.Dir) (string, error) { return siteHost, nil },
		EndsAtLogout: func(context.Context) bool { return false },
		WaitingText:  func(wire.Waiting) string { return "waits" },
	}
	w.server = newServer(Dir(s.dir), system)
	if s.crowded {
		w.server.queued[""] = maxQueued
	}
	go func() {
		err := w.server.run(w.ctx, w)
		s.mu.Lock()
		defer s.mu.Unlock()
		if err != nil && w.ctx.Err() == nil {
			s.t.Errorf("the waiter has failed: %v", err)
		}
		w.die()
	}()
	return w
}

// settle gives the waiter, and a successor if it is killed, the time to start all jobs.
func (s *site) settle() {
	for range 2 {
		s.revive()
		time.Sleep(settleTime)
	}
	synctest.Wait()
}

// submit submits the jobs 1 to n, after change has changed each order. printErr is the result of printing their IDs.
func (s *site) submit(n int, change func(*Order), printErr error) error {
	return s.send(s.newSubmission(1, n, change), printErr)
}

func idOf(n int) string { return fmt.Sprintf("%08d", n) }

// newSubmission returns a submission of the jobs first to last. change may be nil.
func (s *site) newSubmission(first, last int, change func(*Order)) *Submission {
	submission := &Submission{RemoveLogs: make([]bool, last-first+1)}
	for n := first; n <= last; n++ {
		id := idOf(n)
		o := &Order{Area: s.work, Description: order.Description{
			Job:     order.Job{ID: id, Lease: time.Minute, Dir: []byte(s.work), Log: []byte(filepath.Join(s.work, id))},
			Request: wire.FindClaim{Name: "train", Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}},
			Details: &wire.ConsumerDetails{Login: "ann"},
			Wait:    -1,
		}}
		writeFile(s.t, string(o.Job.Log), "")
		if change != nil {
			change(o)
		}
		submission.Orders = append(submission.Orders, o)
	}
	return submission
}

func (s *site) send(submission *Submission, printErr error) error {
	reach := func(context.Context) (net.Conn, error) { return s.revive().dial(), nil }
	return submission.Send(s.t.Context(), reach, func(string) {}, func(Accepted) error { return printErr })
}

// run takes an offered claim over, as the job's machine does, and ends the job at once. A first part counts as interrupted.
func (s *site) run(start *dispatch.Start) (*lifecycle.Declined, error) {
	ctx, offer := s.t.Context(), start.Offer
	consumer := offer.Chosen.Consumer
	if o := s.durableOrder(start.ID); o.Offer == nil || o.Offer.Chosen.Consumer != consumer {
		s.t.Errorf("%s: got the durable offer %+v, want the one that the machine has, of the claim %s", start.Label(), o.Offer, consumer)
	}
	if s.declines > 0 {
		s.declines--
		return &lifecycle.Declined{Reason: "the machine is not ready"}, nil
	}
	_, err := s.machine.Txn(ctx, wire.Txn{Ops: []wire.Op{
		{HandOver: &wire.HandOver{Consumer: consumer, From: offer.Holder, To: offer.Holder + 1}},
		{StartJob: &wire.StartJob{Job: offer.Job, Consumer: consumer, Machine: "box"}},
	}})
	if err != nil {
		return &lifecycle.Declined{Reason: err.Error(), Canceled: client.CodeOf(err) == wire.CodeCanceled}, nil
	}
	s.starts[start.Label()]++
	if s.keepsRunning {
		return nil, nil
	}
	end := wire.EndJob{Job: offer.Job, Consumer: consumer, Machine: "box", State: wire.JobDone}
	if start.Part == 1 {
		end.State = wire.JobTimeout
		order.SetField(&end.Job, jobfield.Interrupted, "1")
	}
	ops := []wire.Op{{EndJob: &end}}
	if s.loseReplies { // the claim stays, so that the waiter can tell what has happened
		err = errors.New("the connection broke")
	} else {
		ops = append(ops, wire.Op{Release: &wire.Release{Consumers: []string{consumer}}})
	}
	if _, err := s.machine.Txn(ctx, wire.Txn{Ops: ops}); err != nil {
		s.t.Errorf("cannot end %s: %v", start.Label(), err)
	}
	return nil, err
}

// durableOrder returns what a power cut would leave of an order, which may be the zero value. The caller holds mu.
func (s *site) durableOrder(id string) (o Order) {
	if text := s.durable[Dir(s.dir).path(id+orderSuffix)]; text != nil {
		s.must(json.Unmarshal(text, &o))
	}
	return o
}

// wantStarts checks that exactly the given jobs and parts have started, once each, and that no order is left.
func (s *site) wantStarts(labels ...string) {
	s.t.Helper()
	want := map[string]int{}
	for _, label := range labels {
		want[label] = 1
	}
	if !maps.Equal(s.starts, want) {
		s.t.Errorf("got the starts %v, want %v", s.starts, want)
	}
	if ids, err := Dir(s.dir).ids(); len(ids) > 0 || err != nil {
		s.t.Errorf("got the orders %q and the error %v, want neither", ids, err)
	}
}

// wantNoSecondStart checks that no job has started twice, and that the order of each started job keeps a retry from repeating it.
func (s *site) wantNoSecondStart() {
	s.t.Helper()
	for label, n := range s.starts {
		if n > 1 {
			s.t.Errorf("%s has started %d times, want at most once", label, n)
		}
		if id, isWholeJob := strings.CutPrefix(label, "job "); isWholeJob {
			if o := Dir(s.dir).find(id); o == nil || !o.MayHaveStarted() {
				s.t.Errorf("%s: got the order %+v, want one that shows the start", label, o)
			}
		}
	}
}

// testWaiter is the process of one waiter. It implements Disk, Listener, dispatch.Processes and http.RoundTripper.
type testWaiter struct {
	*site
	server *server
	ctx    context.Context
	cancel context.CancelFunc
	calls  chan net.Conn
	conns  []net.Conn
}

// die ends the waiter. The caller holds mu.
func (w *testWaiter) die() {
	for _, conn := range w.conns {
		conn.Close()
	}
	w.cancel()
}

// step calls f, unless the waiter is dead. The waiter may be killed just before f, or just after it.
func (w *testWaiter) step(f func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.survives() {
		return errStep
	}
	err := f()
	if !w.survives() {
		return errStep
	}
	return err
}

func (w *testWaiter) survives() bool {
	if w.ctx.Err() != nil {
		return false
	}
	w.steps++
	if w.steps != w.killAt {
		return w.steps != w.failAt
	}
	w.die()
	w.afterKill(w.site)
	return false
}

// unlessDead is step for what changes no order.
func (w *testWaiter) unlessDead(f func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return errStep
	}
	return f()
}

func (w *testWaiter) Write(path string, content []byte) error {
	return w.unlessDead(func() error { return os.WriteFile(path, content, 0o600) })
}

func (w *testWaiter) Replace(path string, content []byte) error {
	write := func() error {
		return errors.Join(os.WriteFile(path+".new", content, 0o600), os.Rename(path+".new", path))
	}
	if filepath.Dir(path) != w.dir {
		return w.unlessDead(write)
	}
	return w.step(func() error {
		w.durable[path] = content
		return write()
	})
}

func (w *testWaiter) Remove(path string) error {
	return w.step(func() error { return os.Remove(path) })
}

func (w *testWaiter) SyncDir(string) error {
	do := w.unlessDead
	if w.failAt > 0 { // a kill here is like a kill at the step before or after, but a failure is not
		do = w.step
	}
	return do(func() error {
		maps.DeleteFunc(w.durable, func(path string, _ []byte) bool {
			_, err := os.Stat(path)
			return err != nil
		})
		return nil
	})
}

func (w *testWaiter) SyncAll(string) error { return errors.ErrUnsupported }

func (w *testWaiter) Connect(context.Context, dispatch.Command) (dispatch.Pipes, error) {
	return dispatch.Pipes{}, errors.ErrUnsupported
}

func (w *testWaiter) Run(_ context.Context, start *dispatch.Start, flags, env []string) (declined *lifecycle.Declined, err error) {
	err = w.step(func() error {
		w.launches[start.ID] = launch{start, flags, env}
		declined, err = w.run(start)
		return err
	})
	return declined, err
}

func (w *testWaiter) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	if w.mustWait(r) { // the store would wait while mu is held, which stops the clock
		if !sleep.For(r.Context(), 2*time.Second) {
			return nil, r.Context().Err()
		}
		reply := httptest.NewRecorder()
		reply.Header().Set("Content-Type", "application/json")
		w.must(json.NewEncoder(reply).Encode(wire.Result{Waiting: &wire.Waiting{Ticket: siteTicket, Cause: "room"}}))
		return reply.Result(), nil
	}
	err = w.unlessDead(func() error {
		resp, err = w.store.RoundTrip(r)
		return err
	})
	return resp, err
}

// mustWait reports whether a request is for a claim that would wait, because the machine is full or is avoided.
func (w *testWaiter) mustWait(r *http.Request) bool {
	if r.URL.Path != "/v1/claims" || r.URL.Query().Has(wire.ParamDryRun) {
		return false
	}
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var claim wire.ClaimRequest
	w.must(cmp.Or(err, json.Unmarshal(body, &claim)))
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil || claim.Find == nil || (!w.full && !slices.Contains(claim.Find.Question.Avoid, siteHost)) {
		return false
	}
	w.ticket = claim.Find.Ticket
	return true
}

func (w *testWaiter) dial() net.Conn {
	ours, theirs := net.Pipe()
	if w.unlessDead(func() error { w.conns = append(w.conns, theirs); return nil }) != nil {
		theirs.Close()
		return ours
	}
	w.calls <- theirs
	return ours
}

func (w *testWaiter) Accept(timeout time.Duration) (net.Conn, error) {
	select {
	case conn := <-w.calls:
		return conn, nil
	case <-time.After(timeout):
		return nil, os.ErrDeadlineExceeded
	}
}

// killAtEachStep runs test once for each step of the waiter, and once without a kill.
func killAtEachStep(t *testing.T, afterKill func(*site), test func(*site)) {
	t.Helper()
	for step, killed := 1, true; killed && !t.Failed(); step++ {
		inSite(t, func(s *site) {
			s.killAt, s.afterKill = step, afterKill
			test(s)
			killed = s.steps >= step
			if s.t.Failed() {
				s.t.Logf("the waiter was to be killed at step %d", step)
			}
		})
	}
}

// withTwoParts allows a third part, which must not start because the second one succeeds.
func withTwoParts(o *Order) { o.Requeue, o.Job.Part = 2, 1 }

var crashCases = map[string]struct {
	jobs        int
	change      func(*Order)
	loseReplies bool
	starts      []string
}{
	"one job":    {jobs: 1, starts: []string{"job 00000001"}},
	"lost reply": {jobs: 1, loseReplies: true, starts: []string{"job 00000001"}},
	"sweep":      {jobs: 2, starts: []string{"job 00000001", "job 00000002"}},
	"two parts":  {jobs: 1, change: withTwoParts, starts: []string{"part 1 of job 00000001", "part 2 of job 00000001"}},
}

func TestJobStartsOnceAfterPowerCutAtAnyStep(t *testing.T) {
	for name, c := range crashCases {
		t.Run(name, func(t *testing.T) {
			killAtEachStep(t, (*site).cutPower, func(s *site) {
				s.loseReplies = c.loseReplies
				if err := s.submit(c.jobs, c.change, nil); err != nil {
					s.t.Errorf("got %v from the submission, want success", err)
				}
				s.settle()
				s.wantStarts(c.starts...)
			})
		})
	}
}

// A restored cluster has no record of a start, so only the orders keep a job from starting again.
func TestJobStartsAtMostOnceAfterRestoreAtAnyStep(t *testing.T) {
	cutPowerAndRestore := func(s *site) {
		s.cutPower()
		s.restore()
	}
	for name, c := range crashCases {
		t.Run(name, func(t *testing.T) {
			killAtEachStep(t, cutPowerAndRestore, func(s *site) {
				s.loseReplies = c.loseReplies
				if err := s.submit(c.jobs, c.change, nil); err != nil {
					s.t.Errorf("got %v from the submission, want success", err)
				}
				s.settle()
				s.wantNoSecondStart()
			})
		})
	}
}

// The user will submit these jobs again, so they would run twice.
func TestJobsOfFailedSubmissionNeverStart(t *testing.T) {
	errPrint := errors.New("broken pipe")
	for _, jobs := range []int{1, 3} {
		inSite(t, func(s *site) {
			if err := s.submit(jobs, nil, errPrint); !errors.Is(err, errPrint) {
				s.t.Errorf("got %v from the submission, want %v", err, errPrint)
			}
			s.settle()
			s.wantWaitingRecords()
			s.kill((*site).cutPower)
			s.restore()
			s.settle()
			s.wantStarts()
		})
	}
}

func TestIDOfEarlierJobIsRejected(t *testing.T) {
	inSite(t, func(s *site) {
		if err := s.submit(1, nil, nil); err != nil {
			s.t.Error(err)
		}
		s.settle()
		s.kill((*site).restore)
		if err := s.submit(1, nil, nil); !errors.Is(err, lifecycle.ErrIDTaken) {
			s.t.Errorf("got %v from the second submission, want %v", err, lifecycle.ErrIDTaken)
		}
		s.settle()
		s.wantStarts("job 00000001")
	})
}

// A part whose lease has run out may still run behind a partition.
func TestNextPartWaitsWhileAPartMayRun(t *testing.T) {
	inSite(t, func(s *site) {
		s.keepsRunning = true
		if err := s.submit(2, withTwoParts, nil); err != nil {
			s.t.Error(err)
		}
		s.settle()
		s.kill((*site).cutPower)
		s.settle()
		if err := s.store.EndHolds(); err != nil {
			s.t.Error(err)
		}
		s.settle()
		if want := map[string]int{"part 1 of job 00000001": 1, "part 1 of job 00000002": 1}; !maps.Equal(s.starts, want) {
			s.t.Errorf("got the starts %v, want %v", s.starts, want)
		}
		if ids, err := Dir(s.dir).ids(); len(ids) != 2 || err != nil {
			s.t.Errorf("got the orders %q and the error %v, want those of both jobs", ids, err)
		}
	})
}
