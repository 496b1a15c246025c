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
	"slices"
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
	}, {
		name: "after-use", once: true, inject: runAfterUse,
		summary: "like holders, with boards that need cleaning and addresses that rest; cleaners fail and are killed too",
	}}
}

// holder is one "treenode run".
type holder struct {
	role     string // see holderTest.count
	exitCode int    // with which its command ends
	cmd      *exec.Cmd
	stderr   bytes.Buffer
	killed   bool // killed on purpose, so any exit code is fine
	ended    chan struct{}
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

// runHolders runs competing "treenode run" commands while it injects faults. Each command locks a file for its device,
// so the kernel detects double allocation.
func runHolders(ctx context.Context, r *run, record recordFunc) error {
	record(false, "commands hold devices of another cluster")
	return withHolderTest(ctx, r, "holders", func(h *holderTest) error {
		if err := h.createDevices(ctx); err != nil {
			return err
		}
		until := time.Now().Add(holderDuration)
		if err := h.amidFaults(ctx, 2*time.Second, func() (done bool, _ error) { return time.Now().After(until), h.useDevices() }); err != nil {
			return err
		}
		for ; len(h.running) > 0; h.reap() {
			if err := pause(ctx, holderPollInterval); err != nil {
				return err
			}
		}
		return h.allFree(ctx)
	})
}

// withHolderTest calls f with a second cluster, because the history check cannot account for the commands' claims.
func withHolderTest(ctx context.Context, r *run, name string, f func(*holderTest) error) (err error) {
	h := &holderTest{r: r, dir: filepath.Join(r.dir, name), random: r.rng}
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
	if err := errors.Join(h.fleet.Start(0), h.fleet.Start(1), h.fleet.Start(2)); err != nil {
		return err
	}
	if err := h.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return err
	}
	defer h.cleanup()
	return f(h)
}

// amidFaults injects faults, at most maxPause apart, until step reports that it is done. step must leave at least one
// command running.
func (h *holderTest) amidFaults(ctx context.Context, maxPause time.Duration, step func() (done bool, _ error)) error {
	for next := time.Now().Add(time.Second); ; h.reap() {
		if done, err := step(); done || err != nil {
			return err
		}
		if time.Now().After(next) {
			if err := h.injectFault(ctx); err != nil {
				return err
			}
			next = time.Now().Add(h.r.randomDuration(maxPause/4, maxPause))
		}
		if err := pause(ctx, holderPollInterval); err != nil {
			return err
		}
	}
}

func (h *holderTest) createDevices(ctx context.Context) error {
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

// useDevices starts short-lived commands until holderCount are running.
func (h *holderTest) useDevices() error {
	script := `exec flock --nonblock --no-fork --conflict-exit-code ` + strconv.Itoa(exitDeviceInUse) + ` "$TREENODE_PROVIDERS" sleep "$1"`
	for len(h.running) < holderCount {
		if err := h.begin(&holder{}, script, 2*time.Second, "--find", "PGPU=1"); err != nil {
			return err
		}
	}
	return nil
}

// count returns the number of running commands with a role.
func (h *holderTest) count(role string) (n int) {
	for _, process := range h.running {
		if process.role == role {
			n++
		}
	}
	return n
}

// begin starts a shell script in h.dir. $0 is the job's name. $1 is the seconds for which the script is to work: 0.2 and a
// random part of spread.
func (h *holderTest) begin(process *holder, script string, spread time.Duration, flags ...string) error {
	h.begun++
	name := "job-" + strconv.Itoa(h.begun)
	args := slices.Concat(
		[]string{"run", "--anywhere", "--lease", holdersLease.String(), "--endpoint", strings.Join(h.fleet.Endpoints(), ","), "--name", name}, flags,
		[]string{"--", "sh", "-c", `cd "$2" || exit; ` + script, name, fmt.Sprintf("%.1f", 0.2+spread.Seconds()*h.random.Float64()), h.dir},
	)
	process.ended = make(chan struct{})
	process.cmd = exec.Command(h.r.program, args...) //nolint:gosec // the program under test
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
			case code != process.exitCode && !process.killed:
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

// cleanup kills the commands that are still running.
func (h *holderTest) cleanup() {
	for _, process := range h.running {
		_ = process.cmd.Process.Kill() // the kernel ends its command
		<-process.ended
	}
}
