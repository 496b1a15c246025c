package waiter

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/transport/wire"
)

// This file waits for one job. It keeps the job's order up to date, and writes its log.

// exampleTimeout is how long a job waits for an example cluster that does not respond.
const exampleTimeout = time.Minute

var (
	errInterrupted    = errors.New("\"treenode submit\" was interrupted, or could not print the job's ID")
	errExampleStopped = errors.New("the example cluster has stopped")
)

// waitingJob is a job that is in the queue, or is being submitted.
type waitingJob struct {
	*Order

	server *server
	entry  *entry // nil until the order is stored
	fleet  *submit.Fleet
	stop   context.CancelCauseFunc
	// park is set if the job is to be parked again before its first request.
	park bool
	turn *turn

	// caller is nil once the user has been told of the job. Until then, the next fields are set.
	caller    *caller
	survey    submit.Survey
	confirmed chan struct{}

	// exampleTimer ends a job that has only simulated machines. Their cluster does not come back once it has stopped.
	exampleTimer *time.Timer

	reason string // of the wait, as last logged
}

// leave parks or retires a stored job, given what has ended its wait.
func (j *waitingJob) leave(ctx context.Context, err error) {
	parked := errors.Is(err, lifecycle.ErrSuspended)
	if !parked {
		j.Hindrance = ""
		if err != nil { // it is shown only if the cluster has not taken the outcome
			j.Hindrance = "its waiter has given it up (" + lifecycle.ErrorText(err) + "); see its log, and cancel it"
		}
		j.server.dir.retire(*j.Order)
	}
	j.server.leave(ctx, j.entry, parked)
}

// resume waits for a job that has been accepted before, and returns what has ended the wait.
func (j *waitingJob) resume(outer context.Context) error {
	ctx, stop := context.WithCancelCause(outer)
	defer stop(nil)
	j.stop = stop
	c, release, err := j.server.clients.get(outer, &j.Connection)
	for ; err != nil; c, release, err = j.server.clients.get(outer, &j.Connection) {
		if time.Since(j.Submitted) > keepEnded {
			j.log("job %s never started: %v", j.Job.ID, err)
			return err
		}
		j.setHindrance("its waiter cannot use the cluster: " + err.Error())
		lifecycle.Pause(ctx, retryInterval)
	}
	defer release()
	if j.Queued.IsZero() && j.Wait > 0 && !j.park {
		j.Queued = time.Now()
		j.update()
	}
	j.fleet = j.newFleet(c)
	j.fleet.Resume(ctx, j.Machines)
	err = j.wait(ctx, c, true)
	return cmp.Or(context.Cause(ctx), err)
}

func (j *waitingJob) newFleet(c *client.Client) *submit.Fleet {
	return &submit.Fleet{
		Hosts: j.server.hosts, Client: c, Self: j.Self, Order: &j.Job, Recorded: j.Recorded, Area: j.Area, Offering: j.offering,
		RunFlags: append([]string{"--run-dir=" + j.Connection.RunDir}, j.Connection.Flags...), RunEnv: j.Connection.Env,
	}
}

// wait returns when the job has started, has ended or is parked.
func (j *waitingJob) wait(ctx context.Context, c *client.Client, resumed bool) error {
	spec := lifecycle.Spec{
		ID: j.Job.ID, Request: j.Request, Below: j.Request.Question.Below, Fleet: j.fleet, Recorded: j.Recorded, Log: string(j.Job.Log),
		Resumed: resumed, Unsettled: j.Offer, Lease: j.Job.Lease, For: j.Job.For, Wait: j.Wait, Grace: j.Job.Grace,
		FixedToken: j.FixedToken, Details: j.Details, RejectedFor: submit.MissingFor,
	}
	if j.Wait > 0 && resumed { // it gets one more chance if its time has run out without a waiter
		spec.Wait = max(j.Wait-time.Since(j.Queued), min(j.Wait, time.Second))
	}
	if !slices.ContainsFunc(j.Machines, func(m submit.Machine) bool { return !m.Simulated }) {
		j.exampleTimer = time.AfterFunc(exampleTimeout, func() { j.stop(errExampleStopped) })
		defer j.exampleTimer.Stop()
	}
	_, err := lifecycle.Run(ctx, c, spec, j.server.machine(j.Connection.RunDir), lifecycle.Events{
		Entered: func(s lifecycle.State) { j.entered(ctx, s) }, Waiting: j.waiting, Warn: j.say,
		Rejected: func(err error) {
			j.setHindrance("the cluster rejects the job for now, and it fails if that lasts for an hour: " + lifecycle.ErrorText(err))
		},
		Ended: func(_ job.Result, err error) { j.ended(context.Cause(ctx), err) },
	})
	return err
}

// log adds a line to the job's log. There is nowhere to report an error to.
func (j *waitingJob) log(format string, args ...any) {
	defer submit.UseFiles(j.Area)()
	_ = submit.Log(j.Job.Log).Printf(format, args...)
}

// say tells the user something.
func (j *waitingJob) say(text string) {
	if j.caller != nil {
		j.caller.send(notice{Say: text})
	} else {
		j.log("%s", text)
	}
}

// update stores a change of the order that the job can do without. The next change tries again.
func (j *waitingJob) update() {
	if j.entry == nil {
		return
	}
	if err := j.server.dir.save(j.Order); err != nil {
		j.log("warning: %v", err)
	}
}

func (j *waitingJob) setHindrance(text string) {
	if text == j.Hindrance {
		return
	}
	j.Hindrance = text
	j.update()
	if text != "" {
		j.say(text)
	}
}

func (j *waitingJob) entered(ctx context.Context, s lifecycle.State) {
	if s == lifecycle.Offering {
		j.turn.pass()
		j.accept(ctx, false)
	}
	if s != lifecycle.Waiting {
		return
	}
	if j.Offer != nil {
		j.Offer = nil
		j.update()
	}
	if j.park {
		j.stop(lifecycle.ErrSuspended)
	}
	j.turn.take()
}

// waiting logs why the job waits, whenever that changes. Its place changes too often for that.
func (j *waitingJob) waiting(ctx context.Context, _ wire.Question, status wire.Waiting) {
	if status.Ticket != "" && status.Ticket != j.Request.Ticket {
		j.Request.Ticket = status.Ticket
		j.update()
	}
	if status.Cause != client.WaitingForCluster {
		if j.exampleTimer != nil {
			j.exampleTimer.Reset(exampleTimeout)
		}
		j.accept(ctx, j.Recorded) // a job without a record is only in the queue
	}
	if ctx.Err() != nil {
		return
	}
	j.setHindrance(j.fleet.Hindrance())
	if reason := status.Cause + status.Reason; reason != j.reason && j.Hindrance == "" {
		j.reason = reason
		j.say(search.WaitingText(status))
	}
}

// offering notes an offer before it goes to a machine, so that no later waiter can repeat a start.
func (j *waitingJob) offering(machine string, offer lifecycle.Offer) error {
	j.logOffer(machine)
	j.Offer, j.Hindrance = &offer.Offer, ""
	return j.server.dir.save(j.Order)
}

func (j *waitingJob) logOffer(machine string) {
	defer submit.UseFiles(j.Area)()
	log := submit.Log(j.Job.Log)
	_ = log.Create(false) // the user may have removed it; the machine declines the job if this fails
	for i, s := range j.Scripts {
		if version := versionOf(string(s.Path)); version != s.Version {
			j.Scripts = slices.Clone(j.Scripts) // the entry has them too
			j.Scripts[i].Version = version
			_ = log.Printf("warning: %s has changed since the job was submitted; the job runs it as it is now", s.Path)
		}
	}
	_ = log.Printf("starting on %s", machine)
	j.OfferedSize = log.Size()
}

// ended completes the log of an accepted job that has not started.
func (j *waitingJob) ended(cause, err error) {
	switch {
	case err == nil, j.caller != nil, errors.Is(cause, lifecycle.ErrSuspended):
	case !errors.Is(err, lifecycle.ErrMayHaveStarted):
		j.log("job %s never started: %s", j.Job.ID, lifecycle.ErrorText(cmp.Or(cause, err)))
	case submit.Log(j.Job.Log).Size() == j.OfferedSize: // otherwise it has started, and the log is its machine's
		j.log("job %s is given up: %v", j.Job.ID, err)
	}
}
