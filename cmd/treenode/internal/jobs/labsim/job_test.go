package labsim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/internal/jobid"
)

// labJob is one call of "treenode run" or "treenode submit". It implements lifecycle.Processes.
type labJob struct {
	request
	attempt
	id     string
	pid    int           // the PID of the job's supervisor, or else of its waiter
	claim  *timedClaim   // --claim
	length time.Duration // how long the command works
	// hangs is set if the command hangs in the kernel when its time is over, so that SIGKILL does not end it.
	hangs bool

	// programs are all of the job's programs except its waiters. supervisor is the program that runs the command. A
	// submitted job has no supervisor until a machine has taken its claim over.
	programs   []*program
	supervisor *program
	submission *submission   // nil for "treenode run"
	gating     *gating       // nil unless the job was submitted from a shell
	signal     chan struct{} // closed to end the command at once

	state    lifecycle.State
	consumer string
	process  *osProcess // nil unless the command runs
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
	// startedConnected is set if the job stayed connected from its latest grant until its command started.
	startedConnected bool
	// lacksCPUs is the machine on which the job has found the CPUs of its latest claim locked, or nil.
	lacksCPUs *machine
	// wasOverdue is set if the cluster has ended the job's claim, because the job did not stop.
	wasOverdue bool
	// expiredCanceled is set if the lease of the job's claim ran out after a cancellation. missedRestore is set too if the
	// job had not renewed that claim since a restore. A release clears both.
	expiredCanceled, missedRestore bool
	// releasedEarly is when the cluster acknowledged a release of the job's claim before the command had started.
	releasedEarly time.Time
	// found are the processes that ran on its machine when it last got a claim.
	found []*osProcess
	// result and finished are how and when the command ended. finished is zero if the command was killed with its supervisor.
	result   process.Result
	finished time.Time
	// judged is set once its ended record has been checked.
	judged bool
	// err is why its command has not started.
	err error
	// stopAsked is set once an authorized user has called Client.CancelJobsWith for the job. If such a request was
	// acknowledged, stopAcknowledged is when it was sent.
	stopAsked        bool
	stopAcknowledged time.Time
}

// hung reports whether the command has ignored its SIGKILL, or will.
func (j *labJob) hung() bool { return j.hangs && !j.stopped.IsZero() }

func (j *labJob) running() bool { return j.process != nil }

func (j *labJob) describe() string {
	text := fmt.Sprintf("%s by %s on %s, for %v of work: %v", j.name, j.user.name, j.machine.name, j.length, j.resources())
	if j.submission != nil {
		text += fmt.Sprint(" submitted to ", j.eligible)
	}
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

// register makes a new job known to the checks.
func (l *lab) register(j *labJob) {
	j.lab, j.job = l, j
	j.name, j.id = fmt.Sprint("j", len(l.jobs)+1), cmp.Or(j.id, jobid.New())
	j.submitted, j.signal = time.Now(), make(chan struct{})
	l.jobs, l.byName[j.name] = append(l.jobs, j), &j.request
	j.canceled, j.released = j.user.removing || j.user.canceling > 0, j.user.releasing
	if len(l.jobs)%4 == 0 {
		j.fixedToken = j.user.token
	}
}

// startRun starts "treenode run".
func (l *lab) startRun(j *labJob) {
	l.register(j)
	p := j.newProgram(j.machine)
	j.supervisor, j.pid = p, p.pid
	spec, claim := p.spec(), ""
	spec.Wait, spec.FixedToken = j.wait, j.fixedToken != ""
	if j.claim != nil {
		claim = j.claim.name
	} else {
		spec.Request.Question = j.question()
	}
	if j.outer != nil {
		spec.Outer = []string{j.outer.consumer}
	}
	l.spawn(func() {
		var result process.Result
		var err error
		events := p.events(j.enter)
		l.unlocked(func() { result, err = p.run(claim, spec, p.system(), events) })
		p.exit(result, err)
	})
}

// end judges a job whose supervisor has exited.
func (j *labJob) end(result process.Result, err error) {
	j.lab.logf("%s has ended: code %d, %v", j, result.Code, err)
	j.ended = time.Now()
	if err != nil {
		j.checkFailure(err)
	} else if result != j.result {
		j.lab.fail(undisturbed, "%s has ended with %+v, want %+v", j, result, j.result)
	}
}

// checking reports whether the job has a new claim, which it may yet give back.
func (j *labJob) checking() bool {
	return j.state == lifecycle.Checking || j.state == lifecycle.Offering
}

func (j *labJob) enter(s lifecycle.State) {
	if j.checking() && s == lifecycle.Waiting {
		j.recordRefusal()
	}
	j.state, j.asking = s, s == lifecycle.Waiting
	if j.checking() || s == lifecycle.Locking {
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
	if j.lacksCPUs != nil {
		j.lacksCPUs.cpusRefused = time.Now()
	}
	j.lacksCPUs = nil
	if s := j.submission; s != nil && !s.devicesDeclined {
		return
	}
	for s := range j.grants[len(j.grants)-1].amounts {
		if d := j.lab.device(s.provider); d != nil {
			d.refused, d.blockers = time.Now(), nil
			// The queue accepts no refusal of a claim that somebody else has released.
			if j.lab.journal.latest().inventory(s).capacity == 1 && j.checked.After(j.granted) && !j.wasReleased() && !j.machine.unreachable.since(j.granted) {
				d.blockers = filter(j.found, func(p *osProcess) bool { return slices.Contains(p.gpus, d) })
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
	if j.interrupted {
		return
	}
	j.interrupted = true
	for _, p := range j.programs {
		p.cancel(&process.SignalError{Signal: syscall.SIGINT})
	}
	close(j.signal)
}

// kill ends the job's supervisor, or else its waiter.
func (j *labJob) kill() {
	if j.supervisor != nil {
		j.supervisor.kill()
	} else {
		j.submission.home.killWaiter()
	}
}

// die records that the job has ended without a chance to release anything. The command dies too.
func (j *labJob) die() {
	j.killed, j.ended = true, time.Now()
	j.asking = false
	j.interrupt()
	j.endCommand()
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
func (j *labJob) Run(command process.Command, control process.Control) (result process.Result, _ error) {
	l := j.lab
	l.locked(func() {
		if j.killed {
			return
		}
		if !j.started.IsZero() {
			l.fail(atMostOnce, "%s starts a second time", j)
		}
		visible := strings.Split(variable(command.Env, "NVIDIA_VISIBLE_DEVICES"), ",")
		gpus := filter(j.machine.gpus, func(d *device) bool { return slices.Contains(visible, d.uuid()) })
		j.consumer, j.started = variable(command.Env, process.ConsumerVariable), time.Now()
		j.process = j.machine.startProcess(j.user, gpus, j)
		j.startedConnected = j.machine.connectedSince().Before(j.lastGranted) && (j.submission == nil || j.submission.home.connectedSince().Before(j.lastGranted))
		j.recordEnd()
		l.logf("%s runs on %v", j, gpus)
		l.counts[countStarted]++
		j.checkStart()
		j.checkGates()
		j.checkEnvironment(command.Env)
	})
	defer l.locked(func() {
		if !j.killed {
			j.result, j.finished = result, time.Now()
		}
		j.endCommand()
	})
	control.Started()
	result, end := process.Result{Cause: process.Exited, Code: j.exitCode()}, time.Now().Add(j.length)
	lastCall := l.lastCall
	for {
		select {
		case stop := <-control.Stops:
			l.locked(func() { j.checkStop(stop) })
			if result.Cause == process.Exited {
				result = stop.Result
				if j.hangs && stop.Result.Cause == process.Expired {
					end = time.Now().Add(hangTime)
				}
			}
			if !j.hangs || result.Cause != process.Expired {
				end = earlier(end, time.Now().Add(stop.Grace))
			}
		case <-lastCall:
			lastCall = nil
			if result.Cause == process.Exited {
				end = earlier(end, time.Now().Add(time.Second+j.length%(3*time.Second)))
			}
		case <-time.After(time.Until(end)):
			return result, nil
		case <-j.signal:
			return result, nil
		}
	}
}
