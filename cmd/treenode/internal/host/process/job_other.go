//go:build !linux

package process

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
)

// IsSupervisor reports whether this process is the supervisor of a job.
func IsSupervisor() bool { return false }

// Front reports that jobs need Linux, and returns the exit code.
func Front([]string) int {
	_, _ = os.Stderr.WriteString("treenode: run needs Linux\n")
	return CodeFailed
}

// Exec fails.
func Exec(_, _ []string) error { return errors.ErrUnsupported }

// LookPath finds nothing.
func LookPath(string, []string) (path string, found bool) { return "", false }

// Raise does nothing.
func Raise(syscall.Signal) {}

// LimitThreads does nothing.
func LimitThreads(int, <-chan struct{}) {}

// WithTimerSlack calls start.
func WithTimerSlack(start func() error) error { return start() }

// Supervisor exists only on Linux.
type Supervisor struct{}

// Supervise must be called only if IsSupervisor reports true.
func Supervise(ctx context.Context) (*Supervisor, context.Context) { return &Supervisor{}, ctx }

// Stderr returns the writer for messages.
func (*Supervisor) Stderr() io.Writer { return os.Stderr }

// Run fails.
func (*Supervisor) Run(Command, Control) (Result, error) { return Result{}, errors.ErrUnsupported }

// Close does nothing.
func (*Supervisor) Close() {}

// Detach does nothing.
func (*Supervisor) Detach(int) {}

// AwaitWatchdogs does nothing, because no job runs on this system.
func AwaitWatchdogs(func()) {}
