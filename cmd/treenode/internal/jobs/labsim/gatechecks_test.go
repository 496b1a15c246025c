package labsim

import (
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file compares --after and --max-running with what has happened on the machines.

const (
	// A predecessor counts as failed once it has been lost for lostFor, or unknown for unknownFor.
	lostFor, unknownFor = 10 * time.Second, 10 * time.Minute
	// gateLag is how long a waiter takes to notice a change: the two pauses between its rounds, and a round.
	gateLag = 2*maxGatePause + atOnce
)

// hasSucceeded reports whether the command has ended by itself with 0.
func (j *labJob) hasSucceeded() bool {
	return !j.finished.IsZero() && j.result.Cause == process.Exited && j.result.Code == 0
}

// mayCountAsFailed reports whether the jobs that come after this one may be canceled.
func (j *labJob) mayCountAsFailed() bool {
	lasted := func(since time.Time, length time.Duration) bool {
		return !since.IsZero() && time.Since(since) > length-atOnce // the observer may have seen the state later than the waiter
	}
	failed := !j.alive() && !j.hasSucceeded()
	mayEndOtherwise := slices.ContainsFunc(j.endings(), func(e ending) bool { return e.state != wire.JobDone })
	return failed || j.lab.excused(excuseMayHaveFailed, mayEndOtherwise) || j.gating.stayedLost || lasted(j.gating.unknownSince, unknownFor)
}

// isPrevention reports whether err is the failed precondition for which the waiter has canceled the job. checkDecision has
// already judged such an error.
func (j *labJob) isPrevention(err error) bool {
	return j.gating != nil && j.gating.wasPrevented && j.gating.prevented != nil && errors.Is(err, j.gating.prevented)
}

// jobsWithSameName returns the waiter's other jobs that have the job's name.
func (j *labJob) jobsWithSameName() []*labJob {
	return filter(j.gating.shell.jobs, func(o *labJob) bool { return o != j && o.gating.label == j.gating.label })
}

// checkDecision checks the waiter's decision to stop deferring a job. If prevented is not nil, the waiter cancels the job.
func (j *labJob) checkDecision(prevented error) {
	l, g, s := j.lab, j.gating, j.submission
	g.prevented = prevented
	if prevented == nil {
		asked := time.Now().Add(-atOnce)
		if s.hasAccessSince().After(asked) || s.home.maxSimilar > 0 { // the response was late, or the job was parked since
			asked = s.waiter.started
		}
		g.hidden = filter(j.jobsWithSameName(), func(o *labJob) bool { return o.wasHiddenSince(asked) })
		return
	}
	g.wasPrevented = true
	if isRefusal(prevented) && j.fixedToken != "" {
		return
	}
	if !slices.ContainsFunc(g.after, (*labJob).mayCountAsFailed) {
		l.fail(undisturbed, "%s is canceled, although none of %v has failed: %v", j, g.after, g.prevented)
	}
	for _, first := range g.after {
		switch {
		case first.killed:
			l.counts[countAfterLost]++
		case first.result.Cause == process.Expired:
			l.counts[countAfterTimeout]++
		case first.stopAsked:
			l.counts[countAfterCanceled]++
		case !first.finished.IsZero() && !first.hasSucceeded():
			l.counts[countAfterFailed]++
		}
	}
}

// wasHiddenSince reports whether the job runs, although some state from t on did not show it as running. That happens if a
// restore has undone the start. It also happens if the lease has run out, and the job either is listed as lost or seems to
// be past its time limit.
func (j *labJob) wasHiddenSince(t time.Time) bool {
	if !j.running() {
		return false
	}
	l := j.lab
	id, _ := tree.ParseJobID(j.id) // an ID from jobid.New is valid
	end, _ := j.stopTimes()
	seemsOver := !end.IsZero() && (!j.stopped.IsZero() || time.Until(end) <= endTolerance || !l.timeSteadySince(j.started))
	return slices.ContainsFunc(l.journal.since(later(t, j.started)), func(e *entry) bool {
		record, ok := e.state.Job(id)
		undone := l.restoredAt.After(j.supervisor.started) && (!ok || record.State != tree.JobRunning)
		return undone || (e.claims[j.consumer] == nil && (seemsOver || !j.gating.lostSince.IsZero()))
	})
}

// checkGates checks a job whose command has just started.
func (j *labJob) checkGates() {
	if !j.isGated() {
		return
	}
	l, g := j.lab, j.gating
	if first := pickFirst(g.after, func(o *labJob) bool { return !o.hasSucceeded() }); first != nil {
		l.fail(accurate, "%s starts after %s, whose result is %+v; want that it has succeeded", j, first, first.result)
	}
	if len(g.after) > 0 {
		l.counts[countFollowed]++
	}
	if g.maxRunning == 0 {
		return
	}
	// Once a job has started, the waiter sees only its record. A release ends the record before the command has stopped.
	others := filter(j.jobsWithSameName(), func(o *labJob) bool {
		return o.running() && !o.wasReleased() && !slices.Contains(g.hidden, o)
	})
	l.judges(subjectMaxRunning, !l.excused(excuseNotCounted, len(others) < len(filter(j.jobsWithSameName(), (*labJob).running))))
	if len(others) >= g.maxRunning {
		l.fail(accurate, "%s starts beside %v, want at most %d of %s at once", j, others, g.maxRunning, g.label)
	}
	if len(others) == g.maxRunning-1 && slices.ContainsFunc(j.jobsWithSameName(), (*labJob).isDeferred) {
		l.counts[countCapped]++
	}
}

// compareGates checks that a job is deferred no longer than it must be, and is not shown as out of touch meanwhile.
func (l *lab) compareGates(j *labJob) {
	g := j.gating
	if g == nil {
		return
	}
	record, listed := l.observer.jobs[j.id]
	if record.State == wire.JobLost {
		g.lostSince = earlier(g.lostSince, time.Now())
		g.stayedLost = time.Since(g.lostSince) > lostFor-atOnce
	}
	l.compareOutsideQueue(j, record)
	if listed {
		g.unknownSince = time.Time{}
	} else {
		g.unknownSince = earlier(g.unknownSince, time.Now())
	}
	if !j.isDeferred() || j.submission.gaveUp || j.barredSince(time.Now()) {
		return
	}
	lag := allowance{j.submission.hasAccessSince(), gateLag}
	switch {
	case j.comesAfterFailure(wire.JobFailed, wire.JobTimeout, wire.JobCanceled):
		l.differs(accurate, lag, "%s is still deferred, although one of %v has failed; want it canceled", j, g.after)
	case j.comesAfterFailure(wire.JobLost):
		l.differs(accurate, allowance{lag.from, lostFor + 2*gateLag}, "%s is still deferred, although one of %v is lost; want it canceled", j, g.after)
	case j.submission.isParked():
		return
	case j.mayEnterQueue():
		l.differs(served, lag, "%s is still deferred, although it may enter the queue", j)
	}
	if record.OutOfTouch {
		l.compareOutOfTouch(j, record)
	}
}

// compareOutsideQueue checks the record of a job that is not in the queue. Its waiter must add the record again after a
// restore, and must end it if the submission has failed.
func (l *lab) compareOutsideQueue(j *labJob, record wire.Job) {
	s := j.submission
	lag := allowance{s.hasAccessSince(), 2*parkedInterval + maxResumption} // the first request after a restore fails
	switch {
	case j.barredSince(j.submitted):
	case j.isDeferred() && s.recorded && record.ID == "":
		l.differs(durable, lag, "%s waits for other jobs, and has no record", j)
	case s.mustNotStart && record.State == wire.JobWaiting && s.home.wasKilled.Before(j.submitted) && !j.restored():
		l.differs(accurate, lag, "%s is listed as waiting, although its submission has failed", j)
	}
}

// compareOutOfTouch judges a deferred job that is shown as out of touch.
func (l *lab) compareOutOfTouch(j *labJob, record wire.Job) {
	lag := allowance{j.submission.hasAccessSince(), atOnce}
	if j.restored() { // the waiter's first look at its gates fails, and it pauses before the second
		lag.length = gateLag
	}
	switch {
	case j.comesAfter(wire.JobLost, ""):
		l.differs(accurate, lag, outOfTouchInDoubt, j)
	case slices.ContainsFunc(slices.Concat(j.gating.after, j.jobsWithSameName()), (*labJob).hasJustRecordedLateEnd):
		l.differs(accurate, lag, outOfTouchAfterLateEnd, j)
	case slices.ContainsFunc(j.jobsWithSameName(), func(o *labJob) bool { return o.alive() && !o.submission.rejected.IsZero() }):
		// The reason that is shown includes a rejection.
	default:
		l.differs(accurate, lag, "%s is deferred by a waiter that lives, and is shown as %q", j, record.Reason)
	}
}

// These checks are in knownFailures.
const (
	outOfTouchInDoubt      = "%s waits for a job that is lost or unknown, and is shown as out of touch"
	outOfTouchAfterLateEnd = "%s waits for a job whose end the cluster has learned late, and is shown as out of touch"
)

// hasJustRecordedLateEnd reports whether the job's end has only just been recorded, although it happened some time ago.
func (j *labJob) hasJustRecordedLateEnd() bool {
	deliveredLate := !j.finished.IsZero() && j.ended.Sub(j.finished) > atOnce && time.Since(j.ended) < gateLag
	return deliveredLate || (!j.gating.lostSince.IsZero() && time.Since(j.gating.lostSince) < gateLag)
}

// comesAfter reports whether a predecessor is listed in one of the states. The state of an unknown job is "". compareRecord
// checks that the listed states are correct.
func (j *labJob) comesAfter(states ...string) bool {
	return slices.ContainsFunc(j.gating.after, func(o *labJob) bool { return slices.Contains(states, j.lab.observer.jobs[o.id].State) })
}

// comesAfterFailure is like comesAfter, but ignores the predecessors that have succeeded. The waiter may have learned of a
// success before a restore undid it.
func (j *labJob) comesAfterFailure(states ...string) bool {
	return slices.ContainsFunc(j.gating.after, func(o *labJob) bool {
		return !o.hasSucceeded() && slices.Contains(states, j.lab.observer.jobs[o.id].State)
	})
}

// mayEnterQueue reports whether a deferred job is the next of its name, and has nothing to wait for.
func (j *labJob) mayEnterQueue() bool {
	g, records := j.gating, j.lab.observer.jobs
	if slices.ContainsFunc(g.after, func(o *labJob) bool { return !o.hasSucceeded() || records[o.id].State != wire.JobDone }) {
		return false
	}
	if g.maxRunning == 0 {
		return true
	}
	active := filter(j.jobsWithSameName(), func(o *labJob) bool {
		stored := records[o.id].State == wire.JobRunning || o.claimIn(j.lab.observer.entry.facts) != nil
		return stored || o.lingers() || o.mayBeQueuedTwice() || (o.hasProgram() && !o.isDeferred())
	})
	next := pickFirst(g.shell.jobs, func(o *labJob) bool { return o.isDeferred() && o.gating.label == g.label })
	return j == next && len(active) < g.maxRunning
}

// predecessorDeadline returns the time at which a deferred job must stop waiting for a predecessor that a restored cluster has
// forgotten. It returns the zero time for any other job.
func (j *labJob) predecessorDeadline() time.Time {
	if !j.isDeferred() || !j.comesAfter("") {
		return time.Time{}
	}
	return later(j.lab.restoredAt, j.submission.waiter.started).Add(unknownFor)
}
