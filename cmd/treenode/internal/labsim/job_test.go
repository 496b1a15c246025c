package labsim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// labJob is one call of "treenode run". It implements lifecycle.Processes and lifecycle.RunDir.
type labJob struct {
	request
	pid    int
	claim  *timedClaim   // --claim
	length time.Duration // how long the command works
	// hangs is set if the command hangs in the kernel when its time is over, so that SIGKILL does not end it.
	hangs bool

	sockets *sockets
	cancel  context.CancelFunc
	signal  chan struct{} // closed to end the command at once

	state    lifecycle.State
	consumer string
	process  *process // nil unless the command runs
	// The times at which the job last got a claim, last asked the driver, started its command, got SIGTERM,
	// sent its latest successful renewal, and sent the latest one that found its claim.
	granted, checked, started, stopped, renewed, confirmed time.Time
	// reported is until when its agent has certainly reported it without a claim, and mayBeReported is until when the
	// store had such a report.
	reported, mayBeReported time.Time

	lostPower, killed bool
	// lost is set once it has been stopped for the loss of its claim.
	lost bool
	// knowsEnd is set once a renewal has told it the store's end, before any jump of the cluster's time.
	knowsEnd bool
	// lacksCPUs is set if it has found the CPUs of its latest claim locked.
	lacksCPUs bool
	// wasOverdue is set if the cluster has ended its claim, because it did not stop.
	wasOverdue bool
	// releasedEarly is when the release of a claim was acknowledged on which its command had not started.
	releasedEarly time.Time
	// found are the processes that ran on its machine when it last got a claim.
	found []*process
	// result is how its command has ended.
	result job.Result
}

// hung reports whether the command has ignored its SIGKILL, or will.
func (j *labJob) hung() bool { return j.hangs && !j.stopped.IsZero() }

func (j *labJob) running() bool { return j.process != nil }

func (j *labJob) describe() string {
	text := fmt.Sprintf("%s by %s on %s, for %v of work: %v", j.name, j.user.name, j.machine.name, j.length, j.resources())
	if j.claim != nil {
		text += " --claim " + j.claim.name
	}
	if j.outer != nil {
		text += " inside " + j.outer.name
	}
	if j.limit > 0 {
		text += fmt.Sprint(" --for ", j.limit)
	}
	if j.wait >= 0 {
		text += fmt.Sprint(" --wait ", j.wait)
	}
	return text + fmt.Sprint(" --grace ", j.grace)
}

// submit starts "treenode run".
func (l *lab) submit(j *labJob) {
	l.lastPID++
	j.lab, j.name, j.pid, j.submitted = l, fmt.Sprint("j", len(l.jobs)+1), l.lastPID, time.Now()
	j.sockets, j.signal = l.newSockets(j.machine.name), make(chan struct{})
	j.job = j
	j.sockets.renewed = func(sent time.Time) { l.locked(func() { j.recordRenewal(sent) }) }
	l.jobs, l.byName[j.name] = append(l.jobs, j), &j.request
	j.canceled, j.released = j.user.removing || j.user.canceling > 0, j.user.releasing
	if len(l.jobs)%4 == 0 {
		j.fixedToken = j.user.token
	}
	spec := lifecycle.Spec{
		Lease: lease, For: j.limit, Wait: j.wait, Grace: j.grace, Args: []string{j.name}, FixedToken: j.fixedToken != "",
		Details: &wire.ConsumerDetails{Login: j.user.name, Host: j.machine.name, PID: int64(j.pid), Command: j.name},
	}
	if j.claim != nil {
		spec.Claim = j.claim.name
	} else {
		spec.Request.Question = j.question()
	}
	if j.outer != nil {
		spec.Outer = []string{j.outer.consumer}
	}
	ctx, cancel := context.WithCancel(context.Background())
	j.cancel = cancel
	c := l.connectWith(j.sockets, client.WithTokenSource(j.currentToken))
	l.tasks.Go(func() {
		result, err := lifecycle.Run(ctx, c, spec, lifecycle.Machine{Dir: j, Driver: j, Processes: j, Clock: j.machine}, j.events())
		cancel()
		j.sockets.close()
		l.locked(func() {
			if j.killed {
				return
			}
			l.logf("%s has ended: code %d, %v", j, result.Code, err)
			j.ended = time.Now()
			if err != nil {
				j.checkFailure(err)
			} else if result != j.result {
				l.fail(undisturbed, "%s has ended with %+v, want %+v", j, result, j.result)
			}
		})
	})
}

func (j *labJob) events() lifecycle.Events {
	l, cause := j.lab, ""
	unlessKilled := func(f func()) {
		l.locked(func() {
			if !j.killed {
				f()
			}
		})
	}
	return lifecycle.Events{
		Entered: func(s lifecycle.State) { unlessKilled(func() { j.enter(s) }) },
		Waiting: func(_ context.Context, _ wire.Question, w wire.Waiting) {
			unlessKilled(func() {
				j.hear(w)
				if w.Cause != client.WaitingForCluster {
					j.checkNotReleased()
				}
				if w.Cause != cause {
					cause = w.Cause
					l.logf("%s waits for: %s", j, cause)
				}
			})
		},
		Unconfirmed: func(err error) {
			unlessKilled(func() {
				l.logf("%s is unconfirmed: %v", j, err)
			})
		},
		Warn: func(text string) { unlessKilled(func() { l.logf("%s: %s", j, text) }) },
	}
}

func (j *labJob) enter(s lifecycle.State) {
	j.lab.logf("%s is %s", j, s)
	if j.state == lifecycle.Checking && s == lifecycle.Waiting {
		j.recordRefusal()
	}
	j.state, j.asking = s, s == lifecycle.Waiting
	if s == lifecycle.Checking || s == lifecycle.Locking {
		j.granted, j.found = time.Now(), slices.Clone(j.machine.processes)
	}
}

func (j *labJob) recordRenewal(sent time.Time) {
	j.renewed = later(j.renewed, sent)
	if j.lab.journal.latest().claims[j.consumer] != nil {
		j.confirmed = j.renewed
	}
	if j.running() && sent.After(j.started) && j.lab.timeSteadySince(j.granted) {
		j.knowsEnd = true
	}
}

// recordRefusal records that the job has given back its latest claim.
func (j *labJob) recordRefusal() {
	j.refused = time.Now()
	j.firstRefused = earlier(j.firstRefused, j.refused)
	if j.lacksCPUs {
		j.machine.cpusRefused = time.Now()
	}
	j.lacksCPUs = false
	for s := range j.grants[len(j.grants)-1].amounts {
		if d := j.lab.device(s.provider); d != nil {
			d.refused, d.blockers = time.Now(), nil
			// The queue accepts no refusal of a claim that somebody else has released.
			if j.lab.journal.latest().inventory(s).capacity == 1 && j.checked.After(j.granted) && !j.wasReleased() {
				d.blockers = filter(j.found, func(p *process) bool { return slices.Contains(p.gpus, d) })
			}
		}
	}
}

// recordEnd records the end that the job has asked for itself. Its time counts from when it has checked its
// GPUs. If the store has not confirmed that end, the job sends it again later.
func (j *labJob) recordEnd() {
	end := j.ends.add(j.limit)
	if j.claim == nil {
		end.sent = later(j.granted, j.checked)
	}
	if j.limit == 0 || j.connectedSince().Before(j.granted) {
		end.acknowledged = time.Now()
	}
}

// interrupt is Ctrl-C, or kill -9 of the process that the user started.
func (j *labJob) interrupt() {
	if !j.interrupted {
		j.interrupted = true
		j.cancel()
		close(j.signal)
	}
}

// kill ends the job's supervisor without a chance to release anything. The command dies too.
func (j *labJob) kill() {
	if !j.alive() {
		return
	}
	j.killed, j.ended = true, time.Now()
	j.asking = false
	j.sockets.close()
	j.interrupt()
	j.endCommand()
	j.machine.held = filter(j.machine.held, func(s *lockSet) bool { return s.job != j })
}

func (j *labJob) endCommand() {
	if j.process == nil {
		return
	}
	j.machine.endProcess(j.process)
	j.process = nil
	for _, inner := range j.lab.jobs {
		if inner.outer == j {
			inner.interrupt()
		}
	}
}

// variable returns the last value of a variable.
func variable(env []string, name string) (value string) {
	for _, setting := range env {
		if v, ok := strings.CutPrefix(setting, name+"="); ok {
			value = v
		}
	}
	return value
}

// hangTime is how long a command hangs. The cluster ends its claim before that, if another claim may wait for it.
const hangTime = 100 * time.Second

// Run implements lifecycle.Processes. The command uses the GPUs that its variables name. After SIGTERM
// it works on until SIGKILL, as if it wrote a long checkpoint.
func (j *labJob) Run(command job.Command, control job.Control) (result job.Result, _ error) {
	l := j.lab
	l.locked(func() {
		if j.killed {
			return
		}
		visible := strings.Split(variable(command.Env, "NVIDIA_VISIBLE_DEVICES"), ",")
		gpus := filter(j.machine.gpus, func(d *device) bool { return slices.Contains(visible, d.uuid()) })
		j.consumer, j.started = variable(command.Env, job.ConsumerVariable), time.Now()
		j.process = j.machine.startProcess(j.user, gpus, j)
		j.recordEnd()
		l.logf("%s runs on %v", j, gpus)
		l.counts[countStarted]++
		j.checkStart()
		j.checkEnvironment(command.Env)
	})
	defer l.locked(func() {
		j.result = result
		j.endCommand()
	})
	control.Started()
	result, end := job.Result{Cause: job.Exited, Code: j.pid % 3}, time.Now().Add(j.length)
	lastCall := l.lastCall
	for {
		select {
		case stop := <-control.Stops:
			l.locked(func() { j.checkStop(stop) })
			if result.Cause == job.Exited {
				result = stop.Result
				if j.hangs && stop.Result.Cause == job.Expired {
					end = time.Now().Add(hangTime)
				}
			}
			if !j.hangs || result.Cause != job.Expired {
				end = earlier(end, time.Now().Add(stop.Grace))
			}
		case <-lastCall:
			lastCall = nil
			if result.Cause == job.Exited {
				end = earlier(end, time.Now().Add(time.Second+j.length%(3*time.Second)))
			}
		case <-time.After(time.Until(end)):
			return result, nil
		case <-j.signal:
			return result, nil
		}
	}
}
