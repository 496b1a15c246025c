package labsim

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the histories that combine the features of a submission. One user runs a pipeline of three stages with
// --copy, --requeue, --after and --max-running, under an idle limit, on machines with separate disks. After each failure
// the user retries, resubmits or dismisses jobs, until the pipeline has succeeded.
//
// One command runs at a time, and the seed decides how each ends. Machines reboot only between two commands, or in order to
// end one. So each start and each record has exactly one right result; pipeline_command_test.go has those checks.

const (
	// pipelineSeeds is set in the seeds of these histories.
	pipelineSeeds            = 1 << 55
	defaultPipelineHistories = 12

	pipelineParts = 3
	pipelineFor   = 20 * time.Second
	// maxReboot is long enough for the cluster to take the machine out of service, and for the waiter to check it again.
	maxReboot = 2 * time.Minute

	countRetriedInCopy = "retries took a new copy"
	countResubmitted   = "jobs were repeated by a new submission"
	countAged          = "files of waiting jobs outlasted their 30 days"
)

var pipelineEvent = event{"pipeline", 1, 1, playPipeline}

func TestPipeline(t *testing.T) {
	if underRace {
		t.Skip("the idle limit takes too long")
	}
	wanted := []string{countRetried, countRetriedInCopy, countResubmitted, countDismissed, countAged, countPartWaited, countRetryWaited, countSuccessorWaited, string(atAnyStep)}
	for _, f := range slices.Concat(interruptions, setbacks, []fate{idles}) {
		wanted = append(wanted, string(f))
	}
	playSeeds(t, pipelineSeeds, defaultPipelineHistories, wanted)
}

func (p *plan) hasPipeline() bool { return p.seed&pipelineSeeds != 0 }

// usePipelineSteps replaces the plan if the seed is one of pipelineSeeds.
func (p *plan) usePipelineSteps() {
	if p.hasPipeline() {
		*p = plan{seed: p.seed, nodes: 1, machines: min(p.machines, 3), people: 3, fair: p.fair}
		p.steps = []step{{event: &pipelineEvent, stream: 1, needed: true}}
	}
}

// pipeline is the work of one user. It implements workload.
type pipeline struct {
	*action
	home  *home
	tasks []*pipelineTask
	// version is the content of the project's only file.
	version string
	// usesEach is set if the jobs of a stage differ in --each, and not in a variable.
	usesEach bool
	// running is the job whose command runs, or nil.
	running *taskJob
	// deadline is when the next command must have started, unless all jobs have ended.
	deadline time.Time
	// The waiter dies when stepsLeft reaches zero, but not while the user is submitting.
	stepsLeft  int
	submitting bool
}

// pipelineTask is a piece of work that must succeed once, or be dismissed. Its stage is the --name of its jobs.
type pipelineTask struct {
	name, stage string
	after       []*pipelineTask
	limit       time.Duration
	// fates are the ends of its next commands. The command after those succeeds.
	fates     []fate
	job       *taskJob // the latest attempt
	dismissed bool
}

func (t *pipelineTask) isSettled() bool { return t.dismissed || t.job.fate == succeeds }

func (p *pipeline) project() string { return p.home.localDir() + "project" }

func (p *pipeline) editCode() {
	p.version += "+"
	must(os.WriteFile(p.project()+"/code", []byte(p.version), 0o600))
}

func (p *pipeline) step() {
	p.stepsLeft--
	if p.stepsLeft <= 0 && !p.submitting {
		p.counts[string(atAnyStep)]++
		p.stepsLeft = p.deaths.IntN(400)
		p.killWaiter()
	}
}

func (p *pipeline) killWaiter() {
	p.home.killWaiter()
	p.deadline = p.deadline.Add(5 * lease) // see waiterAbsence
}

func (p *pipeline) addTask(name, stage string, after ...*pipelineTask) *pipelineTask {
	t := &pipelineTask{name: name, stage: stage, after: after, limit: pipelineFor}
	fates := slices.Concat(interruptions, setbacks)
	t.fates = []fate{fates[(p.seed+3*uint64(len(p.tasks)))%uint64(len(fates))]} // consecutive seeds give each task each fate
	for range p.IntN(3) {
		t.fates = append(t.fates, pick(p.Rand, fates))
	}
	p.tasks = append(p.tasks, t)
	return t
}

// submit is "treenode submit" for one task. It must replace the task's earlier job, if there is one.
func (p *pipeline) submit(t *pipelineTask) {
	o := &waiter.Order{Area: p.project(), Description: order.Description{
		Job:     order.Job{ID: jobid.New(), Part: 1, Lease: lease, For: t.limit, Grace: partGrace, Args: [][]byte{[]byte("train")}, Dir: []byte(p.project())},
		Request: wire.FindClaim{Name: t.stage, Question: oneGPU}, Wait: -1, Requeue: pipelineParts - 1, MaxRunning: 1,
	}}
	var env, after []string
	if p.usesEach {
		o.Values = []order.Value{{Name: "task", Text: []byte(t.name)}}
	} else if t.stage != t.name {
		env = []string{"TASK=" + t.name}
	}
	if len(t.after) > 0 {
		after = []string{t.after[0].stage}
	}
	replaced := cmp.Or(t.job, &taskJob{}).id
	t.job = &taskJob{task: t, id: o.Job.ID, version: p.version}
	p.happens("%s is submitted, with the fates %q", t.job, t.fates)
	_, err := p.home.runBatch(env, func(ctx context.Context, caller submit.Caller, b *submit.Batch) error {
		o.Details = &caller.Details
		if err := b.SetPredecessors(ctx, o, after); err != nil {
			return err
		}
		project, err := b.SetCopy(ctx, o, true, nil)
		must(err)
		earlier, err := b.FindEarlier(ctx, o)
		if err != nil {
			return err
		}
		b.Add(o, filepath.Join(project.LogDir(), o.Job.ID+".log"))
		earlier.MarkRepeats()
		if err := p.send(b); err != nil {
			return err
		}
		earlier.Settle(ctx)
		return nil
	})
	if err != nil || o.RetryOf != replaced {
		p.fail(accurate, "%s is submitted in place of %q, with the error %v; want it in place of %q", t.job, o.RetryOf, err, replaced)
	}
}

// send gives a batch to the waiter. The caller must not hold the lab's mutex.
func (p *pipeline) send(b *submit.Batch) error {
	for _, o := range b.Orders {
		must(o.Job.Copy.CreateLog(string(o.Job.Log), 0))
		b.RemoveLogs = append(b.RemoveLogs, false)
	}
	return b.Send(p.ctx, p.home.dial, func(string) {}, func(waiter.Accepted) error { return nil })
}

// retry is "treenode retry" for all stages. It must replace exactly the jobs of the given tasks.
func (p *pipeline) retry(tasks []*pipelineTask, newCopy bool) {
	options := submit.RetryOptions{Refs: p.stages(), NewCopy: newCopy}
	for _, t := range filter(tasks, func(t *pipelineTask) bool { return t.job.fate == losesPower }) {
		options.Refs = append(options.Refs, t.job.id) // a lost job needs its ID
	}
	plan, _, err := p.home.planRetry(options)
	if err != nil {
		p.fail(durable, "the pipeline cannot be retried: %v", err)
		return
	}
	if len(plan.Orders) != len(tasks) {
		p.fail(atMostOnce, "%d jobs are retried, want %d", len(plan.Orders), len(tasks))
	}
	for _, t := range tasks {
		old := t.job
		o := pickFirst(plan.Orders, func(o *waiter.Order) bool { return o.RetryOf == old.id })
		if o == nil {
			p.fail(accurate, "%s is not retried", old)
			return
		}
		t.job = &taskJob{task: t, id: o.Job.ID, version: p.version}
		if !newCopy {
			t.job.version, t.job.checkpoint = old.version, old.checkpoint
			t.job.ended = old.ended
		}
		p.happens("%s replaces %s, --copy: %t", t.job, old, newCopy)
	}
	p.unlocked(func() { err = p.send(plan.Batch) })
	if err != nil {
		p.fail(served, "the retries are not accepted: %v", err)
	}
}

func (p *pipeline) stages() (names []string) {
	for _, t := range p.tasks {
		names = append(names, t.stage)
	}
	return slices.Compact(names)
}

// repair does what a user may do once all jobs have ended, and those of the given tasks have not succeeded.
func (p *pipeline) repair(tasks []*pipelineTask, choice uint64) {
	first := tasks[0]
	hasPeer := slices.ContainsFunc(p.tasks, func(t *pipelineTask) bool { return t.stage == first.stage && t.job.fate == succeeds })
	if hasPeer && p.seed%2 == 1 {
		p.happens("%s is dismissed", first.job)
		p.do(p.home.user, func(ctx context.Context, c *client.Client) error {
			_, err := c.DismissJobs(ctx, wire.JobSelection{Jobs: []string{first.job.id}})
			return err
		})
		first.dismissed, tasks = true, tasks[1:]
		p.counts[countDismissed]++
	}
	p.editCode()
	switch choice % 4 {
	case 2:
		for i := 1; i < len(tasks); i++ {
			if tasks[i].stage == tasks[i-1].stage { // the oldest failure is then the wrong one to replace
				tasks[i], tasks[i-1] = tasks[i-1], tasks[i]
			}
		}
		for _, t := range tasks {
			p.submit(t)
			p.counts[countResubmitted]++
		}
	case 1:
		p.retry(tasks, true)
		p.counts[countRetriedInCopy]++
	default:
		p.retry(tasks, false)
		p.counts[countRetried]++
	}
}

// do runs a command that must succeed, because no node fails in these histories.
func (p *pipeline) do(user *person, f func(context.Context, *client.Client) error) {
	if err := p.command(user, f); err != nil {
		p.fail(served, "a command of %s has failed: %v", user.name, err)
	}
}

// reboot turns a machine off, and lets it return later. Its disk has had the time to store everything.
func (p *pipeline) reboot(m *machine) {
	length := between(p.Rand, lease, maxReboot)
	p.happens("%s is off for %v", m, length)
	p.deadline = p.deadline.Add(length)
	p.home.durable = p.home.files()
	over := m.unreachable.begin()
	m.killPrograms()
	m.powerOff()
	p.spawn(func() {
		defer over()
		if p.sleep(length) {
			m.boot()
		}
	})
}

// ageFiles makes the files of the waiting jobs 31 days old, together with an unused file, and restarts the waiter. Only
// the unused file may be pruned.
func (p *pipeline) ageFiles() {
	h := p.home
	unused := filepath.Join(h.dir, "files", "unused")
	must(os.WriteFile(unused, nil, 0o600))
	files, old := h.files(), time.Now().AddDate(0, 0, -31)
	must(os.Chtimes(unused, old, old))
	var used []string
	for path := range files {
		namesFile := func(t *pipelineTask) bool {
			return bytes.Contains(files[filepath.Join(h.dir, t.job.id+".json")], []byte(filepath.Base(path)))
		}
		if filepath.Dir(path) == filepath.Dir(unused) && slices.ContainsFunc(p.tasks, namesFile) {
			must(os.Chtimes(path, old, old))
			used = append(used, path)
		}
	}
	p.happens("the waiter's files are 31 days old")
	p.killWaiter()
	for p.sleep(time.Second) && exists(unused) {
		p.checkDeadline()
	}
	if gone := filter(used, func(path string) bool { return !exists(path) }); len(gone) > 0 {
		p.fail(durable, "%q are pruned, although jobs need them", gone)
	}
	p.counts[countAged] += len(used)
}

func (p *pipeline) checkDeadline() {
	if time.Now().After(p.deadline) {
		p.fail(served, "the pipeline makes no progress: %+v", filter(p.records(), func(r wire.Job) bool { return !r.Ended() }))
	}
}

// records returns the jobs for which "treenode wait" would wait.
func (p *pipeline) records() (jobs []wire.Job) {
	selection := wire.JobSelection{Mine: true, Jobs: p.stages()}
	p.do(p.home.user, func(ctx context.Context, c *client.Client) error {
		list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		if err == nil {
			jobs, err = submit.WithoutDismissed(list.Jobs, selection.Jobs)
		}
		return err
	})
	return filter(jobs, func(r wire.Job) bool { return r.RetriedAs == "" })
}

// hasEnded checks the records, and reports whether all jobs have ended.
func (p *pipeline) hasEnded() bool {
	records, tasks := p.records(), filter(p.tasks, func(t *pipelineTask) bool { return !t.dismissed })
	if len(records) != len(tasks) {
		p.fail(accurate, "%d jobs count, want %d: %+v", len(records), len(tasks), records)
	}
	ended := filter(records, func(r wire.Job) bool { return r.Ended() })
	for _, record := range ended {
		if j := p.job(record.ID); j != nil {
			p.checkEnd(j, &record)
		}
	}
	return len(ended) == len(records)
}

// job returns the latest attempt of a task by its ID. For any other job, it fails the history and returns nil.
func (p *pipeline) job(id string) *taskJob {
	t := pickFirst(p.tasks, func(t *pipelineTask) bool { return t.job != nil && t.job.id == id })
	if t == nil {
		p.fail(atMostOnce, "job %s is offered or counts, although it has been replaced", id)
		return nil
	}
	return t.job
}

// round runs the user's commands, and waits until all jobs have ended and the user's machine is on.
func (p *pipeline) round(commands func()) {
	p.submitting, p.deadline = true, time.Now().Add(maxReboot+maxPartGap)
	commands()
	p.sleep(time.Second) // until then, the waiter may not know that the last command has printed its ID
	p.submitting = false
	if p.IntN(2) == 0 && p.ctx.Err() == nil {
		p.ageFiles()
	}
	for p.sleep(5*time.Second) && (!p.hasEnded() || p.home.host == "") {
		p.checkDeadline()
	}
}

// playPipeline plays a whole history. One in four has an idle job, which takes half an hour.
func playPipeline(a *action) {
	defer a.cancel()
	user := pickFirst(a.people, (*person).maySubmit)
	if user == nil {
		return
	}
	p := &pipeline{action: a, home: a.homeOf(user, a.machines[0]), usesEach: a.seed%2 == 0, stepsLeft: a.IntN(400)}
	p.home.workload = p
	for _, m := range a.machines {
		must(os.Mkdir(m.localDir(), 0o700))
	}
	must(os.Mkdir(p.project(), 0o700))
	p.editCode()
	prepare := p.addTask("prepare", "prepare")
	p.addTask("plot", "plot", p.addTask("small", "train", prepare), p.addTask("large", "train", prepare))
	if a.seed%4 == 0 {
		t := pick(a.Rand, p.tasks)
		t.limit, t.fates = 0, append([]fate{idles}, filter(t.fates, func(f fate) bool { return f != timesOut })...)
	}
	p.do(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.SetUserLimit(ctx, user.name, client.IdleClass, int64(idleLimit/time.Second))
		return err
	})
	if a.seed%3 > 0 { // the pipeline then begins on another machine than the user's
		p.occupy(p.home.machine)
	}
	p.round(func() {
		for _, t := range p.tasks {
			p.submit(t)
		}
	})
	// The seed chooses the first repair, so that eight consecutive seeds resubmit a whole stage with and without --each.
	for choice := a.seed / 2; a.ctx.Err() == nil; choice = a.Uint64() {
		left := filter(p.tasks, func(t *pipelineTask) bool { return !t.isSettled() })
		if len(left) == 0 {
			return
		}
		p.round(func() { p.repair(left, choice) })
	}
}

// occupy lets another user wait for all GPUs of a machine, and claim them for a few seconds.
func (p *pipeline) occupy(m *machine) {
	find := wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: int64(len(m.gpus))}, Below: m.name}, ForSeconds: 5}
	p.do(p.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.ClaimInTurn(ctx, find, time.Hour, nil)
		return err
	})
}
