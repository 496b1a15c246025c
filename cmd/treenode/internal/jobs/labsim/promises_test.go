package labsim

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file judges the start and the end of each job.

// promise is a row of the table in docs/reference/guarantees.md.
type promise string

const (
	durable     promise = "Durable"
	exclusive   promise = "Exclusive"
	accurate    promise = "Accurate"
	undisturbed promise = "Undisturbed"
	freed       promise = "Freed"
	placeKept   promise = "Place kept"
	served      promise = "Served"
	authorized  promise = "Authorized"
	atMostOnce  promise = "At most once"
)

const (
	// endTolerance is how far a job's end may be from the store's, which is set in whole seconds.
	endTolerance = 1500 * time.Millisecond
	// graceMargin is how much earlier than its grace period needs a job with a hard limit gets SIGTERM.
	graceMargin = time.Second
)

// restored reports whether a backup was restored during the job's life, or that of its --claim.
func (j *labJob) restored() bool { return j.lab.restoredAt.After(j.holder().submitted) }

// holder returns the request whose claim the job uses.
func (j *labJob) holder() *request {
	if j.claim != nil {
		return &j.claim.request
	}
	return &j.request
}

// checkStart checks Exclusive for a job whose command has just started.
func (j *labJob) checkStart() {
	l := j.lab
	switch {
	case j.claim == nil && int64(len(j.process.gpus)) != j.gpus:
		l.fail(exclusive, "%s sees the GPUs %v, want %d", j, j.process.gpus, j.gpus)
	case j.claim != nil && !slices.Equal(j.process.gpus, j.claim.latestDevices()):
		l.fail(exclusive, "%s sees the GPUs %v, want %v", j, j.process.gpus, j.claim.latestDevices())
	case j.claim != nil && j.claim.user != j.user:
		l.fail(authorized, "%s of %s runs on a claim of %s", j, j.user.name, j.claim.user.name)
	}
	j.checkAmounts()
	// Without a lock, a job that was released or restored away runs on until it hears of that.
	// So does one that hangs.
	entitled := func(other *labJob) bool {
		return !other.wasReleased() && !other.restored() && !(other.hung() && (other.lost || other.wasOverdue))
	}
	for _, d := range j.process.gpus {
		ratio := int64(1) // a lower ratio applies to new claims
		for _, e := range l.journal.since(j.granted.Add(-j.delay())) {
			ratio = max(ratio, e.settings[ratioKey(d.String())])
		}
		var sharing []*labJob
		for _, p := range d.processes() {
			switch {
			case p.job != nil && (d.machine.locks || p.job.claim == nil && entitled(p.job) && j.claim == nil && entitled(j)):
				sharing = append(sharing, p.job)
			case p.job == nil && ratio == 1 && j.claim == nil && p.started.Before(j.granted):
				l.fail(exclusive, "%s starts on %s beside process %d", j, d, p.pid)
			}
		}
		if int64(len(sharing)) > ratio {
			l.fail(exclusive, "%v run on %s, whose ratio is %d", sharing, d, ratio)
		}
		if j.claim == nil && d.faultSince().Before(j.granted) {
			l.fail(accurate, "%s starts on %s, which does not work", j, d)
		}
	}
	if users := filter(l.jobs, func(o *labJob) bool { return o.running() && o.licence && entitled(o) }); len(users) > licences {
		l.fail(exclusive, "%v use %d licences", users, licences)
	}
}

// checkAmounts checks that a job which has just started has taken neither the CPUs of a live job, with or without
// its claim, nor more shares of a GPU than its --claim has.
func (j *labJob) checkAmounts() {
	l := j.lab
	if !j.machine.locks {
		return
	}
	neighbours := filter(l.jobs, func(o *labJob) bool { return o.running() && o.machine == j.machine })
	var used, capacity int64
	for _, o := range neighbours {
		used += o.cpus
	}
	for _, e := range l.journal.since(j.granted.Add(-j.delay())) {
		capacity = max(capacity, e.inventory(slot{j.machine.name, cpuClass}).capacity)
	}
	if j.cpus > 0 && used > capacity {
		l.fail(exclusive, "%v use %d of the %d CPUs of %s", neighbours, used, capacity, j.machine.name)
	}
	if onClaim := filter(neighbours, func(o *labJob) bool { return o.claim == j.claim }); j.claim != nil && len(onClaim) > 1 {
		l.fail(exclusive, "%v each use all that %s has", onClaim, j.claim)
	}
}

// checkEnvironment checks the other variables of a command that has just started.
func (j *labJob) checkEnvironment(env []string) {
	var indices, uuids []string
	fence, err := strconv.ParseUint(variable(env, process.FenceVariable), 10, 64)
	for _, d := range j.process.gpus {
		indices, uuids = append(indices, fmt.Sprint(d.index)), append(uuids, d.uuid())
		// A new claim has a greater fence than all that have ended. Claims on a shared GPU start in any order.
		if j.claim != nil || len(d.processes()) > 1 {
			continue
		}
		if j.lab.judges(subjectFence, !j.restored() && !j.released && j.wasAlwaysConnected()) && (err != nil || fence <= d.endedFence) {
			j.lab.fail(exclusive, "%s has the fence %d, %v; want more than %d", j, fence, err, d.endedFence)
		}
	}
	visible := strings.FieldsFunc(variable(env, "CUDA_VISIBLE_DEVICES"), func(r rune) bool { return r == ',' })
	slices.Sort(visible)
	if len(uuids) > 0 && !slices.Equal(visible, indices) && !slices.Equal(visible, uuids) {
		j.lab.fail(exclusive, "%s has CUDA_VISIBLE_DEVICES=%v, want %v or %v", j, visible, indices, uuids)
	}
}

// wasAlwaysConnected reports whether the job has learned of everything in time.
func (j *labJob) wasAlwaysConnected() bool {
	return !j.lab.excused(excuseDisconnected, !j.connectedSince().Before(j.submitted))
}

// checkDeadlines checks what a running job must do by its own clock, also while there is no leader.
func (j *labJob) checkDeadlines() {
	l, now := j.lab, time.Now()
	unprotected := j.claim == nil && (j.licence || !j.machine.locks)
	if silent := now.Sub(later(j.renewed, later(j.lastGranted, j.granted))); unprotected && !j.lost && silent > lease*5/6+clockError {
		l.fail(exclusive, "%s has no lock, and runs on %v after its last renewal", j, silent)
	}
	if j.hung() {
		return
	}
	steady := l.timeSteadySince(j.holder().submitted)
	if steady && j.claim != nil && len(j.claim.ends) == 1 && !j.claim.mayHaveExtraTime() {
		if _, end := j.claim.ends.bounds(now, l.restoredAt); now.After(later(end, j.started.Add(atOnce)).Add(clockError + j.drift())) {
			l.fail(accurate, "%s runs beyond the end that its --claim had from the start", j)
		}
	}
	if j.claim != nil || len(j.grants) == 0 {
		return
	}
	longest := l.journal.latest().longest(j.grants[0].user)
	if longest == 0 {
		return
	}
	start := l.realTime(j.grants[len(j.grants)-1].created)
	changed := l.journal.anySince(start.Add(-clockError-j.drift()), func(b *facts) bool { return b.longest(j.grants[0].user) != longest })
	// If the job's end never changed, and the job learned of it in time, the job stops by its own clock.
	knowsEnd := j.startedConnected && len(j.grants) == 1 && len(j.ends) == 1 && !j.restored()
	if !changed && l.judges(subjectLongest, steady && (knowsEnd || j.wasAlwaysConnected())) && now.Sub(start) > longest+endTolerance+j.drift() {
		l.fail(accurate, "%s runs beyond the longest duration of %v", j, longest)
	}
}

// delay returns how long before the job heard of its claim that may have been made or read.
func (j *labJob) delay() time.Duration {
	if j.claim != nil {
		return j.granted.Sub(j.submitted) + clockError
	}
	return j.granted.Sub(later(j.submitted, j.heard)) + clockError
}

// stopTimes returns the earliest time at which the job may get SIGTERM, and its earliest hard limit, by which
// the grace period must be over. A zero time means never.
func (j *labJob) stopTimes() (stop, hardEnd time.Time) {
	l := j.lab
	stop, _ = j.limitBounds()
	if j.claim != nil {
		hardEnd, _ = j.claim.ends.bounds(j.confirmed, l.restoredAt)
		return earlier(stop, hardEnd.Add(-j.grace-graceMargin)), hardEnd
	}
	for _, c := range j.grants {
		start := l.realTime(c.created)
		if (c.hold.Backfill || j.barredAtStart()) && j.limit > 0 { // its time may count from the claim
			stop = earlier(stop, start.Add(j.limit))
		}
		// A longest duration before the command's start gives the job an end. A later one only makes its end a hard limit.
		longest := l.journal.since(start.Add(clockError))[0].longest(c.user)
		if j.limit > 0 {
			longest = max(longest, l.journal.since(j.started)[0].longest(c.user))
		}
		// With --for, that end counts only if the job's own would be too late.
		tooLate := j.limit == 0 || j.started.Add(j.limit+endTolerance).After(start.Add(longest))
		if (longest > 0 && tooLate) || c.hold.Until != 0 && j.limit == 0 {
			stop = earlier(stop, l.realTime(c.hold.Until))
		}
	}
	for _, e := range l.journal.since(j.granted.Add(-j.delay())) {
		if longest := e.longest(j.user.name); longest > 0 && !stop.IsZero() {
			hardEnd = earlier(hardEnd, later(stop, l.realTime(j.grants[0].created).Add(longest)))
		}
	}
	if !hardEnd.IsZero() {
		stop = earlier(stop, hardEnd.Add(-j.grace-graceMargin))
	}
	return stop, hardEnd
}

// checkStop checks Undisturbed for a command that gets SIGTERM.
func (j *labJob) checkStop(stop process.Stop) {
	l, now := j.lab, time.Now()
	if j.killed {
		return
	}
	l.findLeader()
	l.logf("%s is stopped with a grace of %v: %s", j, stop.Grace, stop.Reason)
	l.counts[countStopped]++
	j.stopped = earlier(j.stopped, now)
	j.lost = j.lost || stop.Result.Cause == process.Lost
	end, hardEnd := j.stopTimes()
	slack := clockError + j.drift()
	if len(j.holder().ends) > 1 || j.restored() || !hardEnd.IsZero() {
		slack += endTolerance
	}
	steady := l.timeSteadySince(j.holder().submitted)
	// The claim in --claim may have got an end that is too near, and any hard limit may have been so from the start.
	tooNear := func(e *endRequest) bool { return e.length < j.grace+slack+atOnce || j.connectedSince().After(e.sent) }
	shortened := j.claim != nil && (slices.ContainsFunc(j.claim.ends[1:], tooNear) || j.restored() || !steady)
	noRoomForGrace := !hardEnd.IsZero() && (hardEnd.Sub(j.started) < j.grace+slack || shortened)
	if stop.Result.Cause == process.Lost {
		j.checkLoss(stop, noRoomForGrace && (now.After(hardEnd.Add(-slack)) || !steady))
		return
	}
	switch {
	case stop.Result.Cause == process.Canceled:
		j.checkCanceled(stop, hardEnd)
	case stop.Result.Code != process.CodeExpired:
		l.fail(undisturbed, "%s is out of time, and exits with %d; want %d", j, stop.Result.Code, process.CodeExpired)
	case end.IsZero() || (l.judges(subjectEarlyStop, steady) && now.Before(end.Add(-slack))):
		l.fail(undisturbed, "%s is stopped after %v, before its time is over", j, now.Sub(j.started))
	case stop.Grace < j.grace && !noRoomForGrace:
		l.fail(undisturbed, "%s gets a grace of %v, want %v", j, stop.Grace, j.grace)
	}
}

// checkLoss checks a job that is stopped because it has lost its claim. ended is set if the claim's end may
// have come during the grace period.
func (j *labJob) checkLoss(stop process.Stop, ended bool) {
	l := j.lab
	unprotected := j.licence || !j.machine.locks
	switch {
	case stop.Result.Code != process.CodeLost || stop.Grace > lease/12:
		l.fail(exclusive, "%s has lost its claim, and gets the code %d and a grace of %v; want %d and at most %v", j, stop.Result.Code, stop.Grace, process.CodeLost, lease/12)
	case j.holder().wasReleased(), ended:
	case j.hung() && (j.wasOverdue || j.claim != nil):
	case unprotected && j.restored() && j.mayNotClaimAgain():
	// Five sixths of the lease count from the first attempt of a renewal, and its attempts take up to one sixth.
	case unprotected && j.claim == nil && time.Since(j.confirmed) >= lease*4/6 && j.mayMissRenewals():
	default:
		l.fail(undisturbed, "%s is stopped, although nobody released its claim: %s", j, stop.Reason)
	}
}

// checkFailure checks Undisturbed for a job that has ended without starting its command.
func (j *labJob) checkFailure(err error) {
	l := j.lab
	l.findLeader()
	coded, _ := errors.AsType[*lifecycle.Error](err)
	_, tooLong := errors.AsType[*lifecycle.DurationError](err)
	switch {
	case j.interrupted, j.holder().wasReleased(), j.mayStopWaiting(err), j.mayLoseClaimAtRemoval(coded), j.stopAsked && isCancellation(err):
	case j.submission != nil && j.submission.mayFail(err):
	case j.claim != nil:
		if !j.mayNotUseClaim(err) {
			l.fail(undisturbed, "%s cannot use its claim: %v", j, err)
		}
	case errors.Is(err, lifecycle.ErrNestedWait):
		if !j.wouldWaitForOuter() {
			l.fail(undisturbed, "%s could wait without waiting for %s: %v", j, j.outer, err)
		}
	case tooLong:
		if !j.tooLong() {
			l.fail(undisturbed, "%s is refused, although its --for is within the limit: %v", j, err)
		}
	case isLackOfRoom(err) && (coded == nil || coded.Code != process.CodeNoRoom):
		l.fail(undisturbed, "%s has found no room, and lacks the exit code %d: %v", j, process.CodeNoRoom, err)
	default:
		j.checkRejection(err)
	}
}

func isLackOfRoom(err error) bool {
	if coded, ok := errors.AsType[*lifecycle.Error](err); ok && coded.Code == process.CodeNoRoom {
		return true
	}
	return slices.Contains([]wire.Code{wire.CodeNothingFits, wire.CodeLimitExceeded, wire.CodeCapacityExceeded}, client.CodeOf(err))
}

// checkRejection checks a job or a timed claim that has got no claim.
func (r *request) checkRejection(err error) {
	l := r.lab
	// The queue has decided after the last response that the client heard.
	decided := later(r.submitted, r.heard).Add(-clockError)
	neverFits := slices.ContainsFunc(l.journal.since(decided), func(e *entry) bool { return queueState{e.facts, l, e.logTime}.neverFits(r) })
	over := r.wait >= 0 && time.Since(r.submitted) >= r.wait-clockError
	switch {
	case r.canceled && client.CodeOf(err) == wire.CodeCanceled:
	case isLackOfRoom(err) && (neverFits || r.user.unsettled() && r.exceededOtherAccount(decided)):
	// The ID of an open request expires if the cluster's time jumps. Only a job can then start anew.
	case r.job == nil && client.IsUnknown(err) && !l.timeSteadySince(r.submitted):
	case !over:
		l.fail(undisturbed, "%s has stopped waiting: %v", r, err)
	case !r.connectedSince().Before(r.submitted.Add(r.wait)):
	case isRefusal(err) && r.barredSince(r.heard):
	case !isLackOfRoom(err) && client.CodeOf(err) != wire.CodeForbidden:
		l.fail(undisturbed, "%s has failed without an outage: %v", r, err)
	case l.excused(excuseRefusedClaim, len(r.grants) > 0):
	case !r.mayBeRefused(time.Now().Add(-atOnce)):
		l.fail(served, "%s is refused, although it fits and delays no reservation: %v", r, err)
	}
}

// exceededOtherAccount reports whether the request is larger than a limit that its user may have had before or
// after a change of their account, at some time from t on.
func (r *request) exceededOtherAccount(t time.Time) bool {
	return r.lab.journal.anySince(t, func(b *facts) bool {
		for class, amount := range r.resources() {
			for _, owner := range append([]string{wire.EveryUser}, r.user.projects...) {
				if limit := b.settings[limitKey(owner, class)]; limit != 0 && limit < amount {
					return true
				}
			}
		}
		return false
	})
}

// mayNotClaimAgain reports whether the restored cluster has lacked the job's claim, and may have refused a new one.
func (j *labJob) mayNotClaimAgain() bool { return j.mayBeRefusedAgainSince(j.lab.restoredAt) }

// mayBeRefusedAgainSince reports whether some state from t on lacks the job's claim, and may refuse the job a new claim.
func (j *labJob) mayBeRefusedAgainSince(t time.Time) bool {
	l, r := j.lab, j.holder()
	claim := l.journal.claims[j.consumer]
	return slices.ContainsFunc(l.journal.since(t), func(e *entry) bool {
		o := queueState{e.facts, l, e.logTime}
		cordoned := slices.ContainsFunc(e.inventories, func(s inventory) bool { return claim.amounts[s.slot] > 0 && s.operatorCordon })
		reserved := slices.ContainsFunc(l.mayBeAhead(r, nil, e), r.competes)
		limited := o.exceeds(r, anyQuota) || e.longest(claim.user) > 0
		return e.claims[claim.id] == nil && (!e.hasRoomFor(claim) || cordoned || reserved || limited || r.user.changing.since(r.submitted))
	})
}

// tooLong reports whether the request's --for has exceeded a longest duration since it was submitted.
func (r *request) tooLong() bool {
	return r.lab.journal.anySince(r.submitted.Add(-clockError), func(b *facts) bool {
		longest := b.longest(r.user.name)
		return longest > 0 && r.limit > longest
	})
}

// mayNotUseClaim reports whether the manual explains the failure of "run --claim".
func (j *labJob) mayNotUseClaim(err error) bool {
	l, c := j.lab, j.claim
	end, _ := c.ends.bounds(j.submitted, l.restoredAt)
	over := time.Now().After(end.Add(-clockError-j.drift())) || !l.timeSteadySince(c.submitted)
	unreadable := client.CodeOf(err) != "" && !client.IsRejected(err) && j.connectedSince().After(j.submitted)
	faulty := slices.ContainsFunc(c.devices, func(d *device) bool {
		return d.broken.since(j.submitted) || d.missing.since(j.submitted.Add(-twoHeartbeats))
	})
	_, elsewhere := errors.AsType[*lifecycle.ElsewhereError](err)
	waited := j.wait >= 0 && time.Since(j.submitted) >= j.wait
	forbidden := c.user != j.user
	missing := l.journal.anySince(j.submitted, func(b *facts) bool { return b.claims[c.consumer] == nil })
	restoredAway := j.restored() && (missing || client.CodeOf(err) == wire.CodeClusterMismatch)
	return forbidden || elsewhere && c.machine != j.machine || restoredAway || over || unreadable || faulty || waited
}

// mustSeeDeadlock reports whether the job lacks only what the job around it holds.
func (j *labJob) mustSeeDeadlock() bool {
	o := queueState{facts: j.lab.observer.entry.facts, lab: j.lab}
	onlyOuter := o.fits(&j.request, inventory.inService, noClaim) && !o.fits(&j.request, inventory.works, j.isInside)
	return onlyOuter && !o.exceeds(&j.request, anyQuota) && !j.user.changing.since(j.outer.holder().submitted)
}

// wouldWaitForOuter reports whether the job, in some state since its submission, fits only after the job
// around it has ended.
func (j *labJob) wouldWaitForOuter() bool {
	l := j.lab
	if j.outer == nil {
		return false
	}
	tooLarge := slices.ContainsFunc(l.journal.since(j.submitted.Add(-clockError)), func(e *entry) bool {
		o, held := queueState{e.facts, l, e.logTime}, j.outer.resources()
		if j.outer.claim != nil {
			held = j.outer.claim.resources()
		}
		for q, amount := range o.quotasOf(&j.request) {
			if amount+held[q.class] > q.limit {
				return true
			}
		}
		return !o.fits(&j.request, inventory.works, j.isInside)
	})
	return tooLarge
}
