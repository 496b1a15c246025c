package waiter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/handover"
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

// submit admits a new job, and waits for it.
func (j *waitingJob) submit(outer context.Context, s *Submission) {
	ctx, stop := context.WithCancelCause(outer)
	defer stop(nil)
	j.stop, j.confirmed = stop, make(chan struct{})
	go func(from *caller) {
		if !<-from.confirmed {
			stop(errInterrupted)
		}
		close(j.confirmed)
	}(j.caller)
	j.Submitted, j.Queued = time.Now(), time.Now()
	c, release, err := j.server.clients.get(outer, &j.Connection)
	if err == nil {
		defer release()
		if err = j.prepare(ctx, c, s); err == nil {
			err = j.wait(ctx, c, s.Repeated)
		}
	}
	if j.caller != nil {
		j.reject(s, err, context.Cause(ctx))
	}
	if j.entry != nil {
		j.leave(outer, cmp.Or(context.Cause(ctx), err))
	}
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

// reject tells the caller why the job was not submitted.
func (j *waitingJob) reject(s *Submission, err, cause error) {
	err = cmp.Or(cause, err, lifecycle.ErrMayHaveStarted)
	if s.RemoveLog {
		_ = os.Remove(string(j.Job.Log)) // it is only in the way
	} else if j.survey.Eligible != nil {
		j.log("job %s never started: %s", j.Job.ID, lifecycle.ErrorText(err))
	}
	j.caller.send(notice{Failure: failureOf(err)})
}

// prepare finds the machines of a new job, begins its log, and warns of what may go wrong.
func (j *waitingJob) prepare(ctx context.Context, c *client.Client, s *Submission) (err error) {
	if pinned := handover.PinnedCluster(c); pinned != "" && pinned != j.Self.Cluster {
		handover.FollowRestore(c) // the other jobs of this client have not noticed yet
	}
	j.warnOfGroups(s.Allowance)
	j.fleet = j.newFleet(c)
	j.survey, err = j.fleet.Survey(ctx, j.Request.Question)
	if err != nil {
		return err
	}
	j.Machines = j.survey.Machines
	done := submit.UseFiles(j.Area)
	err = submit.Log(j.Job.Log).Printf("%s", s.Header)
	done()
	if err != nil {
		return fmt.Errorf("the job is not submitted, because its log cannot be written: %w", err)
	}
	for _, line := range slices.Concat(j.survey.LeftOut, j.server.changedScripts(j.Scripts)) {
		j.say(line)
	}
	remedy := ". Ask an administrator to run there: sudo loginctl enable-linger " + submit.LoginName()
	if names := j.survey.Lingers; len(names) > 0 {
		j.say(lingerText(strings.Join(names, ", ")))
	}
	if _, fallback := dirs(); j.server.dir == fallback {
		j.say(fmt.Sprintf("warning: the job is stored in %s, because ~/.local/state/treenode cannot be made, or others can write in it. "+
			"After a reboot, it waits until you run \"treenode jobs\" here", fallback))
	}
	if submit.EndsAtLogout(ctx) {
		j.say("warning: systemd ends your processes on this machine when you log out, so jobs that run here end, and others wait until you are back" + remedy)
	}
	if names := j.survey.EndsAtLogout; len(names) > 0 {
		j.say("warning: a job that starts on " + AnyOf(names) + " ends with its login, because of KillUserProcesses=yes" + remedy)
	}
	if names := j.survey.Kerberos; len(names) > 0 {
		j.say("warning: ssh logs in to " + AnyOf(names) + " only with your Kerberos ticket, so the job can't start there once that has expired. " +
			"Make a key without a passphrase, and run \"ssh-copy-id " + names[0] + "\"")
	}
	return nil
}

// warnOfGroups warns if the waiter lacks one of the caller's groups. It has those with which it was started.
func (j *waitingJob) warnOfGroups(callers Allowance) {
	id, lacks := j.server.program.allowance.missingGroup(callers)
	if !lacks {
		return
	}
	name := strconv.Itoa(id)
	if group, err := user.LookupGroupId(name); err == nil {
		name = group.Name
	}
	remedy := fmt.Sprintf("Run \"kill %d\", and then \"treenode jobs\"", os.Getpid())
	if !j.server.program.spawned {
		remedy = fmt.Sprintf("When no job of yours runs here, ask an administrator to run: sudo systemctl restart user@%d", os.Getuid())
	}
	j.say(fmt.Sprintf("warning: your waiter was started without your group %s, so it and the jobs on this machine can't use that group's files. %s", name, remedy))
}

// AnyOf joins names, as in "a, b or c".
func AnyOf(names []string) string {
	last := len(names) - 1
	if last <= 0 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " or " + names[last]
}

// Waits returns the sentence that tells the user of an accepted job.
func (o *Order) Waits(machines []string) string {
	wants := "its resources"
	if gpus := o.Request.Question.GPUs; gpus != nil && gpus.Count > 0 {
		wants = render.Count(gpus.Count, "GPU")
	}
	return fmt.Sprintf("job %s waits for %s on %s", o.Job.ID, wants, AnyOf(machines))
}

// accepted describes a job whose waiter has died before it could tell the caller.
func (o *Order) accepted() *Accepted {
	var a Accepted
	for _, m := range o.Machines {
		if !m.Unfit {
			a.Machines = append(a.Machines, m.Name)
		}
	}
	return &a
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
		FixedToken: j.FixedToken, Details: j.Details,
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

// accept stores a new job, and lets "treenode submit" return. It does so once.
func (j *waitingJob) accept(ctx context.Context, mayPark bool) {
	if j.caller == nil || j.entry != nil || ctx.Err() != nil {
		return
	}
	var parked bool
	var err error
	j.entry, parked, err = j.server.admit(j.Order, mayPark)
	if err != nil {
		j.stop(err)
		return
	}
	j.log("%s", j.Waits(j.survey.Eligible))
	for _, line := range j.survey.LeftOut {
		j.log("%s", line)
	}
	j.caller.send(notice{Accepted: &Accepted{Machines: j.survey.Eligible, LeftOut: j.survey.LeftOut}})
	select {
	case <-j.confirmed:
	case <-time.After(callTimeout): // the caller is stopped, or its reader is slow
	}
	if ctx.Err() != nil {
		return
	}
	j.caller.detach()
	j.caller, j.survey = nil, submit.Survey{}
	if parked {
		j.log("waiting behind earlier jobs of yours, before the queue")
		j.stop(lifecycle.ErrSuspended)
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
