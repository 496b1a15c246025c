package labsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the scenes with "treenode retry" and "treenode dismiss". Production code chooses the jobs and makes their
// new descriptions. This file decides which jobs replace their predecessors.

const (
	countRetried   = "jobs were retried"
	countDismissed = "jobs were dismissed"
	countUndone    = "jobs were not retried, because a restore had undone their start or their retry"
)

// attempt is what the checks know of a job's retries.
type attempt struct {
	// retryOf is the job that this one replaces, or nil.
	retryOf *labJob
	// dismissedAt is when a successful dismissal of the job was sent.
	dismissedAt time.Time
}

func (j *labJob) firstAttempt() *labJob {
	if j.retryOf == nil {
		return j
	}
	return j.retryOf.firstAttempt()
}

// failingSweep submits a sweep of which some jobs fail, and a job that comes after it. All have the returned name.
func (a *action) failingSweep(sh *shell, maxRunning int) (name string) {
	g := gating{shell: sh, label: fmt.Sprint(sharedPrefix, len(a.jobs)), maxRunning: maxRunning}
	jobs := a.newSweep(g, 3+a.IntN(2))
	for _, j := range jobs[1:3] {
		j.gating.code = 1
	}
	if a.submitGated(jobs...) {
		g.after = jobs
		a.submitGated(a.newGatedJob(g))
	}
	return g.label
}

// awaitEnds waits for up to a minute until the jobs of a shell have ended.
func (l *lab) awaitEnds(sh *shell) {
	for i := 0; i < 60 && slices.ContainsFunc(sh.jobs, (*labJob).hasProgram); i++ {
		l.sleep(time.Second)
	}
}

// retrySweep retries a sweep twice. It may first dismiss one of the failed jobs.
func retrySweep(a *action) {
	sh := a.newShell(pick(a.Rand, a.people))
	name := a.failingSweep(sh, pick(a.Rand, []int{0, 2}))
	a.awaitEnds(sh)
	if j := pickIf(a.Rand, sh.jobs, func(j *labJob) bool { return j.result.Code != 0 }); j != nil && a.IntN(3) > 0 {
		a.dismiss(j)
	}
	a.retry(sh, name)
	a.sleep(between(a.Rand, 0, lease))
	a.retry(sh, name)
}

// retryAfterRestore restores a backup from before the starts or the retries of a sweep. The user cancels what is then
// listed as waiting, and retries the sweep.
func retryAfterRestore(a *action) {
	sh := a.newShell(pick(a.Rand, a.people))
	sh.deathSteps = []waiterStep{} // no waiter dies, because few checks of a retry apply after a power cut
	name := a.failingSweep(sh, 1)  // so that most jobs start after the backup
	undoesRetries := a.IntN(2) == 0
	if undoesRetries {
		a.awaitEnds(sh)
	}
	a.restoreAfter(func() {
		a.awaitEnds(sh)
		if undoesRetries {
			a.retry(sh, name)
		}
	})
	a.sleep(lease)
	for _, j := range sh.jobs {
		if !j.hasProgram() && a.observer.jobs[j.id].State == wire.JobWaiting {
			a.cancelAsAdmin(j)
		}
	}
	a.retry(sh, name)
}

func (a *action) dismiss(j *labJob) {
	a.happens("%s is dismissed", j)
	sent, isListed := time.Now(), a.observer.jobs[j.id].State == wire.JobFailed
	err := a.command(j.user, func(ctx context.Context, c *client.Client) error {
		_, err := c.DismissJobs(ctx, wire.JobSelection{Mine: true, Login: j.user.name, Jobs: []string{j.id}})
		return err
	})
	if err == nil && isListed {
		j.dismissedAt = sent
		a.counts[countDismissed]++
	}
}

// retry is "treenode retry NAME".
func (a *action) retry(sh *shell, name string) {
	refs, epoch := []string{name}, a.epoch
	var records []wire.Job
	var cluster string
	err := a.command(sh.user, func(ctx context.Context, c *client.Client) error {
		list, err := c.Jobs(ctx, wire.JobQuery{JobSelection: wire.JobSelection{Mine: true, Login: sh.user.name, Jobs: refs}})
		if err == nil {
			cluster, err = c.CheckHandOver(ctx)
		}
		if err == nil {
			records, err = submit.WithoutDismissed(list.Jobs, refs)
		}
		return err
	})
	if err != nil || !sh.on || a.epoch != epoch {
		return
	}
	records = filter(records, func(r wire.Job) bool { return r.Ended() && r.State != wire.JobDone })
	choice := waiter.OrdersIn(waiter.Dir(sh.dir)).ChooseRetries(records, refs, cluster)
	a.counts[countUndone] += len(choice.Undone)
	for i := range records {
		a.jobWithID(records[i].ID).checkRetry(&records[i], slices.Contains(choice.Records, &records[i]))
	}
	var jobs []*labJob
	var all waiter.Submission
	newIDs := map[string]string{}
	slices.SortFunc(choice.Orders, func(x, y *waiter.Order) int { return x.Submitted.Compare(y.Submitted) })
	for _, old := range choice.Orders {
		j := a.nextAttempt(a.jobWithID(old.Job.ID), newIDs)
		script, err := old.ReadFile(old.ScriptFile)
		if err != nil {
			a.fail(durable, "the script of %s is gone: %v", j.retryOf, err)
		}
		all.AddFile(script)
		o := &waiter.Order{Description: old.Retry(newIDs, addAfterFile(&all, j))}
		o.Details, o.Job.Command = j.submission.description().Details, j.name // the checks identify a job by its command
		jobs, all.Orders = append(jobs, j), append(all.Orders, o)
	}
	if len(jobs) > 0 {
		sh.send(jobs, &all)
		a.counts[countRetried] += len(filter(jobs, (*labJob).isAdmitted))
	}
}

// nextAttempt prepares the job that replaces old, and adds it to newIDs. The new job comes after the retries of old's
// predecessors.
func (a *action) nextAttempt(old *labJob, newIDs map[string]string) *labJob {
	g := gating{shell: old.gating.shell, label: old.label(), maxRunning: old.gating.maxRunning}
	for _, first := range old.gating.after {
		if id := newIDs[first.id]; id != "" {
			g.after = append(g.after, a.jobWithID(id))
		}
	}
	j := a.newGatedJob(g)
	j.gpus, j.cpus, j.grace = old.gpus, old.cpus, old.grace
	j.retryOf = old
	a.prepare(j, g.shell.home, true)
	a.logf("%s replaces %s", j, old)
	a.spawn(func() { a.cancelIfStuck(j) })
	newIDs[old.id] = j.id
	return j
}

// checkRetry checks the decision of "treenode retry NAME" for a job that is listed as ended without success.
func (j *labJob) checkRetry(record *wire.Job, chosen bool) {
	l, s := j.lab, j.submission
	retries := filter(l.jobs, func(other *labJob) bool { return other.retryOf == j })
	mayLackOrders := s.home.lostPower.After(j.submitted) // the copy of an ended order is not synced
	switch {
	case !chosen:
		isPlain := s.admitted && !s.withdrawn && len(retries) == 0 && !j.restored() && record.State != wire.JobLost
		if isPlain && !mayLackOrders {
			l.fail(accurate, "%s is %s, and is not retried", j, record.State)
		}
	case record.State == wire.JobLost, !j.started.IsZero() && record.StartedAt == nil:
		l.fail(atMostOnce, "%s is retried by its name, although it may have done its work", j)
	case slices.ContainsFunc(retries, (*labJob).isAdmitted) && !(mayLackOrders && j.restored()):
		l.fail(atMostOnce, "%s is retried again after %v", j, retries)
	case j.dismissedAt.After(l.restoredAt), s.mustNotStart && j.retryOf == nil:
		l.fail(accurate, "%s is retried, although it was dismissed or never submitted", j)
	}
}
