package waiter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/internal/sleep"
)

// This file accepts connections, and decides which jobs are in the cluster's queue.
//
// A job in the queue costs a request every few seconds, and the queue has a limit. So of many similar jobs, only the
// oldest are in it. The others are parked: they have a record, and are only on disk until their turn.

const (
	// maxQueuedOfShape limits the jobs of one shape in the queue. Once the waiter has crowdedAt jobs there, that limit drops
	// to maxCrowdedOfShape, which leaves room for other shapes, up to maxQueued jobs in all. Below maxDistinct jobs, a job may
	// also enter if no queued job of its shape has the same directory and programs, because the queued jobs may be unable to
	// start.
	maxQueuedOfShape, maxCrowdedOfShape = 256, 2
	crowdedAt, maxDistinct, maxQueued   = 384, 448, 512

	// maxCallers limits the calls that are served at once. Others wait in the socket's backlog.
	maxCallers = 64
	// callTimeout limits the time for a call to arrive, and for a caller to take a notice.
	callTimeout = 10 * time.Second
	// idleFor is how long a waiter without jobs stays, so that a loop of submissions needs only one.
	idleFor = time.Second
	// housekeepingInterval is how often the waiter looks for an upgrade and for old orders.
	housekeepingInterval = time.Minute
	// retryInterval is the pause after a job's order or login could not be read.
	retryInterval = 10 * time.Second
	// writeTestInterval is how often the waiter tests a directory that it could not write.
	writeTestInterval = 5 * time.Second
)

// entry is what the waiter keeps of a job, also while it is parked.
type entry struct {
	id        string
	submitted time.Time
	// shape is the same for jobs that the cluster can't tell apart. kind is the same if they also need the same directories
	// and programs.
	shape, kind string
	// account is the same for jobs with the same connection and user.
	account string
	// recordedIn is as in lifecycle.DispatchOptions, until the job is first resumed.
	recordedIn string

	// isQueued is set while server.queued counts the job.
	isQueued bool
	// deferred is set while package precondition keeps the job parked. prevented is set if the job must be canceled instead.
	deferred        bool
	prevented       error
	name, afterFile string
	maxRunning      int
	files           []string
	// part is as in order.Job. partRuns is set while watchParts follows the job. Only watchParts uses missingSince.
	part         int64
	partRuns     bool
	missingSince time.Time
	// scripts are the order's scripts, until a submission has warned of their change.
	scripts []Script
}

func entryOf(o *Order) *entry {
	// Encoding cannot fail, because all these values have been encoded as JSON before.
	question, _ := json.Marshal(o.Request.Question)
	machines, _ := json.Marshal(o.Machines)
	e := &entry{
		id: o.Job.ID, submitted: o.Submitted, account: o.Connection.key() + o.Request.User, scripts: o.liveScripts(),
		deferred: o.isGated() && o.Queued.IsZero(), name: o.Request.Name, afterFile: o.AfterFile, maxRunning: o.MaxRunning, files: o.files(),
		part: int64(o.Job.Part), partRuns: o.Started,
	}
	e.shape = digest(fmt.Appendf(nil, "%s %s %v %q %q %q", question, machines, o.Job.For, e.account, o.Request.Project, o.Area))
	e.kind = digest(fmt.Appendf(nil, "%s %q %v", e.shape, o.Job.Dir, o.Job.Needs.Programs))
	return e
}

func bySubmission(a, b *entry) int { return a.submitted.Compare(b.submitted) }

func digest(text []byte) string { return fmt.Sprintf("%.16x", sha256.Sum256(text)) }

type server struct {
	system  System
	dir     store
	program *program
	hosts   *dispatch.Hosts
	clients clients
	avoided avoidances
	// results saves the jobs of a sweep from each looking up their predecessors.
	results recent[dispatch.Results]
	// inspections lets those jobs share one query about the predecessors' copies.
	inspections singleflight.Group
	// stranded is set once the waiter has given up reading an order.
	stranded atomic.Bool
	// unwritable is the error of the latest attempt to change an order, until a test has succeeded.
	unwritable atomic.Pointer[error]
	// environment is the file of the latest submission's environment.
	environment atomic.Pointer[environmentFile]
	// newlyDeferred wakes watchGates, and jobEnded wakes watchParked.
	newlyDeferred, jobEnded chan struct{}

	mu sync.Mutex
	// jobs has every job that has an order. Each job is in parked, is counted in queued, or is being handled by followRecords
	// or watchParts. parked is sorted oldest first. queued counts each job three times: by its shape, by its kind, and in the
	// total under "".
	jobs    map[string]*entry
	parked  []*entry
	queued  map[string]int
	callers int
	// lastTurn is the turn of the job that has last been sent to the queue.
	lastTurn *turn
}

func newServer(d Dir, system System) *server {
	hosts := dispatch.NewHosts(d.path("hosts"))
	hosts.Processes = system.Processes
	return &server{
		system: system, dir: store{d, system.Disk}, program: new(program), hosts: hosts,
		clients: clients{connect: system.Connect, byKey: map[string]*sharedClient{}},
		jobs:    map[string]*entry{}, queued: map[string]int{}, newlyDeferred: make(chan struct{}, 1), jobEnded: make(chan struct{}, 1),
	}
}

// Serve is Main without what concerns the process: its lock, limits, signals and upgrades. The context ends the
// waiter's goroutines. Jobs would report that as their own end, so the system must have stopped working by then.
func Serve(ctx context.Context, d Dir, system System, listener Listener) error {
	return newServer(d, system).run(ctx, listener)
}

// run resumes the stored jobs, and serves calls until it is idle.
func (s *server) run(ctx context.Context, listener Listener) error {
	if err := s.recover(ctx); err != nil {
		return err
	}
	go func() {
		for s.dir.prune(s.filesInUse); sleep.For(ctx, housekeepingInterval); s.dir.prune(s.filesInUse) {
			s.program.upgrade(ctx, "")
		}
	}()
	go s.watchParked(ctx)
	go s.watchParts(ctx)
	go s.watchGates(ctx)
	slots := make(chan struct{}, maxCallers)
	for {
		slots <- struct{}{}
		conn, err := listener.Accept(idleFor)
		switch {
		case err == nil:
			s.countCaller(1)
			go func() {
				s.serveCall(ctx, conn)
				_ = conn.Close() // the caller has its result, or tries again
				s.countCaller(-1)
				<-slots
			}()
			continue
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case s.isIdle() && s.stranded.Load():
			return errors.New("some orders cannot be read; the next waiter tries again")
		case s.isIdle():
			s.dir.prune(s.filesInUse) // no command may follow for a long time
			return nil
		case !errors.Is(err, os.ErrDeadlineExceeded): // the process may be out of file descriptors
			sleep.For(ctx, idleFor)
		}
		<-slots
	}
}

// save stores a change of an order. After an error, no job takes a claim until the directory can be written again: each job
// would have to give its claim back.
func (s *server) save(ctx context.Context, o *Order) error {
	err := s.dir.save(o)
	if err != nil && s.unwritable.Swap(&err) == nil {
		go func() {
			for sleep.For(ctx, writeTestInterval) {
				if s.dir.checkWritable() == nil {
					break
				}
			}
			s.unwritable.Store(nil)
		}()
	}
	return err
}

func (s *server) storeError() error {
	if err := s.unwritable.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *server) countCaller(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.callers += n
}

func (s *server) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.callers == 0 && len(s.jobs) == 0
}

// recover parks the stored jobs, and resumes the oldest.
func (s *server) recover(ctx context.Context) error {
	if err := s.dir.removeLeftovers(); err != nil {
		return err
	}
	ids, err := s.dir.ids()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		o, err := s.dir.load(id)
		if errors.Is(err, errUnknownOrder) {
			fmt.Fprintln(os.Stderr, "treenode:", err) // "treenode jobs" shows the job as out of touch
			continue
		} else if err != nil {
			return err
		}
		e := entryOf(o)
		s.jobs[id] = e
		if !e.partRuns {
			s.parked = append(s.parked, e)
		}
	}
	slices.SortFunc(s.parked, bySubmission)
	s.unpark(ctx)
	return nil
}

// hasRoom reports whether one more job may be in the queue. The caller holds mu.
func (s *server) hasRoom(e *entry) bool {
	switch total, similar := s.queued[""], s.queued[e.shape]; {
	case similar < maxCrowdedOfShape, e.prevented != nil:
		return total < maxQueued
	case s.queued[e.kind] == 0:
		return total < maxDistinct
	default:
		return total < crowdedAt && similar < cmp.Or(s.system.MaxSimilar, maxQueuedOfShape)
	}
}

// count changes the number of queued jobs that are like e. The caller holds mu.
func (s *server) count(e *entry, n int) {
	e.isQueued = n > 0
	for _, key := range []string{"", e.shape, e.kind} {
		s.queued[key] += n
		if s.queued[key] == 0 {
			delete(s.queued, key)
		}
	}
}

// unpark resumes the parked jobs for which there is room. The caller holds mu.
func (s *server) unpark(ctx context.Context) {
	var full string // a kind that has no room; the jobs of a sweep are adjacent in parked
	s.parked = slices.DeleteFunc(s.parked, func(e *entry) bool {
		if e.deferred || (e.kind == full && e.prevented == nil) {
			return false
		}
		if !s.hasRoom(e) {
			full = e.kind
			return false
		}
		s.count(e, 1)
		s.lastTurn = newTurn(s.lastTurn)
		go s.resume(ctx, e, s.lastTurn)
		return true
	})
}

// awaitTurns waits briefly until the queue has the jobs that have been sent to it.
func (s *server) awaitTurns() {
	s.mu.Lock()
	last := s.lastTurn
	s.mu.Unlock()
	if last == nil {
		return
	}
	select {
	case <-last.passed:
	case <-time.After(longGap):
	}
}

// hasAny reports whether one of the orders has the ID of a job that waits.
func (s *server) hasAny(orders []*Order) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(orders, func(o *Order) bool { return s.jobs[o.Job.ID] != nil })
}

func (s *server) filesInUse() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := map[string]bool{}
	for _, e := range s.jobs {
		for _, name := range e.files {
			used[name] = true
		}
	}
	return used
}

// add parks new jobs, and resumes those for which there is room. cluster is the ID of the cluster that has their records, or
// "".
func (s *server) add(ctx context.Context, entries []*entry, cluster string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		e.recordedIn = cluster
		s.jobs[e.id] = e
		s.park(e)
		if e.deferred {
			wake(s.newlyDeferred)
		}
	}
	s.unpark(ctx)
}

func wake(watcher chan<- struct{}) {
	select {
	case watcher <- struct{}{}:
	default:
	}
}

// park inserts a job into parked. The caller holds mu.
func (s *server) park(e *entry) {
	i, _ := slices.BinarySearchFunc(s.parked, e, bySubmission)
	s.parked = slices.Insert(s.parked, i, e)
}

// leave notes that a job is no longer in the queue, because it is parked or no longer waits.
func (s *server) leave(ctx context.Context, e *entry, parked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	makesRoom := e.isQueued
	if makesRoom {
		s.count(e, -1)
	}
	if parked {
		s.park(e)
	} else {
		delete(s.jobs, e.id)
	}
	if makesRoom || parked {
		s.unpark(ctx)
	}
}

// resume waits for a stored job, and is the only way into the queue. If t is nil, it only makes sure that the job has a
// record, and then parks the job again.
func (s *server) resume(ctx context.Context, e *entry, t *turn) {
	defer t.skip()
	s.mu.Lock()
	recordedIn, prevented := e.recordedIn, e.prevented
	e.recordedIn = ""
	s.mu.Unlock()
	if t == nil {
		recordedIn = "" // its record has changed
	}
	// The home may be missing for a while. If it stays so, the next waiter finds the order.
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < dispatch.MissingFor; sleep.For(ctx, retryInterval) {
		o, err := s.dir.load(e.id)
		if err == nil {
			err = s.dir.loadEnvironment(o)
		}
		if err == nil || errors.Is(err, errEnvironmentLost) {
			j := &waitingJob{Order: o, server: s, serverCtx: ctx, entry: e, turn: t, park: t == nil}
			j.leave(ctx, j.resume(ctx, recordedIn, cmp.Or(prevented, err)))
			return
		}
	}
	s.stranded.Store(true)
	s.leave(ctx, e, false)
}
