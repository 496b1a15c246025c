package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxRetryDelay is the longest pause after a failure, and while a job runs without its claim.
	maxRetryDelay = 10 * time.Second
	// exitPollInterval is how often a pause checks the processes that run without a claim.
	exitPollInterval = time.Second
	// maxReadingWait is how long a pass waits for the driver.
	maxReadingWait = 3 * time.Second
)

// state is a step of the agent's loop. A pass goes from reading to pausing.
type state int

const (
	reading      state = iota // reads the hardware and the processes
	publishing                // updates the host's tree, its list of unclaimed processes and the run directory
	reconnecting              // switches to the cluster that has replaced the known one
	reporting                 // sends the heartbeat, and passes the result to Events
	pausing                   // waits for the next pass
	stopped
)

// Config configures Run.
type Config struct {
	hardware.Options
	// Interval is the pause between passes.
	Interval time.Duration
	// Once stops the agent after one pass, and keeps the host from ever counting as silent.
	Once bool
	// NoLocks turns the machine's device locks off.
	NoLocks bool
	// Ignored are programs that do not occupy the GPU that they use.
	Ignored hardware.Programs
	// Reconnect returns a new client, after the cluster was replaced, for example by a restore.
	Reconnect func() (*client.Client, error)
}

// Events receive the results of each pass. All are required.
type Events struct {
	// Published follows a successful pass. An error stops the agent.
	Published func(Report) error
	// Failed follows a pass that will be tried again.
	Failed func(error)
	// NotReported is called if the cluster did not take the heartbeat, or the list of what runs
	// without a claim.
	NotReported func(error)
}

// loop holds the state of one call of Run.
type loop struct {
	Config
	client *client.Client
	system System
	events Events
	host   string // the host's UUID, once it has been published
	// reconnects counts the passes in a row that found another cluster.
	reconnects int

	// pending delivers the reading that is in progress, if any. arrived is one that no pass has used yet.
	pending <-chan *sample
	arrived *sample
	idle    idleGPUs
	watch   watch

	// The results of the current pass. Unless fresh is set, machine is not a new reading of the driver.
	machine *hardware.Machine
	fresh   bool
	report  Report
	err     error
}

// sample is the result of Driver.Sample.
type sample struct {
	machine *hardware.Machine
	err     error
}

// Run publishes the machine and sends heartbeats until ctx ends, and then returns nil. A transaction in
// flight is applied completely or not at all. It sends no final heartbeat, because the host may be
// shutting down.
//
// A failed pass is tried again, unless Config.Once is set or the error is a *hardware.OptionError.
func Run(ctx context.Context, c *client.Client, config Config, system System, events Events) error {
	l := &loop{Config: config, client: c, system: system, events: events}
	defer l.watch.set(ctx, system, false)
	steps := [...]func(context.Context) (state, error){
		reading: l.read, publishing: l.publish, reconnecting: l.reconnect, reporting: l.sendReport, pausing: l.pause,
	}
	for s := reading; s != stopped; {
		var err error
		if s, err = steps[s](ctx); err != nil {
			return err
		}
	}
	return nil
}

// read starts a reading unless one is in progress, and waits briefly for it. If the driver takes longer,
// the pass continues with the last reading, or with what the files say.
func (l *loop) read(ctx context.Context) (state, error) {
	l.report.forgetHiddenProcesses()
	wasFull := l.report.unclaimed.full
	l.report = Report{}
	if l.arrived == nil {
		l.awaitReading(ctx)
	}
	l.fresh = l.arrived != nil
	if l.fresh {
		l.machine = l.arrived.machine
		l.err = l.arrived.err
		l.arrived = nil
	} else if l.machine != nil {
		l.err = nil
	} else if ctx.Err() == nil {
		l.machine, l.err = l.system.Files.Sample(ctx)
		if l.err == nil {
			markUnread(l.machine)
		}
	}
	if l.machine != nil {
		l.machine.Ignore(l.Ignored)
		// A reading may show the memory of a job that ends before the claims are read, or that has just
		// ended. So it takes a new reading, after a pass that found the GPU full and without a claim.
		for _, g := range l.machine.GPUs() {
			confirmed := l.fresh && slices.Contains(wasFull, g.Location)
			g.Unconfirmed = !confirmed && !l.Once
		}
	}
	if l.fresh { // before publishing, because work during an outage counts too
		l.idle = l.idle.next(l.machine, time.Now())
	}
	if l.err != nil || ctx.Err() != nil {
		return l.afterPass(ctx)
	}
	return publishing, nil
}

// awaitReading sets l.arrived if the driver responds in time.
func (l *loop) awaitReading(ctx context.Context) {
	if l.pending == nil {
		pending := make(chan *sample, 1)
		l.pending = pending
		go func() {
			m, err := l.system.Driver.Sample(ctx)
			pending <- &sample{m, err}
		}()
	}
	var late <-chan time.Time
	switch {
	case l.Once:
	case l.machine != nil:
		late = l.system.Clock.After(min(maxReadingWait, l.Interval/2))
	case l.system.Files != nil:
		late = l.system.Clock.After(maxReadingWait)
	}
	select {
	case l.arrived = <-l.pending:
		l.pending = nil
	case <-late:
	case <-ctx.Done():
	}
}

func (l *loop) publish(ctx context.Context) (state, error) {
	// Report before a cordon is lifted, or the next job would be warned of a process that has ended.
	committed := func(r Report) { l.reportUnclaimed(ctx, r) }
	l.report, l.err = publish(ctx, l.client, l.machine, l.Config, l.system, committed)
	// Jobs need the record as soon as the host is known, and as soon as an outage is over.
	var recordErr error
	if l.system.Record != nil && (l.err == nil || l.host != "") {
		recordErr = l.system.Record(hardware.Record{Ignored: l.Ignored, NVIDIA: l.machine.NVIDIA, Continuous: !l.Once})
	}
	if l.err != nil {
		return l.afterPass(ctx)
	}
	l.Adopt = false // it applies only until the first success
	// A failure is only a note, because the hardware has been published.
	if err := l.system.Locks.Publish(l.report.UUID, l.report.Providers, !l.NoLocks); err != nil {
		l.report.Notes = append(l.report.Notes, fmt.Sprintf("cannot save this host's provider UUID, which \"treenode run\" needs: %v", err))
	} else if recordErr != nil {
		l.report.Notes = append(l.report.Notes, fmt.Sprintf("cannot save the GPU information that \"treenode run\" uses: %v", recordErr))
	}
	return l.afterPass(ctx)
}

// afterPass chooses the state that follows an attempt to read and publish the machine.
func (l *loop) afterPass(ctx context.Context) (state, error) {
	_, badOption := errors.AsType[*hardware.OptionError](l.err)
	switch {
	case ctx.Err() != nil:
		return stopped, nil
	case badOption, l.Once && l.err != nil:
		return stopped, l.err
	case client.CodeOf(l.err) == wire.CodeClusterMismatch:
		return reconnecting, nil
	}
	l.reconnects = 0
	return reporting, nil
}

// reconnect replaces the client. The next pass publishes the host in the new cluster.
func (l *loop) reconnect(context.Context) (_ state, err error) {
	l.reconnects++
	l.client, err = l.Reconnect()
	return reporting, err
}

func (l *loop) sendReport(ctx context.Context) (state, error) {
	l.host = cmp.Or(l.report.UUID, l.host)
	if l.host != "" {
		l.heartbeat(ctx)
	}
	if l.err != nil {
		l.events.Failed(l.err)
	} else if err := l.events.Published(l.report); err != nil {
		return stopped, err
	}
	if l.Once {
		return stopped, nil
	}
	// A restored cluster shows the host as it was in the backup, so the next pass is urgent. Only the first
	// is, or endpoints of two clusters would keep the agent busy.
	if l.reconnects == 1 {
		return reading, nil
	}
	return pausing, nil
}

// pause ends early if a process without a claim exits, so that its GPU is soon offered again,
// and when a late reading arrives.
func (l *loop) pause(ctx context.Context) (state, error) {
	pause, found := l.Interval, l.report.unclaimed
	if l.err != nil || len(found.full) > 0 || slices.ContainsFunc(found.uses, func(u wire.UnclaimedUse) bool { return u.Job || u.PID == 0 }) {
		pause = min(pause, maxRetryDelay)
	}
	for over := l.system.Clock.After(pause); ; {
		var poll <-chan time.Time
		if len(found.pids) > 0 {
			poll = l.system.Clock.After(exitPollInterval)
		}
		select {
		case <-over:
			return reading, nil
		case l.arrived = <-l.pending:
			l.pending = nil
			return reading, nil
		case <-poll:
			if slices.ContainsFunc(found.pids, func(pid int) bool { return !l.system.Processes.Running(pid) }) {
				return reading, nil
			}
		case <-ctx.Done():
			return stopped, nil
		}
	}
}
