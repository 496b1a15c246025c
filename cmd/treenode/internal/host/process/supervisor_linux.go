package process

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
	"time"
)

const (
	// leftoverDelay is how long other processes may run on after the command has ended. A reader
	// such as "exec > >(tee log)" needs a moment to finish.
	leftoverDelay = time.Second
	// wakeInterval is how often a suspended front is continued until it responds. One signal is
	// not enough, because it can arrive just before the front stops.
	wakeInterval = 20 * time.Millisecond
)

var errFrontDied = errors.New("\"treenode run\" was killed before the command started")

// Supervisor runs one job. Its methods must not be called concurrently.
type Supervisor struct {
	out      *messageWriter
	front    int
	messages <-chan message // nil once the front has died
	signals  chan os.Signal
	// waiting is canceled if the job must not start. A goroutine watches the front's messages for that
	// until the command may start, and then closes watched.
	waiting context.Context
	watched chan struct{}

	command int // 0 once it has been reaped
	// leader is the front's process group if the front leads it, as under a shell with job control.
	leader int
	result Result
	term   terminator
	delay  <-chan time.Time // fires when leftoverDelay is over
	// terminations receives a SIGTERM to this process. forwardedTerm is set if a SIGTERM to the front has been passed on.
	terminations  chan os.Signal
	forwardedTerm bool
	// detached is set once detach has told the front to exit.
	detached bool

	stoppedBy syscall.Signal // 0 while the command runs
	// replacedStop is the stop signal for which SIGSTOP was substituted; see replaceStop. It is
	// cleared when the command has stopped.
	replacedStop syscall.Signal
	// awaitingResume is set between sending msgStopped and receiving msgResumed. stale is set if the
	// command's state has changed in that time.
	awaitingResume, stale bool
}

// Supervise takes over the signals of this process, which must be a supervisor. The returned
// context is canceled if a signal (the cause is then a *SignalError) or the death of the front
// ends the job before its command starts.
func Supervise(ctx context.Context) (*Supervisor, context.Context) {
	s := &Supervisor{
		out: &messageWriter{out: os.Stderr}, front: os.Getppid(), messages: frontLink.messages(),
		signals: make(chan os.Signal, signalBuffer), watched: make(chan struct{}), terminations: make(chan os.Signal, 1),
	}
	s.term.out = s.out
	keepIgnoredSignals()
	// Catching a signal costs up to three threads, so do that only once the wait is over. The front
	// forwards the signals that end it.
	for _, sig := range survivedSignals() {
		signal.Ignore(sig)
	}
	waiting, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	s.waiting = waiting
	go func() {
		defer close(s.watched)
		if err := s.watchWait(); err != nil {
			cancel(err)
		}
	}()
	if !isSubmitted(os.Args) {
		LimitThreads(maxSupervisorThreads, s.watched)
	}
	return s, waiting
}

// survivedSignals returns the signals that must not kill the supervisor. SIGPIPE means only that the
// messages have lost their reader.
func survivedSignals() []syscall.Signal { return append(slices.Clone(endSignals), syscall.SIGPIPE) }

// watchWait returns nil when the command may start, or the reason why it must not.
func (s *Supervisor) watchWait() error {
	for m := range s.messages {
		if m.kind == msgProceed {
			return nil
		} else if slices.Contains(endSignals, m.signal()) {
			return &SignalError{m.signal()}
		}
	}
	return errFrontDied
}

// Stderr returns the writer for messages. Once the command has started, writes do not block.
func (s *Supervisor) Stderr() io.Writer { return s.out }

// Run starts the command, and returns when it and all its descendants have exited. The error is a
// *StartError, or the cause of the context from Supervise. Run reaps every child of this process.
func (s *Supervisor) Run(c Command, control Control) (Result, error) {
	// The command gets its parent-death signal when the thread that started it exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	frontLink.sendLocks(control.Locks)
	frontLink.send(msgStarting, int64(control.OrphanGrace))
	defer frontLink.send(msgOver, 0)
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	unitSignals := catchUnitSignals(control)
	if err := s.start(c); err != nil {
		return Result{}, err
	}
	control.Started()
	began := time.Now()

	for s.hasProcesses() {
		select {
		case <-children:
		case m, open := <-s.messages:
			s.handle(m, open)
		case sig := <-unitSignals:
			s.relay(number(sig))
		case <-s.wakeDue():
			s.wakeFront()
		case stop := <-control.Stops:
			s.stop(stop.Result, stop.Reason, stop.Grace)
		case due := <-s.delay:
			if s.result.Cause == Exited && s.hasProcesses() {
				s.result.LeftAfter = due.Sub(began) - leftoverDelay
			}
			s.term.terminate(c.Grace)
		case <-s.term.sigterm.due:
			s.term.sigterm.sendDelayed()
		case <-s.term.due():
			if refused := s.term.kill(); refused && s.result.Cause != 0 {
				s.detach(control)
			}
		}
	}
	return s.result, nil
}

// hasProcesses reaps the children that have exited, and reports whether the job has a process left. Every such process
// descends from a child of this process, and that child is not reaped before the next call.
func (s *Supervisor) hasProcesses() bool {
	if !reap(s.reaped) {
		return false
	}
	return s.command != 0 || !slices.ContainsFunc(childPIDs(), isIndependent) || len(descendants(nil)) > 0
}

func (s *Supervisor) start(c Command) (err error) {
	if err := becomeSubreaper(); err != nil {
		return &StartError{CodeFailed, c.Args[0], err}
	}
	if syscall.Getpgrp() == s.front {
		s.leader = s.front
	}
	// Unlike ignored signals, caught ones have their default action in the command.
	catch(s.signals, append(survivedSignals(), stopSignals...)...)
	catch(s.terminations, syscall.SIGTERM)
	<-s.watched
	if err := context.Cause(s.waiting); err != nil {
		return err
	}
	replaceTimerSlack(raisedSlack, defaultSlack)
	s.command, err = startCommand(c.Args, c.Env)
	if err != nil {
		return err
	}
	// Start the new session only now, because the command had to inherit the old one. This cannot
	// fail: the process is not a group leader.
	_, _ = syscall.Setsid()
	frontLink.send(msgStarted, int64(s.command))
	s.out.unblock()
	closeInherited()
	return nil
}

// reaped records a change in the state of a child.
func (s *Supervisor) reaped(pid int, status syscall.WaitStatus) {
	if pid != s.command {
		return
	}
	s.stoppedBy, s.stale = 0, true
	switch {
	case status.Stopped():
		s.stoppedBy, s.replacedStop = cmp.Or(s.replacedStop, status.StopSignal()), 0
		s.suspendFront()
		return
	case status.Continued():
		return
	}
	s.command, s.delay = 0, time.After(leftoverDelay)
	if s.result.Cause != 0 {
		return
	}
	s.result = Result{Cause: Exited, Code: status.ExitStatus(), Terminated: s.wasTerminated()}
	if status.Signaled() {
		s.result.Code = CodeSignal + int(status.Signal())
		if status.Signal() == syscall.SIGINT {
			frontLink.send(msgInterrupted, 0)
		}
	}
}

// wasTerminated reports whether this process or the front has received SIGTERM. It may be called only once.
func (s *Supervisor) wasTerminated() bool {
	signal.Stop(s.terminations) // this waits for a signal that the runtime has not passed on yet
	return s.forwardedTerm || len(s.terminations) > 0
}

func (s *Supervisor) handle(m message, open bool) {
	switch {
	case !open:
		// The front has died. Whoever killed it meant to kill the command.
		s.messages, s.awaitingResume = nil, false
		if s.command != 0 {
			signalChild(s.command, syscall.SIGKILL)
			s.delay = time.After(leftoverDelay) // the command may hang, or be another user's
		}
	case m.kind == msgSignal:
		s.forwardedTerm = s.forwardedTerm || m.signal() == syscall.SIGTERM
		signalChild(s.command, s.replaceStop(m.signal()))
	case m.kind == msgGroupSignal && s.leader != 0:
		s.signalOwnGroup(s.replaceStop(m.signal()))
	case m.kind == msgResumed:
		reap(s.reaped) // the command may have been continued too, and even have stopped again
		s.awaitingResume = false
		if s.stoppedBy != 0 && s.stale {
			s.suspendFront()
		} else if s.stoppedBy != 0 && !s.signalOwnGroup(syscall.SIGCONT) {
			signalChild(s.command, syscall.SIGCONT)
		}
	}
}

// signalOwnGroup signals the command's process group if the command has created one, as timeout(1)
// does, and reports whether it did. Without "treenode run", the command would already lead the
// caller's group, so the signal would have reached those processes.
func (s *Supervisor) signalOwnGroup(sig syscall.Signal) bool {
	return s.leader != 0 && s.commandLeadsGroup() && syscall.Kill(-s.command, sig) == nil
}

func (s *Supervisor) commandLeadsGroup() bool {
	group, err := syscall.Getpgid(s.command)
	return s.command != 0 && err == nil && group == s.command
}

// replaceStop substitutes SIGSTOP for a terminal stop signal that the kernel would discard, and
// returns any other signal unchanged. The kernel discards them in an orphaned process group. A group
// that the command created is orphaned, because this process is in another session.
func (s *Supervisor) replaceStop(sig syscall.Signal) syscall.Signal {
	if !slices.Contains(stopSignals, sig) || !s.commandLeadsGroup() {
		return sig
	}
	if p, ok := readProcess(s.command); !ok || p.handles(sig) {
		return sig
	}
	s.replacedStop = sig
	return syscall.SIGSTOP
}

// stop terminates the job. If it is already ending, only the grace period can change.
func (s *Supervisor) stop(result Result, reason string, grace time.Duration) {
	if !s.hasProcesses() {
		return // it has just ended by itself
	}
	if s.result.Cause == 0 {
		s.result = result
	}
	s.out.print("stopping the command: " + reason)
	s.term.terminate(grace)
}

// detach lets the front exit while this process keeps the claim for processes that it cannot kill.
// The front's caller may stop reading at that exit, so detach does nothing until the messages that explain it
// have been written. Each round of SIGKILL calls it again.
func (s *Supervisor) detach(control Control) {
	if s.messages == nil || s.out.hasPending() {
		return
	}
	if !s.detached && control.Detaching != nil {
		control.Detaching()
	}
	s.detached = true
	s.wakeFront()
	s.Detach(s.result.Code)
}

// Detach lets the front exit with a code while this process goes on. It may be called at any time after Close.
func (*Supervisor) Detach(code int) { frontLink.send(msgDetach, int64(code)) }

// suspendFront has the front stop like the command, so that the shell sees it.
func (s *Supervisor) suspendFront() {
	if !s.awaitingResume && s.messages != nil {
		s.awaitingResume, s.stale = true, false
		frontLink.send(msgStopped, int64(s.stoppedBy))
	}
}

// frontSuspended reports whether the front may be stopped. PID 1 never is.
func (s *Supervisor) frontSuspended() bool { return s.awaitingResume && s.front != 1 }

// wakeDue returns a channel that fires if the front may be stopped although the command is not.
func (s *Supervisor) wakeDue() <-chan time.Time {
	if s.frontSuspended() && s.stoppedBy == 0 {
		return time.After(wakeInterval)
	}
	return nil
}

func (s *Supervisor) wakeFront() {
	if os.Getppid() == s.front { // otherwise the PID may be another process's
		_ = syscall.Kill(s.front, syscall.SIGCONT)
	}
}

// Close prepares for the exit of this process: it makes sure that the front runs, and writes the
// remaining messages. It can block on the reader of those, so release the claim first.
func (s *Supervisor) Close() {
	var signalErr *SignalError
	if errors.As(context.Cause(s.waiting), &signalErr) && signalErr.Signal == syscall.SIGINT {
		frontLink.send(msgInterrupted, 0)
	}
	for s.frontSuspended() {
		select {
		case m, open := <-s.messages:
			s.handle(m, open)
		case <-time.After(wakeInterval):
			s.wakeFront()
		}
	}
	s.out.flush()
}
