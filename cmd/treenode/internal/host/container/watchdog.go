package container

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// This file stops a job's container if the job's supervisor dies.

// killMargin is how long after its grace period a script is taken to have ended, and its last call of docker to have arrived.
const killMargin = time.Second

// watchOrder is what the watchdog reads from its standard input. It is not in the arguments, so that "pkill -f docker"
// spares the watchdog.
type watchOrder struct {
	Docker  []string
	Labels  []string
	Project string
	Grace   time.Duration
}

// watch starts the watchdog. It returns the function that ends the watchdog.
func (g *group) watch(control process.Control) (dismiss func(), _ error) {
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{process.WatchdogName}, Env: g.docker.env, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	for _, lock := range control.Locks {
		fd, err := unix.FcntlInt(uintptr(lock), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return nil, os.NewSyscallError("fcntl", err)
		}
		file := os.NewFile(uintptr(fd), "lock")
		defer file.Close() //nolint:errcheck // nothing was written
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	replies, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	dismiss = func() {
		// Both calls fail only if the watchdog has died before, and the supervisor has reaped it.
		_, _ = io.WriteString(orders, "{}")
		_ = cmd.Wait()
	}
	err = json.NewEncoder(orders).Encode(watchOrder{Docker: g.docker.args, Labels: g.labels, Project: g.project, Grace: control.OrphanGrace})
	if err == nil {
		_, err = replies.Read(make([]byte, 1))
	}
	if err != nil {
		dismiss()
		return nil, fmt.Errorf("the container's watchdog has not started: %w", err)
	}
	return dismiss, nil
}

// The watchdog never reaches main. It branches off here, so that every program that can start a watchdog can also run as one.
func init() {
	if len(os.Args) == 1 && os.Args[0] == process.WatchdogName {
		runWatchdog()
		syscall.Exit(0)
	}
}

// runWatchdog reads an order, and confirms it. It stops the containers if its input ends without a second message.
func runWatchdog() {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE)
	in := json.NewDecoder(os.Stdin)
	var order watchOrder
	if in.Decode(&order) != nil || len(order.Docker) == 0 {
		return
	}
	fmt.Fprintln(os.Stdout)
	if in.Decode(new(struct{})) != nil {
		order.stop()
	}
}

// stop ends the containers of a job whose supervisor has died.
func (order watchOrder) stop() {
	var kill deadline
	kill.shorten(order.Grace)
	containers := group{docker: docker{args: order.Docker}, labels: order.Labels, project: order.Project, report: func(string) {}}
	if containers.stop(&kill) && order.Project != "" { // a script can start further containers until its own SIGKILL
		time.Sleep(time.Until(kill.at) + killMargin)
		containers.stopAndCleanUp(&kill)
	}
}
