package labsim

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the histories with --requeue. The observer expects a job to start once, so these histories have their own
// seeds and checks. One user submits a few trainings through the real waiter. The waiter dies at random steps, even during
// other faults. Of the other checks, only the checks of the log apply.

const (
	// requeueSeeds is set in the seeds of these histories.
	requeueSeeds            = 1 << 47
	defaultRequeueHistories = 8

	partGrace = 4 * time.Second
	// maxPartGap is the longest time without the start of a part, once the faults are over. It allows for a running part,
	// an absent waiter and an avoided machine.
	maxPartGap = 4 * time.Minute

	countAfterLimit    = "parts followed a time limit"
	countAfterDrain    = "parts followed a drain"
	countAfterShutdown = "parts followed a shutdown"
	countAfterPowerCut = "parts followed a power cut"
	countAfterLoss     = "parts followed a lost claim"
)

var requeueEvent = event{"trainings with --requeue", 1, 1, playRequeue}

func TestRequeue(t *testing.T) {
	playSeeds(t, requeueSeeds, defaultRequeueHistories, []string{countAfterLimit, countAfterDrain, countAfterShutdown, countAfterPowerCut, string(atAnyStep)})
}

func (p *plan) hasTrainings() bool { return p.seed&requeueSeeds != 0 }

// useRequeueSteps replaces the steps if the seed is one of requeueSeeds.
func (p *plan) useRequeueSteps() {
	if p.hasTrainings() {
		p.steps = []step{{event: &requeueEvent, stream: 1, needed: true}}
	}
	if p.hasTrainings() && p.seed&absenceSeeds != 0 {
		p.nodes, p.machines = 1, 2
		p.steps[0].event = &absenceScenes[p.seed%uint64(len(absenceScenes))]
	}
}

// trainings are the jobs with --requeue of one home. They implement workload.
type trainings struct {
	*home
	all []*training
	// stepsLeft counts down to the waiter's next death.
	stepsLeft      int
	faultsDisabled bool
	// disturbed counts the faults that can lose a part's outcome, or stop it before its command starts.
	disturbed outage
	lastStart time.Time
}

// training is a job with --requeue.
type training struct {
	*trainings
	id       string
	maxParts int
	// In part finalPart and later parts, the command exits by itself with code. finalPart may exceed maxParts.
	finalPart, code int
	// below, if set, is the only machine of the training. onFirstStart may be nil.
	below        string
	onFirstStart func()
	// latest is the part that has started last.
	latest *part
	// canceling is set once the user has tried to cancel the job, and canceled is when that was acknowledged.
	canceling bool
	canceled  time.Time
}

func (t *training) String() string { return "training " + t.id }

// part is the program that has got an offer of a training. It implements lifecycle.Processes.
type part struct {
	*program
	training *training
	number   int
	sigterm  chan struct{}
	// ended is zero while the command runs. Afterwards, interruption says what stopped the command, as a key of counts. It
	// is "" if the command has ended by itself.
	ended        time.Time
	interruption string
}

func (p *part) runs() bool { return p != nil && p.ended.IsZero() }

// step kills the waiter from time to time.
func (ts *trainings) step() {
	ts.stepsLeft--
	if ts.stepsLeft > 0 || ts.faultsDisabled || ts.process == nil {
		return
	}
	l := ts.lab
	l.counts[string(atAnyStep)]++
	ts.stepsLeft = l.deaths.IntN(80)
	pick(l.deaths, []func(){ts.killWaiter, ts.losePower})()
}

func (ts *trainings) submitRandom(a *action) {
	t := &training{trainings: ts, id: jobid.New(), maxParts: 3 + a.IntN(6), finalPart: 3 + a.IntN(6), code: a.IntN(2)}
	t.submit(a, seconds(a.Rand, 5, 45))
}

func (t *training) submit(a *action, limit time.Duration) {
	ts := t.trainings
	ts.all = append(ts.all, t)
	dir := a.projectDir()
	o := &waiter.Order{Area: dir, Description: order.Description{
		Job: order.Job{
			ID: t.id, Part: 1, Lease: lease, For: limit, Grace: partGrace, Args: [][]byte{[]byte("train")},
			Dir: []byte(dir), Log: []byte(filepath.Join(dir, t.id+".log")), Needs: order.NeedsOf("train", dir, []string{"PATH=" + dir}),
		},
		Request: wire.FindClaim{Question: oneGPU}, Details: &wire.ConsumerDetails{Login: ts.user.name}, Wait: -1, Requeue: t.maxParts - 1,
	}}
	o.Request.Question.Below = t.below
	a.happens("%s has %d parts of %v, and exits with %d in part %d", t, t.maxParts, o.Job.For, t.code, t.finalPart)
	must(dispatch.Log(o.Job.Log).Create(true))
	env := dispatch.Convert[[]byte]([]string{"NAME=" + t.id, "KEY=" + t.id}) // KEY is a secret, which the waiter stores differently
	submission := waiter.Submission{Orders: []*waiter.Order{o}, Env: env, RemoveLogs: []bool{false}}
	a.unlocked(func() {
		must(submission.Send(a.ctx, ts.dial, func(string) {}, func(waiter.Accepted) error { return nil }))
	})
}

// accept is login.Run for a training.
func (ts *trainings) accept(ctx context.Context, m *machine, start *dispatch.Start) (declined *lifecycle.Declined, err error) {
	l, t := ts.lab, pickFirst(ts.all, func(t *training) bool { return t.id == start.ID })
	job := &labJob{request: request{lab: l, name: t.String(), user: ts.user, machine: m}, id: t.id}
	p := &part{program: job.newProgram(m), training: t, sigterm: make(chan struct{}, 1)}
	declined, err = p.acceptPart(ctx, start, p, ts.step, func() {})
	if !ts.faultsDisabled && l.submissions.IntN(8) == 0 {
		return nil, errBroken
	}
	return declined, err
}

// Run implements lifecycle.Processes. The command uses its whole grace period.
func (p *part) Run(command process.Command, control process.Control) (result process.Result, _ error) {
	t := p.training
	p.number, _ = strconv.Atoi(variable(command.Env, process.PartVariable))
	p.unlessKilled(func() { p.begin(command.Env) })
	control.Started()
	var finished <-chan time.Time
	if p.number >= t.finalPart {
		finished = time.After(2 * time.Second)
	}
	interruption := ""
	select {
	case <-finished:
		result = process.Result{Cause: process.Exited, Code: t.code}
	case <-p.sigterm:
		result, interruption = process.Result{Cause: process.Exited, Terminated: true}, countAfterShutdown
	case stop := <-control.Stops:
		sleep.For(p.ctx, stop.Grace)
		result = stop.Result
		interruption = map[process.Cause]string{process.Expired: countAfterLimit, process.Canceled: countAfterDrain, process.Lost: countAfterLoss}[result.Cause]
	case <-p.ctx.Done():
	}
	p.unlessKilled(func() {
		p.ended, p.interruption = time.Now(), interruption
		p.logf("ends part %d: %+v", p.number, result)
	})
	return result, nil
}

// begin checks the start of a part's command.
func (p *part) begin(env []string) {
	t, l := p.training, p.job.lab
	p.logf("starts part %d on %s", p.number, p.machine)
	previous := cmp.Or(t.latest, &part{ended: l.start})
	switch certain := !t.disturbed.since(previous.ended); {
	case previous.runs():
		l.fail(exclusive, "%s starts part %d while part %d runs", t, p.number, previous.number)
	case p.number <= previous.number, p.number > t.maxParts:
		l.fail(atMostOnce, "%s starts part %d of %d after part %d", t, p.number, t.maxParts, previous.number)
	case certain && p.number != previous.number+1:
		l.fail(durable, "%s skips from part %d to part %d", t, previous.number, p.number)
	case certain && t.latest != nil && previous.interruption == "":
		l.fail(atMostOnce, "%s is continued, although its command has ended by itself", t)
	case t.canceled.After(l.restoredAt) && p.started.After(t.canceled):
		l.fail(atMostOnce, "%s is continued after its cancellation", t)
	case variable(env, "NAME") != t.id || variable(env, "KEY") != t.id:
		l.fail(accurate, "%s has the variables %q in part %d, want those of its submission", t, env, p.number)
	}
	l.counts[previous.interruption]++
	t.latest, t.lastStart = p, time.Now()
	if p.number == 1 && t.onFirstStart != nil {
		t.onFirstStart()
	}
}

// isOver checks a training's record, and reports whether nothing more is to be expected of the job.
func (t *training) isOver() bool {
	l, last := t.lab, cmp.Or(t.latest, &part{ended: t.lab.start})
	text, _ := os.ReadFile(filepath.Join(t.dir, t.id+".json"))
	o := parseOrder(text)
	id, _ := tree.ParseJobID(t.id)
	record, ok := l.journal.latest().state.Job(id)
	if !ok {
		return false
	}
	number, _ := record.Parts()
	isLast := int(number) == t.maxParts
	if !record.State.Ended() {
		// A restore can undo an end or a start, and the last part is lost after a power cut, as any job is.
		undone := last.ended.Before(l.restoredAt) && (o == nil || o.Started)
		return !last.runs() && (undone || (isLast && o == nil && t.disturbed.since(last.ended)))
	}
	want := tree.JobTimeout
	if last.interruption == "" {
		want = []tree.JobState{tree.JobDone, tree.JobFailed}[t.code]
	}
	switch {
	case t.canceling, isLast && t.disturbed.since(last.ended):
	case last.runs(), last.interruption != "" && !isLast:
		l.fail(durable, "%s has ended in part %d of %d as %s: %s", t, number, t.maxParts, record.State, record.Reason)
	case record.State != want && !t.disturbed.since(last.ended):
		l.fail(accurate, "%s has ended as %s, want %s", t, record.State, want)
	}
	return o == nil && !last.runs()
}

// reboot cuts the power of a machine for a while.
func (ts *trainings) reboot(a *action, m *machine, length time.Duration) {
	a.happens("%s is off for %v", m, length)
	defer m.unreachable.begin()()
	m.killPrograms()
	for _, t := range filter(ts.all, func(t *training) bool { return t.latest.runs() && t.latest.machine == m }) {
		t.latest.ended, t.latest.interruption = time.Now(), countAfterPowerCut
	}
	m.powerOff()
	if a.sleep(length) {
		m.boot()
	}
}

// drain stops the running part as "treenode drain --release" does. If forced, it does not wait for the grace period.
func (t *training) drain(a *action, forced bool) {
	selection := wire.JobSelection{Jobs: []string{t.id}, States: []string{wire.JobRunning}}
	err := a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		if err != nil || len(list.Jobs) == 0 {
			return err
		}
		_, err = c.CancelJobsWith(ctx, wire.CancelRequest{JobSelection: selection, Requeue: true})
		if err == nil && forced {
			_, err = c.Release(ctx, list.Jobs[0].Consumer)
		}
		return err
	})
	a.happens("%s is drained, forced: %t, error: %v", t, forced, err)
}

func (t *training) cancel(a *action) {
	a.happens("%s is canceled", t)
	t.canceling = true
	err := a.command(t.user, func(ctx context.Context, c *client.Client) error {
		_, err := c.CancelJobsWith(ctx, wire.CancelRequest{JobSelection: wire.JobSelection{Jobs: []string{t.id}}})
		return err
	})
	if err == nil {
		t.canceled = time.Now()
	}
}

// faults returns what can happen to a running part.
func (p *part) faults(a *action) []func() {
	t, length := p.training, between(a.Rand, time.Second, 7*lease)
	return []func(){
		func() { t.drain(a, a.IntN(2) == 0) },
		func() { t.reboot(a, p.machine, length) },
		func() { a.cutMachine(p.machine, length) },
		func() { p.sigterm <- struct{}{} },
		func() { pick(a.Rand, t.all).cancel(a) },
		func() { backUpAndRestore(a) },
		func() {
			a.spawn(func() { t.drain(a, a.IntN(2) == 0) })
			a.cutMachine(p.machine, length)
		},
		func() { a.restartSome(true, true) },
	}
}

// playRequeue plays a whole history. The seed chooses the first fault, so that eight consecutive seeds cover all faults.
func playRequeue(a *action) {
	defer a.cancel()
	user := cmp.Or(pickFirst(a.people, (*person).maySubmit), a.admin)
	ts := &trainings{home: a.homeOf(user, a.machines[0]), faultsDisabled: true}
	ts.home.workload = ts
	for range 3 {
		ts.submitRandom(a)
	}
	a.sleep(time.Second) // until then, the waiter may not know that the last command has printed its ID
	ts.faultsDisabled, ts.stepsLeft = false, a.IntN(80)
	for i := uint64(0); i < 5 && a.sleep(between(a.Rand, time.Second, 3*time.Second)); i++ {
		if t := pickIf(a.Rand, ts.all, func(t *training) bool { return t.latest.runs() }); t != nil {
			faults, over := t.latest.faults(a), ts.disturbed.begin()
			faults[(a.seed+i*a.Uint64())%uint64(len(faults))]()
			a.sleep(lease + partGrace) // leave time for the part to notice the fault
			over()
		}
		a.sleep(between(a.Rand, 0, 2*lease))
	}
	ts.faultsDisabled, ts.lastStart = true, time.Now()
	for a.sleep(time.Second) {
		left := filter(ts.all, func(t *training) bool { return !t.isOver() })
		if len(left) == 0 {
			return
		}
		if time.Since(ts.lastStart) > maxPartGap {
			a.fail(served, "%s has neither ended nor been continued for %v", left[0], maxPartGap)
		}
	}
}
