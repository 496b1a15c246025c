package process

import (
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// front is the state of the process that the caller started.
type front struct {
	supervisor int // 0 once it has been reaped
	status     syscall.WaitStatus
	link       *link
	messages   <-chan message // nil once the supervisor has died
	sentinel   *sentinel
	signals    chan os.Signal
	children   chan os.Signal
	waited     chan struct{} // closed when the command is about to start
	// spared are child processes that existed before this program was executed, such as the tee in ">
	// >(tee log)". They are not part of the job, and are never signaled.
	spared []process

	command     int  // the command's PID, while the job runs
	active      bool // the job may have processes
	lostGrace   time.Duration
	interrupted bool
}

// Front starts a supervisor for the command line args, and acts as the command's proxy until the job
// ends. It takes over the signals, descriptors and children of the process, which must exit with the
// returned code. If SIGINT ended the job, the process dies of SIGINT instead.
func Front(args []string) int {
	runtime.GOMAXPROCS(1)  // further processors would only add threads
	runtime.LockOSThread() // the sentinel dies with the thread that forked it
	f := &front{signals: make(chan os.Signal, signalBuffer), children: make(chan os.Signal, 1), waited: make(chan struct{})}
	if err := f.start(args); err != nil {
		_, _ = os.Stderr.WriteString(messagePrefix + "cannot start the job's supervisor: " + err.Error() + "\n")
		return CodeFailed
	}
	code := f.run()
	f.sentinel.signal(syscall.SIGKILL)
	awaitChild(f.sentinel.pid) // a container's PID 1 may not reap orphans
	if f.interrupted {
		// A shell abandons a loop or a script only if its child dies of SIGINT.
		Raise(syscall.SIGINT)
	}
	return code
}

func (f *front) start(args []string) (err error) {
	keepIgnoredSignals()
	if reap(nil) {
		f.spared = descendants(nil)
	}
	if err := becomeSubreaper(); err != nil {
		return err
	}
	f.supervisor, f.link, err = startSupervisor()
	if err != nil {
		return err
	}
	f.link.sendArgs(args)
	f.sentinel, err = startSentinel()
	if err != nil {
		return err
	}
	catch(f.signals, slices.Concat(endSignals, otherSignals)...)
	signal.Notify(f.children, syscall.SIGCHLD)
	f.messages = f.link.messages()
	closeInherited()
	if !isSubmitted(args) {
		LimitThreads(maxFrontThreads, f.waited)
	}
	return nil
}

// run handles events until the supervisor has exited, and returns the exit code.
func (f *front) run() int {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	reap(f.reaped)
	for f.messages != nil {
		// Messages go first: they decide what a signal means.
		signals := f.signals
		if len(f.messages) > 0 {
			signals = nil
		}
		select {
		case m, open := <-f.messages:
			if m.kind == msgDetach {
				return int(m.value)
			}
			f.handle(m, open)
		case m, open := <-f.sentinel.reports:
			f.sentinel.record(m, open)
		case sig := <-signals:
			f.forward(number(sig))
		case <-f.children:
			reap(f.reaped)
		case <-continued:
			// The helpers may have been stopped with the process group, while only the front was
			// continued.
			signalChild(f.supervisor, syscall.SIGCONT)
			f.sentinel.signal(syscall.SIGCONT)
		}
	}
	if f.supervisor != 0 {
		f.status = awaitChild(f.supervisor)
	}
	return f.exitCode()
}

func (f *front) handle(m message, open bool) {
	if !open {
		f.messages = nil
		return
	}
	switch m.kind {
	case msgStarting:
		f.active, f.lostGrace = true, time.Duration(m.value)
		f.link.send(msgProceed, 0)
		close(f.waited)
	case msgStarted:
		f.command = int(m.value)
		catch(f.signals, stopSignals...)
	case msgStopped:
		// The message is stale if the whole group was stopped and has been continued.
		if p, ok := readProcess(f.command); !ok || p.state == stateStopped {
			if os.Getpid() == 1 {
				return // PID 1 cannot stop itself, and msgResumed would continue the command
			}
			began := time.Now()
			Raise(m.signal())
			f.sentinel.discount(time.Since(began))
		}
		f.link.send(msgResumed, 0)
	case msgInterrupted:
		f.interrupted = true
	case msgOver:
		f.active, f.command = false, 0
		f.sentinel.signal(syscall.SIGKILL) // no longer needed; let it exit during the release
	default:
	}
}

// forward passes a signal, and those queued after it, to the supervisor.
func (f *front) forward(first syscall.Signal) {
	if f.command == 0 {
		f.link.send(msgSignal, int64(first))
		return
	}
	signals := []syscall.Signal{first}
	for range len(f.signals) {
		signals = append(signals, number(<-f.signals))
	}
	f.sentinel.classify(signals, func(sig syscall.Signal, group bool) {
		if group {
			f.link.send(msgGroupSignal, int64(sig))
		} else {
			f.link.send(msgSignal, int64(sig))
		}
	})
}

func (f *front) reaped(pid int, status syscall.WaitStatus) {
	switch {
	case status.Stopped() || status.Continued():
	case pid == f.supervisor:
		f.supervisor, f.status = 0, status
	case pid == f.sentinel.pid:
		f.sentinel.pid = 0
	}
}

// exitCode returns the exit code once the supervisor is gone, and first ends the job if the
// supervisor did not.
func (f *front) exitCode() int {
	switch {
	case f.active:
	case f.status.Exited():
		return f.status.ExitStatus()
	case slices.Contains(endSignals, f.status.Signal()): // killed before it had installed its handlers
		f.interrupted = f.status.Signal() == syscall.SIGINT
		return CodeSignal + int(f.status.Signal())
	}
	out := &messageWriter{out: os.Stderr}
	out.unblock()
	defer out.flush()
	out.print("the job's supervisor has died; the claim is released when its lease expires")
	f.sentinel.signal(syscall.SIGKILL)
	awaitChild(f.sentinel.pid)
	f.sentinel.pid = 0

	t := terminator{out: out, spared: f.spared}
	t.terminate(f.lostGrace)
	// Do not wait for ECHILD, which the spared children may prevent. Watch the other children instead:
	// every process of the job descends from one, and only this loop reaps them.
	for reap(nil) && slices.ContainsFunc(descendants(f.spared), process.isChild) {
		select {
		case <-f.children:
		case <-t.sigterm.due:
			t.sigterm.sendDelayed()
		case <-t.due():
			t.kill()
		}
	}
	return CodeFailed
}
