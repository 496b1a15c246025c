package process

import (
	"errors"
	"os"
	"slices"
	"syscall"
)

// Offspring finds the processes of a command for a caller that has other children too, and so cannot be a
// Supervisor. As for a job, the waiter and its jobs are not among them.
type Offspring struct {
	earlier []process
	others  func() []int
}

// TrackOffspring makes this process the parent of its orphaned descendants. Call it before starting the
// command with the returned attributes. others returns the PIDs of the caller's other children.
//
// Older versions of gVisor and QEMU know no subreapers. There, a process is no longer found once its parent has exited.
func TrackOffspring(others func() []int) (*Offspring, *syscall.SysProcAttr, error) {
	err := becomeSubreaper()
	if errors.Is(err, syscall.EINVAL) {
		err = nil
	}
	return &Offspring{earlier: descendants(nil), others: others}, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}, err
}

// Signal signals the command and its descendants, and reports whether any of them was still running.
func (o *Offspring) Signal(_ *os.Process, sig syscall.Signal) (running bool) {
	all := descendants(o.earlier)
	others := o.others() // after the scan, to include a child that started during it
	for _, p := range all {
		if !p.exited && !slices.Contains(others, p.pid) && p.signal(sig) == nil {
			running = true
		}
	}
	return running
}

// Reap collects the orphans that have exited. The caller waits for the command and its other children.
func (o *Offspring) Reap(command *os.Process) {
	children := childPIDs()
	others := o.others()
	for _, pid := range children {
		if pid != command.Pid && !slices.Contains(others, pid) {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // fails only if the child is gone
		}
	}
}
