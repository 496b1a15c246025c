package lifecycle

import (
	"context"
	"slices"
	"time"

	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file shows and withdraws notices for idleness, and sums up what the agent has read of the job's GPUs.

const (
	// useInterval is how often a job looks for a new reading of the agent.
	useInterval = 5 * time.Second
	// outerInterval is how often a job checks whether one of its outer jobs has an idle notice.
	outerInterval = time.Minute
)

// showIdleNotice tells the user when a notice is given or withdrawn.
func (r *runner) showIdleNotice() {
	in, given := r.held.IdleNotice()
	if given == r.command.hasIdleNotice {
		return
	}
	r.command.hasIdleNotice = given
	if given {
		r.warn("warning: this job's GPUs are idle, and another job waits. Unless they do some work, it is stopped after %s. To keep it: treenode claim extend %s",
			r.machine.Clock.Now().Add(in).Format("15:04"), jobid.Of(r.held.Chosen().Consumer))
	} else if _, stopped := r.held.Canceled(); !stopped {
		r.warn("the notice is withdrawn: this job is no longer about to be stopped for its idle GPUs")
	}
}

// objectToNotices withdraws any idle notice of an existing claim when the job starts, since the job has had no time to work
// yet. Until the context ends, it also withdraws the notices of the outer jobs, because this job would be stopped with
// them. The cluster spares an outer job by itself only if it knows that the jobs are nested. It does not know that under
// --claim or after a restore.
func (r *runner) objectToNotices(ctx context.Context, own string) {
	if r.role == runningOnClaim {
		r.objectToNotice(ctx, own)
	}
	outer := slices.DeleteFunc(slices.Clone(r.Outer), func(consumer string) bool { return consumer == own })
	for running := len(outer) > 0; running; running = sleep.For(ctx, outerInterval) {
		for _, consumer := range outer {
			r.objectToNotice(ctx, consumer)
		}
	}
}

// objectToNotice withdraws a claim's idle notice, if any. After an error the notice stays, and the claim's job shows it.
func (r *runner) objectToNotice(ctx context.Context, consumer string) {
	if hold, _, err := r.client.HoldOf(ctx, consumer, ""); err == nil && hold.IdleStopAt != nil {
		_, _ = r.client.ExtendHold(ctx, consumer, wire.HoldRequest{KeepEnd: true})
	}
}

// gpuUse sums up readings of GPUs.
type gpuUse struct{ readings, percentSum, peakMiB int64 }

// followUse adds the agent's readings of the job's GPUs to its record until the context ends. It never asks the
// driver, and leaves out a GPU that other jobs may share.
func (r *runner) followUse(ctx context.Context) {
	var use gpuUse
	for last := time.Now(); sleep.For(ctx, useInterval); {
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
