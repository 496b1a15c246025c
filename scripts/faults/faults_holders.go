package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

const (
	holderCount        = 12 // concurrent commands, most of them waiting
	holderDevices      = 6
	holdersLease       = 10 * time.Second
	holderDuration     = 20 * time.Second // how long new commands are started
	holderPollInterval = 200 * time.Millisecond
	// exitDeviceInUse is the exit code of a command whose device is locked by another.
	exitDeviceInUse = 99
)

func holderFaults() []fault {
	return []fault{{
		name: "holders", once: true, inject: runHolders,
		summary: fmt.Sprintf("%d commands of \"treenode run\" share %d devices of a second cluster; they and its leaders are killed and paused", holderCount, holderDevices),
	}}
}

// holder is one "treenode run". Its command locks one file per device, so the kernel detects double
// allocation.
type holder struct {
	cmd    *exec.Cmd
	stderr bytes.Buffer
	killed bool // killed on purpose, so any exit code is fine
	ended  chan struct{}
}

// holderTest is a cluster whose devices are claimed by commands.
type holderTest struct {
	r       *run
	fleet   *stage.Cluster
	dir     string
	random  *rand.Rand
	running []*holder
	begun   int
}

// runHolders runs competing "treenode run" commands while it injects faults. It uses a second cluster,
// because the history check cannot account for their claims.
func runHolders(ctx context.Context, r *run, record recordFunc) (err error) {
	record(false, "commands hold devices of another cluster")
	h := &holderTest{r: r, dir: filepath.Join(r.dir, "holders"), random: r.rng}
	if err := os.MkdirAll(h.dir, 0o700); err != nil {
		return err
	}
	opened, err := stage.Open(stage.Config{Program: r.program, Dir: h.dir, Nodes: 3, Loopback: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	h.fleet, err = stage.NewCluster(opened, 3)
	if err != nil {
		return err
	}
	if err := h.startCluster(ctx); err != nil {
		return err
	}
	defer h.cleanup()
	next := time.Now().Add(time.Second)
	for until := time.Now().Add(holderDuration); time.Now().Before(until) || len(h.running) > 0; {
		for time.Now().Before(until) && len(h.running) < holderCount {
			if err := h.begin(); err != nil {
				return err
			}
		}
		if time.Now().Before(until) && time.Now().After(next) {
			if err := h.injectFault(ctx); err != nil {
				return err
			}
			next = time.Now().Add(r.randomDuration(500*time.Millisecond, 2*time.Second))
		}
		h.reap()
		if err := pause(ctx, holderPollInterval); err != nil {
			return err
		}
	}
	return h.allFree(ctx)
}

func (h *holderTest) startCluster(ctx context.Context) error {
	for n := range 3 {
		if err := h.fleet.Start(n); err != nil {
			return err
		}
	}
	if err := h.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return err
	}
	for i := range holderDevices {
		name := "device-" + strconv.Itoa(i)
		if _, err := h.fleet.Client.Populate(ctx, client.PopulateProvider{Name: name, Inventories: map[string]client.Inventory{"PGPU": {Total: 1}}}); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(h.dir, name), nil, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// begin starts a short-lived command.
func (h *holderTest) begin() error {
	h.begun++
	process := &holder{ended: make(chan struct{})}
	process.cmd = exec.Command(h.r.program, "run", "--anywhere", "--find", "PGPU=1", "--lease", holdersLease.String(), //nolint:gosec // the program under test
		"--endpoint", strings.Join(h.fleet.Endpoints(), ","), "--name", "job-"+strconv.Itoa(h.begun), "--",
		"sh", "-c", `exec flock --nonblock --no-fork --conflict-exit-code `+strconv.Itoa(exitDeviceInUse)+` "$0/$TREENODE_PROVIDERS" sleep "$1"`,
		h.dir, fmt.Sprintf("%.1f", 0.2+2*h.random.Float64()))
	process.cmd.Stderr = &process.stderr
	if err := process.cmd.Start(); err != nil {
		return err
	}
	go func() {
		_ = process.cmd.Wait() // reap checks the exit code
		close(process.ended)
	}()
	h.running = append(h.running, process)
	return nil
}

// injectFault kills a holder, or kills or pauses the leader.
func (h *holderTest) injectFault(ctx context.Context) error {
	process := h.running[h.random.IntN(len(h.running))]
	switch h.random.IntN(4) {
	case 0:
		leader, err := h.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		if err := h.fleet.Kill(leader); err != nil {
			return err
		}
		return errors.Join(h.r.sleepBetween(ctx, 200*time.Millisecond, time.Second), h.fleet.Start(leader), h.fleet.WaitHealthy(ctx, stage.WaitTimeout))
	case 1:
		leader, err := h.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		return errors.Join(h.fleet.Pause(leader), h.r.sleepBetween(ctx, time.Second, 4*time.Second), h.fleet.Resume(leader), h.fleet.WaitHealthy(ctx, stage.WaitTimeout))
	default:
		process.killed = true
		_ = process.cmd.Process.Kill() // it may just have ended
		return nil
	}
}

// reap checks the exit codes of finished commands and forgets them.
func (h *holderTest) reap() {
	var left []*holder
	for _, process := range h.running {
		select {
		case <-process.ended:
			switch code := process.cmd.ProcessState.ExitCode(); {
			case code == exitDeviceInUse:
				h.r.addFinding("device has two holders", "%s", process.stderr.String())
			case code != 0 && !process.killed:
				h.r.addFinding("holder is stopped without a cause", "exit code %d: %s", code, process.stderr.String())
			}
		default:
			left = append(left, process)
		}
	}
	h.running = left
}

// allFree waits until the claims of killed holders have been released.
func (h *holderTest) allFree(ctx context.Context) error {
	err := stage.Until(ctx, holdersLease+stage.WaitTimeout/2, func() error {
		page, err := h.fleet.Client.ConsumersOfPage(ctx, client.ConsumerFilter{}, 1, "")
		if err == nil && len(page.Consumers) > 0 {
			err = fmt.Errorf("%s still holds something", page.Consumers[0].Name)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		h.r.addFinding("claim outlives its holder", "%v", err)
		return nil
	}
	return err
}

// cleanup kills the commands that are still running after an error.
func (h *holderTest) cleanup() {
	for _, process := range h.running {
		_ = process.cmd.Process.Kill() // the kernel ends its command
		<-process.ended
	}
}
