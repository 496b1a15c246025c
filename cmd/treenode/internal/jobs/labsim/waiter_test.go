package labsim

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file runs package waiter: one process for each user and machine, which starts when it is needed.

// tokenVariable is the variable in a job's Connection.Env that holds its fixed token. Its value is empty if the job has none.
const tokenVariable = "TREENODE_TOKEN"

var errKilled = errors.New("the process is killed")

// home has one user's waiter, disk and submitted jobs on one machine.
type home struct {
	*machine
	disk
	user *person
	jobs []*labJob
	// workload, if not nil, takes the place of jobs.
	workload workload
	// maxSimilar is as in waiter.System.
	maxSimilar int

	// process is nil unless a waiter runs.
	process *waiterProcess
	// wasKilled is when a waiter was last killed.
	wasKilled time.Time
	// staysAway, if not nil, keeps the next waiter from starting by itself while it returns true.
	staysAway func() bool
	// onNewOrder, if not nil, is called before the order of a new job is written.
	onNewOrder func()
	// commands is the context of the user's commands, which a power cut ends.
	commands     context.Context
	killCommands context.CancelCauseFunc

	// lastFailure has the time at which a connection or an offer to each machine last failed. wasFull and lostPower are when
	// the disk was last full, and when it last lost power.
	lastFailure        map[*machine]time.Time
	wasFull, lostPower time.Time
}

// waiterProcess is one waiter. It implements waiter.Disk and waiter.Listener. Its goroutines go on for a moment after
// its death, but can no longer reach anything.
type waiterProcess struct {
	lab     *lab
	home    *home
	ctx     context.Context
	cancel  context.CancelFunc
	sockets *sockets
	// calls has the connections that the waiter has yet to accept. callers has all connections that were made to the waiter.
	calls         chan net.Conn
	callers       []net.Conn
	listens, dead bool
}

func (l *lab) homeOf(user *person, m *machine) *home {
	if h := pickFirst(m.homes, func(h *home) bool { return h.user == user }); h != nil {
		return h
	}
	h := &home{machine: m, user: user, lastFailure: map[*machine]time.Time{}, maxSimilar: pick(l.deaths, []int{0, 0, 2})}
	h.disk = disk{dir: filepath.Join(l.dir, user.name+"@"+m.name), durable: map[string][]byte{}}
	h.commands, h.killCommands = context.WithCancelCause(l.ctx)
	must(os.Mkdir(h.dir, 0o700))
	m.homes = append(m.homes, h)
	return h
}

// submissionAt returns the job whose order has the given path, or nil.
func (h *home) submissionAt(path string) *submission {
	if j := pickFirst(h.jobs, func(j *labJob) bool { return j.submission.orderPath() == path }); j != nil {
		return j.submission
	}
	return nil
}

// startWaiter starts a waiter unless one runs.
func (h *home) startWaiter() {
	l := h.lab
	if h.process != nil || !h.on || l.ctx.Err() != nil {
		return
	}
	w := &waiterProcess{lab: l, home: h, sockets: l.newSockets(h.name), calls: make(chan net.Conn, 100)}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	w.sockets.responded = func() { w.unlessDead(w.responded) }
	w.sockets.renewed = func(sent time.Time) {
		w.unlessDead(func() {
			for _, j := range filter(h.jobs, (*labJob).checking) {
				j.recordRenewal(sent)
			}
		})
	}
	h.process = w
	for _, j := range h.jobs {
		if s := j.submission; s.replacing {
			l.counts[countResumed]++
			s.replacing, s.resumed = false, true
			s.joinWaiter()
			s.chooseDeath()
		}
	}
	system := waiter.System{
		Disk: w, Processes: login{w, h.machine}, Connect: w.connect, CheckRequest: w.checkRequest, Dispatch: w.dispatch, MaxSimilar: h.maxSimilar,
		Host:         func(devicelock.Dir) (string, error) { return (&program{machine: h.machine}).Host() },
		EndsAtLogout: func(context.Context) bool { return false },
		WaitingText:  func(status wire.Waiting) string { return status.Cause },
	}
	if h.workload != nil {
		system.CheckRequest, system.Dispatch = lifecycle.CheckRequest, lifecycle.Dispatch
	}
	l.tasks.Go(func() {
		err := waiter.Serve(w.ctx, waiter.Dir(h.dir), system, w)
		w.unlessDead(func() {
			if left := filter(h.jobs, func(j *labJob) bool { return exists(j.submission.orderPath()) }); err != nil || len(left) > 0 {
				l.fail(durable, "the waiter of %s on %s has exited with the orders of %v, and the error %v", h.user.name, h.name, left, err)
			}
			w.exit()
		})
	})
}

// joinWaiter records that the present or the next waiter has the job.
func (s *submission) joinWaiter() {
	j := s.job
	j.lab.lastPID++
	s.waiter = &program{job: j, machine: s.home.machine, pid: j.lab.lastPID, started: time.Now()}
	if j.supervisor == nil {
		j.pid = s.waiter.pid
	}
	o := s.order()
	s.passedGate = o != nil && !o.Queued.IsZero()
	s.entered(lifecycle.Preparing)
}

// unlessDead runs f with the lab's mutex, unless the waiter has gone.
func (w *waiterProcess) unlessDead(f func()) {
	w.lab.locked(func() {
		if !w.dead {
			f()
		}
	})
}

func (w *waiterProcess) connect(_ context.Context, c *waiter.Connection, _ string) (*waiter.Client, error) {
	connected := new(waiter.Client)
	account := &labJob{lab: w.lab, user: w.home.user, fixedToken: variable(c.Env, tokenVariable)}
	w.lab.locked(func() { connected.Client = w.lab.connectWith(w.sockets, client.WithTokenSource(account.currentToken)) })
	return connected, nil
}

// dial connects a command to the waiter, which it starts if necessary.
func (h *home) dial(ctx context.Context) (net.Conn, error) {
	h.lab.mu.Lock()
	defer h.lab.mu.Unlock()
	if h.startWaiter(); h.process == nil || ctx.Err() != nil {
		return nil, errKilled
	}
	ours, theirs := net.Pipe()
	h.process.callers = append(h.process.callers, theirs)
	h.process.calls <- theirs
	return ours, nil
}

// Accept implements waiter.Listener.
func (w *waiterProcess) Accept(timeout time.Duration) (net.Conn, error) {
	w.unlessDead(func() {
		if !w.listens {
			w.listens = true
			w.home.recovered()
		}
	})
	select {
	case conn := <-w.calls:
		return conn, nil
	case <-time.After(timeout):
		return nil, os.ErrDeadlineExceeded
	case <-w.ctx.Done():
		return nil, errKilled
	}
}

// recovered checks the orders that a new waiter has read. The waiter must have all jobs of a command, or none.
func (h *home) recovered() {
	for _, j := range filter(h.jobs, func(j *labJob) bool { return !j.submission.waiter.exited }) {
		s := j.submission
		if o := s.order(); o != nil {
			s.admitted, s.recorded = true, o.Recorded
			missing := filter(s.batch, func(other *labJob) bool { return !other.isAdmitted() && other.submission.order() == nil })
			if len(missing) > 0 {
				h.lab.fail(durable, "%s is resumed without %v of the same command", j, missing)
			}
		}
		if !s.admitted || j.isDeferred() {
			s.recordReturn()
		}
	}
}

func (w *waiterProcess) exit() {
	w.dead, w.home.process = true, nil
	w.sockets.close()
	for _, conn := range w.callers {
		_ = conn.Close()
	}
	w.cancel()
}

// killWaiter kills the waiter, if one runs. The next one starts after a while, or with the user's next submission.
func (h *home) killWaiter() {
	l := h.lab
	if h.process != nil {
		l.logf("the waiter of %s on %s is killed", h.user.name, h.name)
		h.process.exit()
		h.wasKilled = time.Now()
	}
	for _, j := range h.jobs {
		j.submission.waiterKilled()
	}
	delay := l.waiterAbsence()
	l.spawn(func() {
		for l.sleep(delay) && (!h.on || (h.staysAway != nil && h.staysAway())) {
			delay = time.Second
		}
		h.startWaiter()
	})
}

// losePower ends the waiter and the user's commands, and lets the disk lose changes that are not synced. It does not stop
// the machine's jobs, as if the user had submitted from a login node.
func (h *home) losePower() {
	if l := h.lab; l.ctx.Err() == nil {
		l.logf("the disk of %s on %s loses what is not synced", h.user.name, h.name)
		l.counts[countPowerCuts]++
	}
	if h.process != nil {
		h.process.sockets.dropUndelivered()
	}
	h.killCommands(errKilled)
	h.commands, h.killCommands = context.WithCancelCause(h.lab.ctx)
	h.lostPower = time.Now()
	h.disk.losePower(h.lab.deaths.IntN)
	h.killWaiter()
}
