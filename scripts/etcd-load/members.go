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

// Limits for starting and stopping a store.
const (
	startTimeout    = 30 * time.Second
	stopTimeout     = 10 * time.Second
	pollInterval    = 50 * time.Millisecond
	maxLogTailBytes = 600 // how much of a member's log an error includes
)

// members are the processes of one store.
type members struct {
	endpoints []string
	commands  []*exec.Cmd
	logs      []string
	relays    []net.Listener
	ended     chan string // receives the name of each member that exits
}

// member holds the name, the data directory and the addresses of one process.
type member struct{ name, dir, api, listen, advertise string }

// memberArgs returns the arguments that start m.
type memberArgs func(m member, all []member) []string

func etcdArgs(m member, all []member) []string {
	var cluster []string
	for _, other := range all {
		cluster = append(cluster, other.name+"=http://"+other.advertise)
	}
	return []string{"--name", m.name, "--data-dir", m.dir,
		"--listen-client-urls", "http://" + m.api, "--advertise-client-urls", "http://" + m.api,
		"--listen-peer-urls", "http://" + m.listen, "--initial-advertise-peer-urls", "http://" + m.advertise,
		"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-state", "new",
		"--logger", "zap", "--log-level", "warn"}
}

func treenodeArgs(m member, all []member) []string {
	var join []string
	for _, other := range all {
		join = append(join, other.advertise)
	}
	return []string{"serve", "--node-id", m.name, "--data-dir", m.dir, "--listen", m.api, "--peer-listen", m.listen,
		"--advertise", m.advertise, "--join", strings.Join(join, ","), "--bootstrap-expect", fmt.Sprint(len(all))}
}

// startMembers starts a store on free loopback ports, with the round trip and the flush time of o. The
// caller must call stop even after an error.
func startMembers(o options, program, dir string, args memberArgs) (*members, error) {
	m := &members{ended: make(chan string, memberCount)}
	ports, err := freePorts(3 * memberCount)
	if err != nil {
		return m, err
	}
	var all []member
	for i := range memberCount {
		addr := func(n int) string { return fmt.Sprint("127.0.0.1:", ports[3*i+n]) }
		name := fmt.Sprint("m", i)
		one := member{name: name, dir: filepath.Join(dir, name), api: addr(0), listen: addr(1), advertise: addr(1)}
		if o.RoundTrip > 0 {
			one.advertise = addr(2)
			l, err := net.Listen("tcp", one.advertise)
			if err != nil {
				return m, err
			}
			m.relays = append(m.relays, l)
			go relay(l, one.listen, o.RoundTrip)
		}
		all = append(all, one)
	}
	for _, one := range all {
		logName := filepath.Join(dir, one.name+".log")
		log, err := os.Create(logName)
		if err != nil {
			return m, err
		}
		//nolint:gosec // the program that was asked for
		cmd := exec.Command(program, args(one, all)...)
		cmd.Env = withoutSettings(os.Environ())
		cmd.Stdout, cmd.Stderr = log, log
		if o.Flush > 0 {
			err = startWithSlowFlushes(cmd, o.Flush)
		} else {
			err = cmd.Start()
		}
		err = errors.Join(err, log.Close())
		if cmd.Process == nil {
			return m, err
		}
		m.endpoints = append(m.endpoints, "http://"+one.api)
		m.commands = append(m.commands, cmd)
		m.logs = append(m.logs, logName)
		go func() {
			_ = cmd.Wait() // its state is in cmd
			m.ended <- one.name
		}()
		if err != nil {
			return m, err
		}
	}
	return m, nil
}

// withoutSettings removes both stores' configuration variables, so that their defaults are measured.
// ETCD_UNSUPPORTED_ARCH stays, because Debian's build needs it on some CPUs.
func withoutSettings(environ []string) []string {
	var left []string
	for _, v := range environ {
		isSetting := strings.HasPrefix(v, "ETCD_") || strings.HasPrefix(v, "TREENODE_")
		if !isSetting || strings.HasPrefix(v, "ETCD_UNSUPPORTED_ARCH=") {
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
	for _, l := range m.relays {
		_ = l.Close()
	}
	if timeout == nil {
		return fmt.Errorf("a member had to be killed: it did not end in %v", stopTimeout)
	}
	return nil
}
