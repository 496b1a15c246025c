package labsim

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/submit"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the scenes with "treenode retry" and "treenode dismiss". Package submit makes the new orders, and this
// file judges them.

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
	epoch, began := a.epoch, time.Now()
	plan, records, err := sh.planRetry(submit.RetryOptions{Refs: []string{name}}, "API_TOKEN="+secret)
	if !sh.on || a.epoch != epoch || sh.lostPower.After(began) {
		return
	}
	if errors.Is(err, fs.ErrNotExist) {
		a.fail(durable, "a file of %s is gone: %v", name, err)
	}
	if plan == nil {
		return
	}
	notices := strings.Join(plan.TakeNotices(), "; ")
	a.logf("retry of %s: %s; error: %v", name, notices, err)
	a.counts[countUndone] += strings.Count(notices, "a restore has undone")
	for _, record := range filter(records, func(r wire.Job) bool { return r.Ended() && r.State != wire.JobDone }) {
		a.jobWithID(record.ID).checkRetry(&record, slices.ContainsFunc(plan.Records, func(r *wire.Job) bool { return r.ID == record.ID }))
	}
	if err != nil || len(plan.Orders) == 0 {
		return
	}
	var jobs []*labJob
	for _, o := range plan.Orders {
		jobs = append(jobs, a.registerRetry(o))
	}
	for i, j := range jobs {
		for id := range strings.FieldsSeq(string(plan.Files[plan.Orders[i].AfterFile])) {
			j.gating.after = append(j.gating.after, a.jobWithID(id))
		}
		j.checkPredecessors(records)
	}
	sh.send(jobs, &plan.Submission)
	a.counts[countRetried] += len(filter(jobs, (*labJob).isAdmitted))
}

// registerRetry makes the job of a new order known to the checks.
func (a *action) registerRetry(o *waiter.Order) *labJob {
	old := a.jobWithID(o.RetryOf)
	j := a.newGatedJob(gating{shell: old.gating.shell, label: old.label(), maxRunning: old.gating.maxRunning})
	j.gpus, j.cpus, j.grace = old.gpus, old.cpus, old.grace
	j.id, j.retryOf = o.Job.ID, old
	a.prepare(j, j.gating.shell.home, true)
	o.Details, o.Job.Command = j.submission.description().Details, j.name // the checks identify a job by its command
	a.spawn(func() { a.cancelIfStuck(j) })
	return j
}

// checkPredecessors checks that a retry waits for each predecessor of the old job whose work is neither done nor dismissed.
func (j *labJob) checkPredecessors(records []wire.Job) {
	j.lab.logf("%s replaces %s, after %v", j, j.retryOf, j.gating.after)
	isCovered := func(o *labJob) bool {
		isDismissed := slices.ContainsFunc(records, func(r wire.Job) bool { return r.ID == o.id && r.Dismissed })
		return isDismissed || o.hasSucceeded() || slices.Contains(j.gating.after, o)
	}
	for _, first := range j.retryOf.gating.after {
		attempts := filter(j.lab.jobs, func(o *labJob) bool { return o.firstAttempt() == first.firstAttempt() })
		if !slices.ContainsFunc(attempts, isCovered) {
			j.lab.fail(accurate, "%s comes after %v, want it after one of %v too", j, j.gating.after, attempts)
		}
	}
}

// checkRetry checks the decision of "treenode retry NAME" for a job that is listed as ended without success.
func (j *labJob) checkRetry(record *wire.Job, chosen bool) {
	l, s := j.lab, j.submission
	retries := filter(l.jobs, func(other *labJob) bool { return other.retryOf == j })
	mayLackOrders := s.home.lostPower.After(j.submitted) // the copy of an ended order is not synced
	switch {
	case !chosen:
		isPlain := s.admitted && !s.withdrawn && len(retries) == 0 && !j.restored() && record.State != wire.JobLost
		if isPlain && !record.Dismissed && !mayLackOrders {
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
