package local

import (
	"os/exec"
	"runtime"
	"sync"
	"syscall"
)

// starterThread runs functions on one thread that lives as long as the process. Pdeathsig fires when
// the parent thread exits, not the parent process, so all children are started there.
var starterThread = sync.OnceValue(func() chan<- func() {
	all := make(chan func())
	go func() {
		runtime.LockOSThread()
		for start := range all {
			start()
		}
	}()
	return all
})

// StartBound starts a command that, on Linux, receives deathSignal when this process exits for any
// reason. The command gets its own process group, so the caller must forward Ctrl-C unless the
// command's attributes put it in the foreground.
func StartBound(cmd *exec.Cmd, deathSignal syscall.Signal) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	setDeathSignal(cmd.SysProcAttr, deathSignal)
	done := make(chan error)
	starterThread() <- func() { done <- cmd.Start() }
	return <-done
}
