package labsim

import (
	"slices"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// This file checks that a job ends when the API says so, and that a released job ends in every state.

const (
	// reportLag is how long a job takes to repeat the report of its stop, if one attempt is lost.
	reportLag = 3 * time.Second
	// maxKnownRequest is how long the cluster certainly knows the outcome of a request.
	maxKnownRequest = 5 * time.Minute
)

// limitBounds returns between which times the job's own --for and its extensions end. A zero time means never.
// A new end of the claim in --claim replaces the --for of a job that runs on it.
func (j *labJob) limitBounds() (earliest, latest time.Time) {
	l := j.lab
	earliest, latest = j.ends.bounds(j.confirmed, l.restoredAt)
	if j.claim == nil {
		return earliest, latest
	}
	// An extension cannot be told from a correction of the cluster's time.
	if j.mayMistakeRestoredEnd() || !l.timeSteadySince(j.claim.submitted) {
		return earliest, time.Time{}
	}
	for _, e := range j.claim.ends[1:] {
		acknowledged := !e.acknowledged.IsZero()
		if !acknowledged || e.acknowledged.After(j.submitted) {
			latest = time.Time{}
		}
		if acknowledged && e.sent.After(j.started) && !e.acknowledged.After(j.confirmed) {
			earliest = time.Time{}
		}
	}
	return earliest, latest
}

// mayMistakeRestoredEnd reports whether a job with --claim can take the end that is put back after a restore for an
// extension: if another job on the claim puts it back too, or its own first attempt arrives late.
func (j *labJob) mayMistakeRestoredEnd() bool {
	l := j.lab
	shared := slices.ContainsFunc(l.jobs, func(other *labJob) bool { return other != j && other.claim == j.claim })
	late := l.lossy.since(l.restoredAt) || l.unreachable.since(l.restoredAt) || j.machine.unreachable.since(l.restoredAt)
	return j.restored() && (shared || late)
}

// holderShownFor returns how the status shows the claim of a job, or nil. It shows one job of each claim.
func (s *sample) holderShownFor(j *labJob) *wire.StatusHolder {
	for _, d := range j.process.gpus {
		for _, g := range s.entries(d) {
			if h := g.Holder; h != nil && h.Consumer == j.consumer && h.PID == int64(j.pid) {
				return h
			}
		}
	}
	return nil
}

// compareShownEnd checks that the status shows when a connected job is stopped.
func (l *lab) compareShownEnd(j *labJob) {
	o := &l.observer
	h := o.holderShownFor(j)
	if h == nil || j.lost || j.barredSince(time.Now()) {
		return
	}
	lag := allowance{later(j.connectedSince(), j.user.barred.last()), reportLag + atOnce}
	shownStopping := h.StopsAt != nil && !h.StopsAt.After(o.status.Now)
	stopsWithOuter := h.StopsWith != "" && !j.outer.stopped.IsZero() // a real job signals its inner jobs at once
	if shownStopping == j.stopped.IsZero() && !(shownStopping && stopsWithOuter) {
		l.differs(accurate, lag, "%s is shown as stopping: %t, want the opposite", j, shownStopping)
	}
	_, limit := j.limitBounds()
	if j.claim == nil || limit.IsZero() || !j.stopped.IsZero() || h.Until == nil {
		return
	}
	shown := h.Until.Add(-j.grace - 2*graceMargin)
	if h.StopsAt != nil {
		shown = *h.StopsAt
	}
	if left := shown.Sub(o.status.Now); left > limit.Sub(o.lastAt)+endTolerance {
		l.differs(accurate, lag, "%s is shown with %v left, although its --for is over in %v", j, left, time.Until(limit))
	}
}

// recordEarlyRelease records an acknowledged release of a job's first claim, on which it has not started. Unless
// its lease ran out first, the job cannot have given that claim up.
func (j *labJob) recordEarlyRelease(consumer string, sent time.Time) {
	first := len(j.grants) == 1 && j.grants[0].id == consumer && j.firstRefused.IsZero()
	expired := j.lab.journal.anySince(sent, func(b *facts) bool { return b.expired[consumer] != nil })
	if first && !expired && j.started.IsZero() {
		j.releasedEarly = time.Now()
	}
}

// checkNotReleased checks a job that is in the queue, or has got a new claim.
func (j *labJob) checkNotReleased() {
	if j.releasedEarly.IsZero() || j.interrupted {
		return
	}
	created := j.lab.realTime(j.grants[0].created)
	if j.awaySince(created) { // a later waiter may not know the claim
		return
	}
	// The job learns of the release from its request's outcome, which a restore or a jump of time can erase,
	// and which it needs its token for.
	knowable := time.Since(created) < maxKnownRequest && j.lab.timeSteadySince(j.submitted)
	if knowable && !j.restored() && !j.user.changing.since(j.submitted) {
		j.lab.fail(durable, "%s asks again, although the release of its claim was acknowledged", j)
	}
}

// releaseBeforeStart releases the claim of a job that has just been served, and may not have heard of it.
func releaseBeforeStart(a *action) {
	blocker := a.sceneClaim(pick(a.Rand, a.people), 30*time.Second, 30*time.Second)
	j := a.sceneJob(a.wholeMachine(), 5*time.Second, 0)
	a.run(j)
	if !a.sleep(time.Second) || !blocker.held() {
		return
	}
	if length := between(a.Rand, 2*time.Second, 3*lease); a.IntN(4) > 0 {
		a.background(func() { a.cutMachine(j.machine, length) })
		a.sleep(100 * time.Millisecond)
	}
	a.release(a.admin, &blocker.request, blocker.consumer)
	for i := 0; i < 20 && len(j.grants) == 0; i++ {
		a.sleep(50 * time.Millisecond)
	}
	if len(j.grants) > 0 {
		a.happens("%s", j)
		a.release(a.admin, &j.request, j.grants[len(j.grants)-1].id)
	}
}

// extendUnderJob extends a claim before the --for of a job on it is over.
func extendUnderJob(a *action) {
	c := a.sceneClaim(pick(a.Rand, a.people), seconds(a.Rand, 30, 45), 0)
	if !c.held() {
		return
	}
	j := a.sceneJob(0, time.Minute, seconds(a.Rand, 3, 12))
	j.user, j.claim, j.hangs = c.user, c, false
	a.run(j)
	if a.sleep(between(a.Rand, time.Second, j.limit+time.Second)) && c.held() {
		a.extend(&c.request, c.consumer, seconds(a.Rand, 20, 40))
	}
}

// releaseCutOff releases a job whose machine is cut off until the nodes have restarted, and so forgotten their
// recent changes.
func (a *action) releaseCutOff() {
	j := pickIf(a.Rand, a.jobs, hasOwnClaim)
	if j == nil {
		return
	}
	length := between(a.Rand, 2*lease, 4*lease)
	a.background(func() { a.cutMachine(j.machine, length) })
	a.sleep(time.Second)
	a.happens("%s is released", j)
	a.release(a.admin, &j.request, j.consumer)
}
