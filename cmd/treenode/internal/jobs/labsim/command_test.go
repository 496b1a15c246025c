package labsim

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file simulates what "treenode submit" does after reading its flags: it makes the orders, and sends them to the waiter.

// secret is the value of a variable that must be removed from the disk together with the job's order.
const secret = "a-secret-value"

// submitCommand is what the checks know of the command that has submitted a job.
type submitCommand struct {
	// batch has all jobs of the command.
	batch []*labJob
	// anywhere is set unless the job has --below.
	anywhere bool
	// env and script are what the job's machine must get.
	env    []string
	script string
	// project is nil unless the job has --copy.
	project *copiedProject
	// submitting is set while the command runs, and admitted once the job is accepted.
	submitting, admitted bool
	// withdrawn is set if the command has failed or died, so that the waiter may cancel the job. mustNotStart is set if
	// the waiter knows of the failure.
	withdrawn, mustNotStart bool
	// hadOrderRemoved is set if a waiter has removed the order while the command ran.
	hadOrderRemoved bool
}

func (j *labJob) isAdmitted() bool { return j.submission != nil && j.submission.admitted }

func (l *lab) jobWithID(id string) *labJob {
	return pickFirst(l.jobs, func(j *labJob) bool { return j.id == id })
}

// prefersSubmit reports whether a job is submitted instead of run.
func (l *lab) prefersSubmit(j *labJob) bool {
	return j.claim == nil && j.outer == nil && j.user.maySubmit() && l.submissions.Float64() < l.submitFraction
}

// maySubmit reports whether the person may list the machines, which members of a project may not.
func (p *person) maySubmit() bool { return p.account().role != roleMember }

// submitter returns p if p may submit jobs. Otherwise it returns the first person who may, or p if nobody may.
func (l *lab) submitter(p *person) *person {
	return cmp.Or(pickFirst(append([]*person{p}, l.people...), (*person).maySubmit), p)
}

// submit starts "treenode submit" on some machine. Unless the job may go anywhere, --below names j.machine.
// The job's successive waiters die at the given steps, or at random steps if none are given.
func (a *action) submit(j *labJob, anywhere bool, deathSteps ...waiterStep) {
	from := pickIf(a.submissions, append([]*machine{j.machine}, a.machines...), func(m *machine) bool { return m.on })
	if from == nil {
		return
	}
	j.user = a.submitter(j.user)
	h := a.homeOf(j.user, from)
	a.prepare(j, h, anywhere)
	if deathSteps != nil {
		j.submission.deathSteps = deathSteps
	}
	a.spawn(func() { h.submit([]*labJob{j}) })
}

// prepare makes a job that is about to be submitted known to the checks.
func (a *action) prepare(j *labJob, h *home, anywhere bool) {
	j.eligible = []*machine{j.machine}
	if anywhere {
		j.eligible = a.machines
	}
	j.machine = h.machine
	s := &submission{job: j, home: h, claimed: map[string]*program{}}
	s.anywhere, s.submitting = anywhere, true
	j.submission, j.state = s, lifecycle.Preparing
	a.register(j)
	// A failed offer limits the checks of the other waiting jobs, so most histories have no failed offers.
	if a.submitFraction > 0 {
		s.faultyOffers = a.submissions.IntN(maxFailedOffers + 1)
		s.chooseDeathSteps()
	}
	a.happens("%s", j.describe())
	if g := j.gating; g != nil {
		if g.shell.deathSteps != nil {
			s.deathSteps = g.shell.deathSteps
		}
		g.shell.jobs = append(g.shell.jobs, j)
		j.fixedToken, s.script = g.shell.fixedToken, "echo "+j.firstAttempt().name
		a.logf("%s has --name %q --max-running %d --after %v", j, g.label, g.maxRunning, g.after)
	}
	h.jobs = append(h.jobs, j)
	s.joinWaiter()
}

// description returns the job as its flags describe it, without the files that it names.
func (s *submission) description() order.Description {
	j, dir := s.job, s.job.lab.projectDir()
	d := s.waiter.description()
	d.Job.Args, d.Job.Command = [][]byte{[]byte("train"), []byte(j.firstAttempt().name)}, j.name
	d.Job.Dir, d.Job.Log = []byte(dir), []byte(filepath.Join(dir, j.id+".log"))
	d.Job.Needs = order.NeedsOf("train", dir, []string{"PATH=" + dir})
	d.Request.Question, d.Wait = j.question(), j.wait
	if !s.anywhere {
		d.Request.Question.Below = j.eligible[0].name
	}
	if g := j.gating; g != nil {
		d.Request.Name, d.MaxRunning = g.label, g.maxRunning
		d.After = strings.Join(jobIDs(g.after), ",")
	}
	return d
}

// projectDir returns the directory of all jobs, which the machines share. Its programs must exist, but are never run.
func (l *lab) projectDir() string {
	dir := filepath.Join(l.dir, "project")
	if os.Mkdir(dir, 0o700) == nil {
		for _, name := range []string{"ssh", "train"} {
			must(os.Symlink("/bin/true", filepath.Join(dir, name))) // the lab's directory may forbid execution
		}
	}
	return dir
}

// addAfterFile adds a file that lists a job's predecessors to a submission. It returns the file's name, or "" if the job
// has no predecessors.
func addAfterFile(to *waiter.Submission, j *labJob) string {
	if j.gating == nil || len(j.gating.after) == 0 {
		return ""
	}
	return to.AddFile([]byte(strings.Join(jobIDs(j.gating.after), "\n")))
}

// submit simulates one "treenode submit" command. The caller must have called prepare for each job.
func (h *home) submit(jobs []*labJob) {
	var all waiter.Submission
	for _, j := range jobs {
		o := &waiter.Order{Description: j.submission.description()}
		o.AfterFile = addAfterFile(&all, j)
		if script := j.submission.script; script != "" {
			o.ScriptFile = all.AddFile([]byte(script))
		}
		all.Orders = append(all.Orders, o)
	}
	h.send(jobs, &all)
}

// send completes the orders of jobs, gives them to the waiter, and judges the result.
func (h *home) send(jobs []*labJob, all *waiter.Submission) {
	l := h.lab
	env := []string{"LANG=C", "PATH=" + l.projectDir(), "COMMAND=" + jobs[0].name, "API_TOKEN=" + secret}
	all.Env = dispatch.Convert[[]byte](env)
	all.Connection.Env = []string{tokenVariable + "=" + jobs[0].fixedToken}
	for i, j := range jobs {
		s, o, own := j.submission, all.Orders[i], "VALUE="+j.name
		s.batch, s.env = jobs, append(slices.Clone(env), own)
		s.chooseDeath()
		o.Job.Env, o.Area, o.FixedToken = [][]byte{[]byte(own)}, l.projectDir(), j.fixedToken != ""
		must(dispatch.Log(o.Job.Log).Create(true))
		all.RemoveLogs = append(all.RemoveLogs, false) // otherwise a dead waiter would remove the logs
	}
	ctx, isKilled := h.commands, l.submitFraction > 0 && l.deaths.IntN(30) == 0
	if g := jobs[0].gating; g != nil && g.shell.killsCommands {
		isKilled = true
	}
	var err error
	l.unlocked(func() {
		err = all.Send(ctx, h.dial, func(string) {}, func(waiter.Accepted) error {
			l.locked(func() { h.accepted(jobs, !isKilled && ctx.Err() == nil) })
			if isKilled || ctx.Err() != nil {
				return errKilled
			}
			return nil
		})
	})
	for _, j := range jobs {
		j.submission.commandEnded(err)
	}
}

// accepted checks jobs that the waiter reports as stored. printed says whether the user gets their IDs.
func (h *home) accepted(jobs []*labJob, printed bool) {
	for _, j := range jobs {
		s := j.submission
		s.waiter.logf("is accepted")
		if !s.left && !s.gaveUp && s.durableOrder() == nil {
			h.lab.fail(durable, "%s is accepted, although its order is not stored durably", j)
		}
		if o := s.order(); o != nil {
			s.recorded = o.Recorded
		}
		s.admitted = s.admitted || printed
	}
	if h.process != nil {
		h.process.step()
	}
}

func (s *submission) commandEnded(err error) {
	j := s.job
	s.submitting = false
	switch {
	case err == nil:
	case errors.Is(err, errKilled): // the user cannot know whether the job will run
		j.lab.counts[countUnconfirmed]++
		s.withdrawn, j.canceled = true, true
		s.mustNotStart = !s.resumed && !s.replacing
		if !exists(s.orderPath()) {
			s.orderRemoved()
		}
	default:
		s.withdrawn, s.mustNotStart = true, true
		if s.durableOrder() != nil {
			j.lab.fail(atMostOnce, "%s is not submitted, but a power cut may bring its order back: %v", j, err)
		}
		if j == s.batch[0] && !slices.ContainsFunc(s.batch, j.asksForOtherThan) {
			s.stopWaiting(err)
		} else { // the error may be that of another job
			s.giveUp(err)
		}
		s.leaveWaiter()
	}
}

func (j *labJob) asksForOtherThan(other *labJob) bool {
	return !maps.Equal(j.needs(), other.needs()) || j.limit != other.limit
}

// mayFailAdmission reports whether a fault explains an error of "treenode submit" that does not come from the cluster.
func (s *submission) mayFailAdmission(err error) bool {
	j, h := s.job, s.home
	if errors.Is(err, lifecycle.ErrIDTaken) { // the real command would generate new IDs
		return s.resumed || j.retryOf != nil
	}
	if client.CodeOf(err) == wire.CodeForbidden {
		return !j.user.maySubmit() || j.user.changing.since(j.submitted)
	}
	if client.CodeOf(err) != "" {
		// A job that does not wait gets no claim on a machine that it avoids.
		return j.wait == 0 && s.avoids && isLackOfRoom(err)
	}
	hadFailure := slices.ContainsFunc(j.eligible, func(m *machine) bool { return !h.lastFailure[m].Before(j.submitted) })
	wasWithdrawn := s.resumed && s.hadOrderRemoved
	return hadFailure || wasWithdrawn || !h.wasFull.Before(j.submitted) || j.restored()
}

// checkRequest wraps lifecycle.CheckRequest. The checks treat its request as a separate job that is interrupted at once.
func (w *waiterProcess) checkRequest(ctx context.Context, c *client.Client, o *lifecycle.DispatchOptions) (err error) {
	err = errKilled
	w.unlessDead(func() {
		l, j := w.lab, w.lab.jobWithID(o.Job.ID)
		probe := &labJob{request: request{
			user: j.user, machine: w.home.machine, eligible: j.eligible, gpus: j.gpus, cpus: j.cpus, licence: j.licence,
			limit: j.limit, wait: o.Wait, grace: j.grace, asking: true, interrupted: true,
		}}
		l.register(probe)
		probe.fixedToken = j.fixedToken
		l.logf("%s tries its request as %s", j, probe)
		l.counts[countProbed]++
		j.submission.avoids = len(o.Request.Question.Avoid) > 0
		trial := *o
		trial.Details = &wire.ConsumerDetails{Login: j.user.name, Host: w.home.name, Command: probe.name}
		trial.Request.Details = trial.Details
		trial.Request.Question.Avoid = slices.Concat(o.Request.Question.Avoid, l.hostsWithoutJobs(j))
		l.unlocked(func() { err = lifecycle.CheckRequest(ctx, c, &trial) })
		probe.asking, probe.ended = false, time.Now()
	})
	return err
}
