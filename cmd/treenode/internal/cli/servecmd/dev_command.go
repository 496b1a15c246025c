package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/transport/ui"
)

const (
	// commandGrace is how long the command's processes get to exit after each signal.
	commandGrace = 5 * time.Second
	// devPollInterval is the pause between two checks of a condition.
	devPollInterval = 50 * time.Millisecond
)

// Exit codes, as a shell has them.
const (
	exitCannotRun  = 126
	exitNotFound   = 127
	exitSignalBase = 128
)

// devCommand is the command of "treenode dev -- COMMAND". It stays in this process's group, so that it
// can read from the terminal.
type devCommand struct {
	*exec.Cmd
	offspring *process.Offspring
}

// newDevCommand looks up the program, in a PATH that includes this binary.
func newDevCommand(cmd *cobra.Command, args []string) (*devCommand, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if setUp, _ := shellInvocation(binary, exec.LookPath); len(setUp) > 0 {
		dirs := append([]string{filepath.Dir(binary)}, filepath.SplitList(os.Getenv("PATH"))...)
		if err := os.Setenv("PATH", strings.Join(dirs, ":")); err != nil {
			return nil, err
		}
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return nil, startError(err)
	}
	c := &devCommand{Cmd: exec.Command(args[0], args[1:]...)} //nolint:gosec // the user's command
	c.Stdin = cmd.InOrStdin()
	c.Stdout = cmd.OutOrStdout()
	c.Stderr = cmd.ErrOrStderr()
	return c, nil
}

func startError(err error) error {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return &cmdutil.CodeError{Code: exitNotFound, Err: err}
	}
	return &cmdutil.CodeError{Code: exitCannotRun, Err: err}
}

// isClusterSetting reports whether an entry of the environment may belong to a real cluster. Every flag
// has a variable, so a list of names would not stay complete. TREENODE_RUN_DIR is kept, because
// its default is the directory of the real agent.
func isClusterSetting(entry string) bool {
	if strings.HasPrefix(entry, cmdutil.EnvPrefix+"RUN_DIR=") {
		return false
	}
	return strings.HasPrefix(entry, cmdutil.EnvPrefix) || strings.HasPrefix(entry, "OS_")
}

// run runs the command against the cluster, and returns once all its processes have ended. If the command
// fails, the error has its exit code.
func (c *devCommand) run(ctx context.Context, cluster *local.Cluster) (err error) {
	endpoints := cmdutil.EndpointsVariable + "=" + strings.Join(cluster.Endpoints(), ",")
	c.Env = append(slices.DeleteFunc(os.Environ(), isClusterSetting), endpoints)
	render.Linef(c.Stderr, "dev: %s", endpoints)
	// The first node is usually the first leader, and so the first that --faults kills.
	render.Linef(c.Stderr, "dev: web page at http://%s%s", cluster.Nodes[len(cluster.Nodes)-1].API, ui.Path)
	c.offspring, c.SysProcAttr, err = process.TrackOffspring(func() (pids []int) {
		for _, n := range cluster.Nodes {
			pids = append(pids, n.PID())
		}
		return pids
	})
	if err != nil {
		return err
	}

	stops := make(chan os.Signal, 1)
	signal.Notify(stops, stopSignals()...)
	defer signal.Stop(stops)
	if ctx.Err() != nil { // the signal came before Notify
		return context.Cause(ctx)
	}
	// The command is killed if the thread that started it exits.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := c.Start(); err != nil {
		return startError(err)
	}
	exited := make(chan struct{})
	var waitErr error
	go func() {
		waitErr = c.Wait()
		close(exited)
	}()
	c.await(exited, stops)
	c.endProcesses()
	<-exited
	return commandError(waitErr)
}

// await waits until the command has exited, or its grace period after a signal is over.
func (c *devCommand) await(exited <-chan struct{}, stops <-chan os.Signal) {
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	defer signal.Stop(children)
	var graceOver <-chan time.Time
	for {
		c.offspring.Reap(c.Process)
		select {
		case <-children:
		case received := <-stops:
			// All processes get the signal, as from a terminal, because "go run" and shells do not pass it on.
			if sig, ok := received.(syscall.Signal); ok && !sentByTerminal(sig) {
				c.offspring.Signal(c.Process, sig)
			}
			stops = nil
			graceOver = time.After(commandGrace)
		case <-graceOver:
			render.Linef(c.Stderr, "dev: ending the command, which is still running %v after the signal", commandGrace)
			return
		case <-exited:
			return
		}
	}
}

// endProcesses ends what is left of the command, with SIGTERM and then with SIGKILL.
func (c *devCommand) endProcesses() {
	c.offspring.Signal(c.Process, syscall.SIGTERM)
	// A stopped process handles SIGTERM only after SIGCONT.
	for _, sig := range []syscall.Signal{syscall.SIGCONT, syscall.SIGKILL} {
		deadline := time.Now().Add(commandGrace)
		for c.offspring.Signal(c.Process, sig) && time.Now().Before(deadline) {
			time.Sleep(devPollInterval)
		}
	}
	c.offspring.Reap(c.Process)
}

// sentByTerminal reports whether a signal presumably came from a key, and so has reached the command too.
func sentByTerminal(sig syscall.Signal) bool {
	if sig != syscall.SIGINT && sig != syscall.SIGQUIT {
		return false
	}
	tty, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(tty) //nolint:errcheck // nothing was written
	foreground, err := unix.IoctlGetInt(tty, unix.TIOCGPGRP)
	return err == nil && foreground == syscall.Getpgrp()
}

// commandError gives the error of a failed command the exit code that a shell would report.
func commandError(err error) error {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return err
	}
	code := exit.ExitCode()
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		code = exitSignalBase + int(status.Signal())
	}
	return &cmdutil.CodeError{Code: code, Err: fmt.Errorf("the command ended with %w", err)}
}
