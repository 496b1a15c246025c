package cloud

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/scripts/stage"
)

// How much of a command's or service's output an error includes.
const (
	commandTailBytes = 2000
	serviceLines     = 8
)

// processes are services that run until they are stopped, each with a log.
type processes struct {
	logs    string
	running map[string]*service
}

type service struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// start starts a service with extra environment variables.
func (p *processes) start(name string, env []string, command ...string) error {
	log, err := os.OpenFile(filepath.Join(p.logs, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()                                                            //nolint:errcheck // the service has it open
	s := &service{exec.Command(command[0], command[1:]...), make(chan struct{})} //nolint:gosec // Debian's programs
	s.cmd.Env = environment(env...)
	s.cmd.Stdout = log
	s.cmd.Stderr = log
	if err := local.StartBound(s.cmd, syscall.SIGTERM); err != nil {
		return fmt.Errorf("%s does not start: %w", name, err)
	}
	go func() { defer close(s.exited); _ = s.cmd.Wait() }() // the log has the details
	p.running[name] = s
	return nil
}

// stop kills a service's process group.
func (p *processes) stop(name string) error {
	s := p.running[name]
	delete(p.running, name)
	group := -s.cmd.Process.Pid
	_ = syscall.Kill(group, syscall.SIGKILL) // it may have ended by itself
	<-s.exited
	return stage.Until(context.Background(), stage.WaitTimeout, func() error {
		if err := syscall.Kill(group, 0); !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("a process of %s is still running: %w", name, err)
		}
		return nil
	})
}

func (p *processes) stopAll() error {
	var failed error
	for name := range p.running {
		failed = errors.Join(failed, p.stop(name))
	}
	return failed
}

// checkRunning returns an error if a service has exited.
func (p *processes) checkRunning() error {
	for name, s := range p.running {
		select {
		case <-s.exited:
			return fmt.Errorf("%s has exited: %s", name, s.cmd.ProcessState)
		default:
		}
	}
	return nil
}

// recentErrors returns the last error lines of each log.
func (p *processes) recentErrors() string {
	files, err := filepath.Glob(filepath.Join(p.logs, "*.log"))
	if err != nil {
		return err.Error()
	}
	var all strings.Builder
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err.Error()
		}
		lines := slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
			return !strings.Contains(line, "ERROR") && !strings.Contains(line, "CRITICAL") && !strings.Contains(line, "Error")
		})
		if len(lines) > 0 {
			fmt.Fprintf(&all, "--- %s\n%s\n", filepath.Base(file), strings.Join(lines[max(0, len(lines)-serviceLines):], "\n"))
		}
	}
	return all.String()
}

// run runs a command with extra environment variables.
func run(ctx context.Context, env []string, command ...string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // Debian's programs, and our own
	cmd.Env, cmd.WaitDelay = environment(env...), time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		out = bytes.TrimSpace(out)
		return fmt.Errorf("%s: %w\n%s", filepath.Base(command[0]), err, out[max(0, len(out)-commandTailBytes):])
	}
	return nil
}

// environment returns this process's environment without the user's OS_* variables, plus more.
func environment(more ...string) []string {
	own := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "OS_") })
	return append(own, more...)
}
