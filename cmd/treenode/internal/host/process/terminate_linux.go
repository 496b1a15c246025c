package process

import (
	"errors"
	"slices"
	"strconv"
	"syscall"
	"time"
)

const (
	// The pause between rounds of SIGKILL doubles from the first of these to the second.
	minKillInterval = 5 * time.Millisecond
	maxKillInterval = time.Second
	// maxNamedProcesses is how many processes a message names.
	maxNamedProcesses = 10
)

// terminator ends all descendants of this process: SIGTERM once, then SIGKILL repeatedly. Its
// user reaps them, calls kill whenever due fires, and calls sigterm.sendDelayed whenever sigterm.due fires.
type terminator struct {
	out     *messageWriter
	spared  []process
	sigterm termSender

	timer    *time.Timer // nil until terminate is called
	deadline time.Time
	interval time.Duration // 0 until the first SIGKILL
	reported bool          // processes that survive SIGKILL have been named
}

// terminate sends SIGTERM and starts the grace period. A later call can only shorten the period.
func (t *terminator) terminate(grace time.Duration) {
	deadline := time.Now().Add(grace)
	if t.timer != nil {
		if deadline.Before(t.deadline) {
			t.deadline = deadline
			t.timer.Reset(grace)
		}
		return
	}
	t.timer, t.deadline = time.NewTimer(grace), deadline
	all := descendants(t.spared)
	signaled := t.sigterm.send(all, all)
	if names := describe(signaled); names != "" {
		t.out.print("sent SIGTERM to the job's remaining processes: " + names)
	}
}

// due returns a channel that fires when kill must be called.
func (t *terminator) due() <-chan time.Time {
	if t.timer == nil {
		return nil
	}
	return t.timer.C
}

// kill sends SIGKILL to all descendants. It reports whether only processes that this one may not
// signal are left.
func (t *terminator) kill() (onlyRefused bool) {
	all := descendants(t.spared)
	// Also kill the direct children by PID. A scan of /proc is too slow to catch a process that keeps
	// forking and exiting.
	if len(t.spared) == 0 && !slices.ContainsFunc(childPIDs(), isIndependent) {
		for _, pid := range childPIDs() {
			signalChild(pid, syscall.SIGKILL)
		}
	}
	var killed, refused []process
	for _, p := range all {
		err := p.signal(syscall.SIGKILL)
		if p.exited {
			continue
		} else if errors.Is(err, syscall.EPERM) {
			refused = append(refused, p)
		} else {
			killed = append(killed, p)
		}
	}
	if t.interval == 0 && len(killed) > 0 {
		t.out.print("sent SIGKILL after the grace period: " + describe(killed))
	}
	t.interval = min(max(2*t.interval, minKillInterval), maxKillInterval)
	t.timer.Reset(t.interval)

	onlyRefused = len(refused) > 0 && len(killed) == 0
	switch {
	case t.reported:
	case onlyRefused:
		t.reported = true
		t.out.print("no permission to kill " + describe(refused) + ": the job keeps its devices until all its processes have exited")
	case t.interval == maxKillInterval && len(killed) > 0:
		t.reported = true
		t.out.print("still waiting for " + describe(append(killed, refused...)) + " to exit; the job keeps its devices until then")
	}
	return onlyRefused
}

func isIndependent(pid int) bool {
	p, _ := readProcess(pid) // a process that is gone does not count as independent
	return p.isIndependent()
}

// describe names the processes that have not exited, as in "processes 7 (python), 9 (sleep)".
func describe(all []process) string {
	names, count := "", 0
	for _, p := range all {
		if p.exited {
			continue
		}
		if count++; count <= maxNamedProcesses {
			names += ", " + strconv.Itoa(p.pid) + " (" + p.name + ")"
		}
	}
	switch {
	case count == 0:
		return ""
	case count == 1:
		return "process" + names[1:]
	case count > maxNamedProcesses:
		names += " and " + strconv.Itoa(count-maxNamedProcesses) + " more"
	}
	return "processes" + names[1:]
}
