package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// memberCount is the size of both clusters.
const memberCount = 3

// Limits for starting and stopping etcd.
const (
	startTimeout    = 30 * time.Second
	stopTimeout     = 10 * time.Second
	pollInterval    = 50 * time.Millisecond
	maxLogTailBytes = 600 // how much of a member's log an error includes
)

// members are the processes of one etcd.
type members struct {
	endpoints []string
	commands  []*exec.Cmd
	logs      []string
	ended     chan string // receives the name of each member that exits
}

// startMembers starts etcd on free loopback ports. The caller must call stop even after an error.
func startMembers(program, dir string) (*members, error) {
	m := &members{ended: make(chan string, memberCount)}
	ports, err := freePorts(2 * memberCount)
	if err != nil {
		return m, err
	}
	var cluster []string
	for i := range memberCount {
		cluster = append(cluster, fmt.Sprintf("m%d=http://127.0.0.1:%d", i, ports[memberCount+i]))
	}
	for i := range memberCount {
		name := fmt.Sprintf("m%d", i)
		client, peer := fmt.Sprintf("http://127.0.0.1:%d", ports[i]), fmt.Sprintf("http://127.0.0.1:%d", ports[memberCount+i])
		logName := filepath.Join(dir, name+".log")
		log, err := os.Create(logName)
		if err != nil {
			return m, err
		}
		//nolint:gosec // the program that was asked for
		cmd := exec.Command(program, "--name", name, "--data-dir", filepath.Join(dir, name),
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-state", "new",
			"--logger", "zap", "--log-level", "warn")
		cmd.Env = withoutSettings(os.Environ())
		cmd.Stdout, cmd.Stderr = log, log
		err = errors.Join(cmd.Start(), log.Close())
		if cmd.Process == nil {
			return m, err
		}
		m.endpoints = append(m.endpoints, client)
		m.commands = append(m.commands, cmd)
		m.logs = append(m.logs, logName)
		go func() {
			_ = cmd.Wait() // its state is in cmd
			m.ended <- name
		}()
		if err != nil {
			return m, err
		}
	}
	return m, nil
}

// withoutSettings removes etcd's configuration variables, so that its defaults are measured.
// ETCD_UNSUPPORTED_ARCH stays, because Debian's build needs it on some CPUs.
func withoutSettings(environ []string) []string {
	var left []string
	for _, v := range environ {
		if !strings.HasPrefix(v, "ETCD_") || strings.HasPrefix(v, "ETCD_UNSUPPORTED_ARCH=") {
			left = append(left, v)
		}
	}
	return left
}

// freePorts returns ports that were unused a moment ago.
func freePorts(n int) (ports []int, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = l.Close() }()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port) //nolint:errcheck // a TCP listener's address
	}
	return ports, nil
}

// wait polls ready until it succeeds, a member exits or the timeout expires.
func (m *members) wait(ctx context.Context, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case name := <-m.ended:
			m.ended <- name // put it back, because stop waits for every member
			return fmt.Errorf("member %s has ended: %s", name, m.logTail(name))
		case <-ctx.Done():
			return fmt.Errorf("not ready in %v: %w", startTimeout, err)
		case <-poll.C:
		}
	}
}

// logTail returns the end of a member's log.
func (m *members) logTail(name string) string {
	for _, path := range m.logs {
		if filepath.Base(path) != name+".log" {
			continue
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err.Error()
		}
		return strings.TrimSpace(string(b[max(0, len(b)-maxLogTailBytes):]))
	}
	return "no log"
}

// stop stops all members and waits for them.
func (m *members) stop() error {
	for _, cmd := range m.commands {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
	}
	timeout := time.After(stopTimeout)
	for left := len(m.commands); left > 0; {
		select {
		case <-m.ended:
			left--
		case <-timeout:
			for _, cmd := range m.commands {
				_ = cmd.Process.Kill()
			}
			timeout = nil
		}
	}
	if timeout == nil {
		return fmt.Errorf("etcd had to be killed: it did not end in %v", stopTimeout)
	}
	return nil
}
