package runcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/nvsmi"
)

// This file checks the claimed GPUs just before the command starts, and names them in its
// environment.

// gpuProbeInterval is how often a waiting job checks the GPUs that it gave back. Each check can
// run nvidia-smi, which is slow.
const gpuProbeInterval = 2 * time.Second

// The values of --gpu-ids.
const (
	gpuIDsIndex = "index"
	gpuIDsUUID  = "uuid"
)

// newDriver returns a driver whose nvidia-smi does not become part of the job.
func newDriver() *gpuenv.Driver { return &gpuenv.Driver{Root: "/", SMI: nvsmi.Runner{Sibling: true}} }

// naming returns how the command's variables name its GPUs.
func (o *claimFlags) naming() gpuenv.Naming {
	switch {
	case o.gpuIDs == gpuIDsIndex:
		return gpuenv.Indices
	case o.gpuIDs == "" && o.query.AsksForGPUs():
		return gpuenv.Auto
	}
	return gpuenv.UUIDs
}

// prepareGPUs adds the claimed GPUs to the command's environment. If a new claim has GPUs that
// the command must not start on, it records them in c.rejected instead.
//
// Call it before the locks are opened, or nvidia-smi would inherit them.
func (c *jobClaim) prepareGPUs(ctx context.Context, claimed []devicelock.Claimed) error {
	gpus, err := gpuenv.FromClaim(claimed)
	if err != nil {
		return fmt.Errorf("the command could not tell its GPUs from others: %w. \"treenode agent\" publishes each GPU as a provider with its UUID", err)
	}
	if len(c.location.remoteGPUs()) == 0 {
		if gpus, err = c.driver.Check(ctx, gpus); ctx.Err() != nil {
			return context.Cause(ctx)
		} else if err != nil {
			warn(c.session, "warning: %v; other processes may be using the GPUs", err)
		}
	}
	// Check only a new claim. Processes on an existing claim's GPUs belong to its owner.
	if c.flags.existing == "" {
		gpuenv.RejectCombinedMIG(gpus)
		if c.rejected = withProblems(gpus); len(c.rejected) > 0 {
			return nil
		}
	}
	c.env, err = gpuenv.Environ(c.env, gpus, c.flags.naming())
	return err
}

func withProblems(gpus []gpuenv.GPU) []gpuenv.GPU {
	return slices.DeleteFunc(slices.Clone(gpus), func(g gpuenv.GPU) bool { return g.Problem() == "" })
}

func describeProblems(gpus []gpuenv.GPU) string {
	problems := make([]string, len(gpus))
	for i, g := range gpus {
		problems[i] = g.Problem()
	}
	return strings.Join(problems, ", ")
}

// watchRejected calls onChange once the problem of a rejected GPU is over, and removes the GPU
// from w.rejected. The caller must not use w.rejected until it has called stop.
func (w *capacityWait) watchRejected(ctx context.Context, onChange func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		driver := newDriver() // separate from the job's driver, which cancellation must not affect
		for len(w.rejected) > 0 {
			select {
			case <-time.After(gpuProbeInterval):
			case <-ctx.Done():
				return
			}
			gpus, err := driver.Check(ctx, w.rejected)
			if left := withProblems(gpus); err == nil && len(left) < len(w.rejected) {
				w.rejected = left
				onChange()
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
