package lifecycle

import (
	"context"
	"time"

	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file shows a notice for idleness, and sums up what the agent has read of the job's GPUs.

// useInterval is how often a job looks for a new reading of the agent.
const useInterval = 5 * time.Second

// showIdleNotice tells the user when a notice is given or withdrawn.
func (r *runner) showIdleNotice() {
	in, given := r.held.IdleNotice()
	if given == r.command.hasIdleNotice {
		return
	}
	r.command.hasIdleNotice = given
	if given {
		r.warn("warning: this job's GPUs are idle, and another job waits. Unless they do some work, it is stopped in %v. To keep it: treenode claim extend %s",
			in.Round(time.Minute), jobid.Of(r.held.Chosen().Consumer))
	} else if _, stopped := r.held.Canceled(); !stopped {
		r.warn("the notice is withdrawn: this job is no longer about to be stopped for its idle GPUs")
	}
}

// gpuUse sums up readings of GPUs.
type gpuUse struct{ readings, percentSum, peakMiB int64 }

// followUse adds the agent's readings of the job's GPUs to its record until the context ends. It never asks the
// driver, and leaves out a GPU that other jobs may share.
func (r *runner) followUse(ctx context.Context) {
	var use gpuUse
	for last := time.Now(); Pause(ctx, useInterval); {
		reading := r.machine.LastReading()
		if reading == nil || !reading.At.Add(-reading.Took).After(last) {
			continue
		}
		last = reading.At
		for _, g := range r.gpus {
			if card, ok := g.CardIn(reading.Report); ok && !g.Shared && card.Utilization >= 0 {
				use.readings++
				use.percentSum += int64(min(card.Utilization, 100))
				use.peakMiB = max(use.peakMiB, min(card.UsedMiB, wire.MaxSampleMiB))
			}
		}
		if use.readings > 0 {
			r.gpuUse.Store(&wire.JobGPUUse{MeanUtilization: (use.percentSum + use.readings/2) / use.readings, PeakMemoryMiB: use.peakMiB})
		}
	}
}
