package labsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the scenes with --after and --max-running.

const (
	countFollowed = "jobs started after their predecessors"
	countCapped   = "jobs took the last place of their name while others were deferred"

	countAfterFailed   = "jobs were canceled after one that had failed"
	countAfterTimeout  = "jobs were canceled after one whose time was over"
	countAfterCanceled = "jobs were canceled after one that was canceled"
	countAfterLost     = "jobs were canceled after one that was lost"
)

// gateCounts must each happen in the default histories of TestSubmitted.
var gateCounts = []string{
	countProbed, countAboveLimit, countFollowed, countCapped,
	countAfterFailed, countAfterTimeout, countAfterCanceled, countAfterLost,
	string(beforeRecord), string(afterRecord), string(whileDeferred), string(afterRelease),
}

var (
	chainScene = event{"chain of jobs", 1, 1, chainOfJobs}
	sweepScene = event{"sweep with a cap", 1, 1, cappedSweep}
	// The seed selects one of gateScenes. Their number differs from seedCycle, so that each scene is combined with every
	// event of that cycle.
	gateScenes = []*event{&sweepScene, &chainScene, &chainScene, &sweepScene, &chainScene, {"cancel a deferred job", 1, 1, cancelDeferredJob}}
	gateFaults = []string{
		"election", "restart of all nodes", "node cut off", "machine cut off", "machine loses power", "back up and restore",
	}
)

// addGateSteps adds one of gateScenes to each history of TestSubmitted, and a fault to half of them.
func (p *plan) addGateSteps(end time.Duration) {
	if p.seed&submitSeeds == 0 {
		return
	}
	const stream = 1 << 24
	r := newRandom(p.seed, stream)
	at := between(r, 0, pick(r, []time.Duration{time.Second, end/2 + time.Second}))
	scene := gateScenes[p.seed%uint64(len(gateScenes))]
	p.steps = append(p.steps, step{at: at, event: scene, stream: stream + 1})
	if r.IntN(2) == 0 {
		fault := pick(r, filter(events, func(e event) bool { return slices.Contains(gateFaults, e.name) }))
		p.steps = append(p.steps, step{at: at + between(r, 0, lease), event: &fault, stream: stream + 2})
	}
}

// newShell returns a shell of the user on some machine.
func (a *action) newShell(user *person) *shell {
	w := &shell{home: a.homeOf(a.submitter(user), pick(a.Rand, a.machines))}
	if a.IntN(4) == 0 {
		w.fixedToken = w.user.token
	}
	return w
}

// newGatedJob returns a short job. Most ask for a CPU, so that several can run at once.
func (a *action) newGatedJob(g gating) *labJob {
	j := a.sceneJob(1, between(a.Rand, time.Second, 8*time.Second), 0)
	j.user, j.gating = g.shell.user, &g
	if a.IntN(4) > 0 {
		j.gpus, j.cpus = 0, 1
	}
	return j
}

// submitGated submits jobs with one command, waits for that command, and reports whether the jobs were accepted.
func (a *action) submitGated(jobs ...*labJob) bool {
	h := jobs[0].gating.shell.home
	if !h.on {
		return false
	}
	for _, j := range jobs {
		a.prepare(j, h, j.eligible == nil)
		a.spawn(func() { a.cancelIfStuck(j) })
	}
	h.submit(jobs)
	return jobs[0].isAdmitted()
}

// newSweep returns jobs that ask for the same resources, as those of --each do.
func (a *action) newSweep(g gating, n int) (jobs []*labJob) {
	for i := range n {
		jobs = append(jobs, a.newGatedJob(g))
		jobs[i].gpus, jobs[i].cpus = jobs[0].gpus, jobs[0].cpus
	}
	return jobs
}

// chainOfJobs submits one job that succeeds, two jobs that do not, and a successor of each. A last job comes after some of
// these jobs.
func chainOfJobs(a *action) {
	user := pick(a.Rand, a.people)
	shells := []*shell{a.newShell(user), a.newShell(user)}
	newJob := func(after ...*labJob) *labJob {
		return a.newGatedJob(gating{shell: shells[a.IntN(4)/3], after: filter(after, (*labJob).isAdmitted)})
	}
	ends := []string{wire.JobFailed, wire.JobTimeout, wire.JobCanceled, wire.JobLost}
	a.Shuffle(len(ends), func(i, k int) { ends[i], ends[k] = ends[k], ends[i] })
	var all []*labJob
	for _, end := range []string{wire.JobDone, ends[0], ends[1]} {
		first := newJob()
		if a.submitToEndAs(first, end) {
			next := newJob(first)
			a.submitGated(next)
			all = append(all, first, next)
		}
	}
	if len(all) > 0 {
		a.submitGated(newJob(all[1], pick(a.Rand, all[:1+a.IntN(len(all))])))
	}
}

// submitToEndAs is submitGated for a job that ends in the given state, unless a fault comes first.
func (a *action) submitToEndAs(j *labJob, state string) bool {
	if state == wire.JobFailed {
		j.gating.code = 1
	}
	if state == wire.JobTimeout {
		j.length, j.limit, j.hangs = time.Minute, seconds(a.Rand, 3, 6), false
	}
	if !a.submitGated(j) {
		return false
	}
	if state == wire.JobCanceled {
		a.cancelSoon(j)
	}
	if state == wire.JobLost {
		a.killSoon(j)
	}
	return true
}

// cappedSweep submits jobs of one name with --max-running, and one that comes after them.
func cappedSweep(a *action) {
	w := a.newShell(pick(a.Rand, a.people))
	g := gating{shell: w, label: fmt.Sprint(sharedPrefix, len(a.jobs)), maxRunning: 1 + a.IntN(2)}
	var all []*labJob
	for range 2 {
		if jobs := a.newSweep(g, 2+a.IntN(2)); a.submitGated(jobs...) {
			all = append(all, jobs...)
		}
		a.sleep(pick(a.Rand, []time.Duration{0, 0, time.Second}))
	}
	if len(all) == 0 {
		return
	}
	a.submitGated(a.newGatedJob(gating{shell: w, after: all}))
	if a.IntN(3) == 0 {
		a.cancelSoon(pick(a.Rand, all))
	}
}

// cancelDeferredJob cancels a job shortly before its predecessor ends. The machine is full, so the job would otherwise have
// to wait in the queue.
func cancelDeferredJob(a *action) {
	w := a.newShell(pick(a.Rand, a.people))
	a.fillSceneMachine(30 * time.Second)
	first := a.newGatedJob(gating{shell: w})
	first.gpus, first.cpus, first.length = 0, 1, 5*time.Second
	if !a.submitGated(first) || !a.awaitStart(first) {
		return
	}
	j := a.newGatedJob(gating{shell: w, after: []*labJob{first}})
	j.gpus, j.cpus, j.eligible = a.wholeMachine(), 0, []*machine{a.sceneMachine()}
	if a.submitGated(j) {
		a.cancelAsAdmin(j)
	}
}

// cancelSoon cancels a job, which may be deferred, in the queue or running by then.
func (a *action) cancelSoon(j *labJob) {
	delay := between(a.Rand, 0, 4*time.Second)
	a.background(func() {
		if a.sleep(delay) && j.alive() {
			a.cancelAsAdmin(j)
		}
	})
}

// killSoon kills the supervisor of a job once it runs, so that the job is lost.
func (a *action) killSoon(j *labJob) {
	a.background(func() {
		if a.awaitStart(j) {
			a.happens("%s: its supervisor is killed", j)
			j.kill()
		}
	})
}

// awaitStart waits for up to a minute until a job runs, and reports whether it does.
func (l *lab) awaitStart(j *labJob) bool {
	for began := time.Now(); j.alive() && !j.running() && time.Since(began) < time.Minute; {
		if !l.sleep(500 * time.Millisecond) {
			return false
		}
	}
	return j.running()
}

func (l *lab) cancelAsAdmin(j *labJob) {
	j.stopAsked, j.canceled = true, true
	var resp wire.CanceledJobs
	sent := time.Now()
	err := l.command(l.admin, func(ctx context.Context, c *client.Client) (err error) {
		resp, err = c.CancelJobsWith(ctx, wire.CancelRequest{Jobs: []string{j.id}})
		return err
	})
	l.logf("cancellation of %s: %+v, %v", j, resp, err)
	if len(resp.Waiting)+len(resp.Running) > 0 {
		j.stopAcknowledged = sent
	}
}

// cancelIfStuck watches a job until the history ends. It cancels the job if it is listed as waiting although its processes
// have exited, as after a restore. The job's successors wait until somebody cancels it.
func (l *lab) cancelIfStuck(j *labJob) {
	for l.sleep(3 * lease) {
		if !j.hasProgram() && time.Since(j.ended) > lease && l.observer.jobs[j.id].State == wire.JobWaiting {
			l.cancelAsAdmin(j)
		}
	}
}
