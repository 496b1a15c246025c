package process

import (
	"slices"
	"syscall"
	"time"
)

// helperInterval is the pause between two checks of the helpers. A helper gets SIGTERM at the second check that finds it
// unneeded, so that a filter has time to write its last lines.
const helperInterval = 400 * time.Millisecond

// termSender sends SIGTERM to a job's processes, and to its helpers only once they are no longer needed. Its user calls
// sendDelayed whenever due fires.
type termSender struct {
	due <-chan time.Time // nil if no signal is delayed

	dependents dependents
	// needed and unneeded are the helpers that have not got SIGTERM, as of the last check.
	needed, unneeded []process
}

// send signals the targets, except for the helpers, and returns those that it has signaled. all has the job's processes.
// In both lists, parents must come first.
func (s *termSender) send(targets, all []process) (signaled []process) {
	*s = termSender{dependents: findHelpers(all)}
	for _, p := range targets {
		if len(s.dependents[p.pid]) > 0 {
			s.needed = append(s.needed, p)
		} else {
			signaled = append(signaled, p)
		}
	}
	signalAll(signaled, syscall.SIGTERM)
	signalAll(targets, syscall.SIGCONT) // a stopped process would not handle SIGTERM, and a stopped helper would not work
	s.schedule()
	return signaled
}

// sendDelayed signals the helpers that were unneeded at the last check, and checks the others.
func (s *termSender) sendDelayed() {
	signalAll(s.unneeded, syscall.SIGTERM)
	helpers := s.needed
	s.needed, s.unneeded = nil, nil
	for _, p := range helpers {
		if slices.ContainsFunc(s.dependents[p.pid], process.isAlive) {
			s.needed = append(s.needed, p)
		} else {
			s.unneeded = append(s.unneeded, p)
		}
	}
	s.schedule()
}

func (s *termSender) schedule() {
	s.due = nil
	if len(s.needed)+len(s.unneeded) > 0 {
		s.due = time.After(helperInterval)
	}
}

func signalAll(targets []process, sig syscall.Signal) {
	for _, p := range targets {
		_ = p.signal(sig) // terminator.kill reports the processes that refuse signals
	}
}
