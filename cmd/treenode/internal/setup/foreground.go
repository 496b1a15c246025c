package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
)

// stopTimeout is how long a process may take to stop before it is killed.
const stopTimeout = 30 * time.Second

// CheckNotRunning returns an error if another process runs the installation's directory.
func (in *Installation) CheckNotRunning(ctx context.Context) error {
	if in.running(ctx) {
		return fmt.Errorf("another \"treenode join\" is running in %s. To pass this invitation to it, omit --foreground", in.dir)
	}
	return nil
}

// RunForeground runs the node and the agent of an installed directory as child processes,
// with their logs in log, and calls started once. It stops both when ctx ends or one of
// them exits.
func (in *Installation) RunForeground(ctx context.Context, log io.Writer, started func(context.Context)) error {
	lock, err := in.lockDir()
	if err != nil {
		return fmt.Errorf("%s can't be locked: %w", in.dir, err)
	}
	defer lock.Close() //nolint:errcheck // only locked
	env, err := readAgentEnvironment(in.agentOptions())
	if err != nil {
		return err
	}
	for _, warning := range env.warnings {
		fmt.Fprintln(log, "warning:", warning)
	}
	// As systemd does for the agent's unit.
	if err := os.MkdirAll(in.AgentState, 0o700); err != nil {
		return err
	}
	env.variables = append(env.variables, "STATE_DIRECTORY="+in.AgentState)
	group, ctx := errgroup.WithContext(ctx)
	if in.Invitation.Node != nil {
		group.Go(func() error {
			return runChild(ctx, log, nil, "serve", "--config", in.nodeOptions(), "--data-dir", in.Data, "--default-audit-dir", in.Audit)
		})
	}
	group.Go(func() error {
		return runChild(ctx, log, env.variables, append([]string{"agent", "--run-dir", in.Run}, env.options...)...)
	})
	started(ctx)
	return group.Wait()
}

// runChild runs this program until ctx ends. An earlier exit is an error.
func runChild(ctx context.Context, log io.Writer, environment []string, args ...string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	// The parent-death signal is sent when the thread that started the child exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, self, args...) //nolint:gosec // this program
	cmd.Env = append(os.Environ(), environment...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = childAttributes()
	cmd.WaitDelay = stopTimeout
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err = cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil
	case err == nil:
		err = errors.New("exit status 0")
	}
	return fmt.Errorf("\"treenode %s\" ended: %w", args[0], err)
}

// lockDir takes the lock that marks the directory as running, without waiting.
func (in *Installation) lockDir() (*os.File, error) {
	f, err := os.Open(in.dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
