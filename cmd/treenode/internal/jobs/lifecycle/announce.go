package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file tells the cluster when the job gets SIGTERM, wherever the end of its claim does not show that.
// So "treenode status" has the job's real end, and "treenode claim extend" knows whether it came in time.

const (
	// announceAhead is how long before SIGTERM a job reports that it will stop. By then the client polls the claim's end
	// continuously, so the job learns of every extension that was made before the report arrived.
	announceAhead = 2 * time.Second
	// announceInterval is how often a report is repeated, also for a new leader.
	announceInterval = 2 * time.Second
	// announceTimeout limits one report.
	announceTimeout = time.Second
)

// startReports starts the goroutines that keep the cluster informed while the command runs.
func (r *runner) startReports() {
	ctx, cancel := context.WithCancel(context.Background())
	held, start := r.held, r.record.start
	var reports sync.WaitGroup
	reports.Go(func() { r.announce(ctx, held) })
	if r.role == accepting && r.offered.Recorded {
		reports.Go(func() { r.keepRecord(ctx, start, r.offered.Cluster) })
	}
	if r.role != runningOnClaim && len(r.gpus) > 0 && r.machine.LastReading != nil {
		reports.Go(func() { r.followUse(ctx) })
	}
	if r.role == runningOnClaim || len(r.Outer) > 0 {
		reports.Go(func() { r.objectToNotices(ctx, held.Chosen().Consumer) })
	}
	r.command.stopReports = func() {
		cancel()
		reports.Wait()
	}
}

// announce keeps the cluster informed until the context ends. Errors are ignored: the job does not depend on
// the reports, which are repeated and lapse by themselves.
func (r *runner) announce(ctx context.Context, held *client.Held) {
	consumer := held.Chosen().Consumer
	var stop wire.JobStop
	if d := r.Details; d != nil {
		stop = wire.JobStop{Host: d.Host, PID: d.PID, Command: d.Command}
	}
	send := func(ctx context.Context, report wire.JobStop) {
		ctx, cancel := context.WithTimeout(ctx, announceTimeout)
		defer cancel()
		_ = r.client.ReportJobStop(ctx, consumer, report)
	}
	withdrawal := stop
	withdrawal.Withdrawn = true
	var sent time.Time
	wasPending, wasOver := false, false
	for running := true; running; running = sleep.For(ctx, graceInterval) {
		in, pending := r.pendingStop(held)
		changed := pending != wasPending || (pending && in == 0 && !wasOver)
		if !changed && time.Since(sent) < announceInterval {
			continue
		}
		sent = time.Now()
		stop.InMillis, stop.BeforeEnd = in.Milliseconds(), !pending
		switch left, limited := held.TimeLeft(); {
		case pending:
			send(ctx, stop)
		case limited && r.role == runningOnClaim:
			stop.InMillis = max(0, left-in).Milliseconds()
			send(ctx, stop)
		case wasPending:
			send(ctx, withdrawal)
		}
		wasPending, wasOver = pending, in == 0
	}
	if r.role == runningOnClaim { // any other claim ends with the job
		send(context.WithoutCancel(ctx), withdrawal)
	}
}

// pendingStop returns the time until SIGTERM, and whether an extension has to know of it.
func (r *runner) pendingStop(held *client.Held) (time.Duration, bool) {
	in, ends := held.Expiry()
	if !ends {
		return 0, false
	}
	left, limited := held.TimeLeft()
	beforeClaim := r.role == runningOnClaim && (!limited || left-in > r.Grace+2*graceMargin)
	return in, beforeClaim || in <= announceAhead
}
