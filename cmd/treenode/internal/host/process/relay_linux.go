package process

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"syscall"
)

// This file passes the signals for a systemd unit on to a job that has been moved out of the unit. systemd signals every
// process of the unit, so the front assumes that the signal was sent to its process group, and does not forward it. The
// supervisor has a session of its own, so no signal to a process group reaches it. A job gets a signal twice if the
// sender signals both the job and the supervisor. "pkill -u" does that, and so does an outer job that is being stopped.

// catchUnitSignals returns a channel for the signals that relay passes on, or nil if the job is not moved.
func catchUnitSignals(control Control) <-chan os.Signal {
	if !control.Moved {
		return nil
	}
	signals := make(chan os.Signal, signalBuffer)
	catch(signals, slices.Concat(endSignals, []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2})...)
	return signals
}

// relay signals the processes that would have received a signal to this process's cgroup, had they not been moved.
// Helpers get SIGTERM later, as when the job is stopped.
func (s *Supervisor) relay(sig syscall.Signal) {
	all := descendants(nil)
	targets := movedProcesses(all, os.Getpid(), cgroupOf)
	if sig == syscall.SIGTERM {
		s.term.sigterm.send(targets, all)
	} else {
		signalAll(targets, sig)
	}
}

// movedProcesses returns those descendants of a supervisor that are outside its cgroup. It leaves out the processes to
// which the supervisor of a nested job passes the signal. Parents must come first.
func movedProcesses(all []process, supervisor int, cgroupOf func(pid int) string) (moved []process) {
	own := cgroupOf(supervisor)
	nested := map[int]string{} // maps a nested supervisor and its descendants to that supervisor's cgroup
	for _, p := range all {
		cgroup := cgroupOf(p.pid)
		inner, isNested := nested[p.parent]
		if cgroup != own && (!isNested || cgroup == inner) {
			moved = append(moved, p)
		}
		if p.name == SupervisorName {
			nested[p.pid] = cgroup
		} else if isNested {
			nested[p.pid] = inner
		}
	}
	return moved
}

// cgroupOf returns the path of a process's cgroup, or "" if the process is gone.
func cgroupOf(pid int) string {
	list, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup") // list is empty after an error
	for line := range bytes.Lines(list) {
		if cgroup, isUnified := bytes.CutPrefix(line, []byte("0::")); isUnified {
			return string(bytes.TrimSpace(cgroup))
		}
	}
	return ""
}
