package stage

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/local"
)

// TraceUnsupported returns why system call errors cannot be injected here, or "" if they can.
func TraceUnsupported() string {
	if _, err := exec.LookPath("strace"); err != nil {
		return "slow and failing flushes need the program strace (Debian's package strace)"
	}
	if os.Geteuid() != 0 {
		return "tracing the nodes needs root"
	}
	return ""
}

// attachTimeout limits the wait for strace to attach to all threads of a node.
const attachTimeout = 5 * time.Second

// traceSyncs injects a fault, in strace's notation, into every fsync and fdatasync of a process.
// strace also stops the process at every other system call, so a node on a busy machine can miss its heartbeats.
func traceSyncs(pid int, fault string) (*exec.Cmd, error) {
	cmd := exec.Command("strace", "-f", "-qq", "-o", "/dev/null", //nolint:gosec // this package's own
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:"+fault, "-p", fmt.Sprint(pid))
	var stderr strings.Builder
	cmd.Stderr = &stderr
	if err := local.StartBound(cmd, syscall.SIGTERM); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(attachTimeout); ; time.Sleep(attachTimeout / 1000) {
		traced, err := allTraced(pid, cmd.Process.Pid)
		if err == nil && traced {
			return cmd, nil
		}
		if time.Now().After(deadline) {
			err = errors.Join(err, stopTracing(cmd))
			return nil, fmt.Errorf("strace did not attach to process %d: %w: %s", pid, err, stderr.String())
		}
	}
}

// allTraced reports whether tracer is attached to every thread of a process.
func allTraced(pid, tracer int) (bool, error) {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return false, err
	}
	for _, t := range threads {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/status", pid, t.Name()))
		if errors.Is(err, os.ErrNotExist) {
			continue // the thread has exited
		}
		if err != nil || !strings.Contains(string(b), fmt.Sprintf("\nTracerPid:\t%d\n", tracer)) {
			return false, err
		}
	}
	return true, nil
}

// stopTracing detaches strace and leaves the traced process running.
func stopTracing(cmd *exec.Cmd) error {
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	_ = cmd.Wait() // it exits on the signal, or with the traced process
	return nil
}
