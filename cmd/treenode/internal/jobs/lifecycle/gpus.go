package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/internal/sleep"
)

// This file checks the claimed GPUs just before the command starts, and names them in its
// environment.

const (
	// freeMemoryTimeout is how long a job keeps its claim while the driver may be freeing the previous job's memory.
	// A job that cannot return to the queue would fail, so it waits for maxFreeMemoryTimeout.
	freeMemoryTimeout    = 5 * time.Second
	maxFreeMemoryTimeout = 20 * time.Second
	freeMemoryInterval   = time.Second / 2
)

// prepareGPUs adds the claimed GPUs to the command's environment. If a new claim has GPUs that
// the command must not start on, it records them in r.rejected instead.
//
// Call it before the locks are opened, or nvidia-smi would inherit them.
func (r *runner) prepareGPUs(ctx context.Context, claimed []devicelock.Claimed) error {
	gpus, err := gpuenv.FromClaim(claimed)
	if err != nil {
		return fmt.Errorf("cannot restrict the command to its GPUs: %w. Run \"treenode agent\" on this machine to publish each GPU as its own provider", err)
	}
	if len(r.location.remoteGPUs()) == 0 {
		if gpus, err = r.checkGPUs(ctx, gpus); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			r.warn("warning: %v; other processes may be using the GPUs", err)
		}
	}
	// Only a new claim can be given back. Processes on an existing claim's GPUs may be its owner's.
	r.gpus = gpus
	if r.role != runningOnClaim {
		r.rejected = withProblems(gpus)
		if len(r.rejected) > 0 {
			return nil
		}
	}
	r.env, err = gpuenv.Environ(r.env, gpus, r.Naming)
	return err
}

// checkGPUs asks the driver about the GPUs, and repeats that for a short time while one is full.
// A job that then waits for the lock of an existing claim does not ask again, and may find memory still in use.
func (r *runner) checkGPUs(ctx context.Context, gpus []gpuenv.GPU) ([]gpuenv.GPU, error) {
	for start, timeout := time.Now(), freeMemoryTimeout; ; {
		checked, err := r.machine.Driver.Check(ctx, gpus)
		if r.role == runningOnClaim || (r.role == runningHere && r.remainingWait() == 0) {
			timeout = maxFreeMemoryTimeout
		}
		full := slices.ContainsFunc(checked, func(g gpuenv.GPU) bool { return g.Full })
		if !full || time.Since(start) >= timeout || !sleep.For(ctx, freeMemoryInterval) {
			return checked, err
		}
	}
}

func withProblems(gpus []gpuenv.GPU) []gpuenv.GPU {
	return slices.DeleteFunc(slices.Clone(gpus), func(g gpuenv.GPU) bool { return g.Problem() == "" })
}

// warnOfOtherProcesses names the processes that the command will find on its devices, according to the
// driver or the agent.
func (r *runner) warnOfOtherProcesses() {
	named := map[int64]bool{}
	warn := func(device string, pid int64, user, program string) {
		if !named[pid] {
			named[pid] = true
			r.warn("warning: %s is also in use by %s (pid %d, %s)", device, cmp.Or(user, "another user"), pid, cmp.Or(program, "unknown program"))
		}
	}
	for _, g := range r.gpus {
		if g.Full {
			r.warn("warning: the memory of %s is already over half full", g.Name)
		}
		for _, p := range g.Processes {
			warn(g.Name, int64(p.PID), p.User, p.Program)
		}
	}
	details := r.location.details
	for _, u := range details.Unclaimed {
		for _, a := range details.Hold.Allocations {
			if slices.Contains(u.Providers, a.Provider) {
				warn(a.Name, u.Holder.PID, u.Holder.User, u.Holder.Command)
			}
		}
	}
}
