package labsim

import (
	"errors"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file judges the start and the end of each job.

// promise is a row of the table in docs/reliability.md.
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
)

const (
	// rounding covers the store's whole seconds, and the time that a response takes.
	rounding = 2 * time.Second
	// absence is how long a waiter can be away before the queue goes on without it.
	absence = 10 * time.Second
	// longestAbsence is how long it keeps its place.
	longestAbsence = 10 * time.Minute
	// reconnection is how long a client can take to find a cluster that is reachable again: one attempt
	// that is stuck, and the pause after it.
	reconnection = 15 * time.Second
)

// troubled reports whether the job's machine or the cluster has had a fault since t.
func (j *labJob) troubled(t time.Time) bool {
	return j.lab.faults.since(t) || j.machine.unreachable.since(t)
}

// restored reports whether a backup was restored during the job's life, or that of its --claim.
func (j *labJob) restored() bool {
	return j.lab.restoredAt.After(j.submitted) || j.claim != nil && j.lab.restoredAt.After(j.claim.sent)
}

// wasReleased reports whether somebody has tried to release the claim that the job uses.
func (j *labJob) wasReleased() bool { return j.released || j.claim != nil && j.claim.released }

// checkStart checks Exclusive and Place kept for a job whose command has just started.
func (j *labJob) checkStart() {
	l := j.lab
	if want := j.gpus; j.claim == nil && int64(len(j.process.gpus)) != want {
		l.fail(exclusive, "%s sees the GPUs %v, want %d", j, j.process.gpus, want)
	}
	// Without a lock, a job that was released or restored away runs on until it hears of that.
	entitled := func(other *labJob) bool { return !other.wasReleased() && !other.restored() }
	for _, d := range j.process.gpus {
		var sharing []*labJob
		for _, p := range d.processes() {
			switch {
			case p.job != nil && (d.machine.locks || p.job.claim == nil && entitled(p.job)):
				sharing = append(sharing, p.job)
			case p.job == nil && d.ratio == 1 && j.claim == nil && p.started.Before(j.granted):
				l.fail(exclusive, "%s starts on %s beside process %d", j, d, p.pid)
			}
		}
		ratio := d.ratio
		if set, ok := l.knownSince(ratioKey(d), j.waitingSince); ok && j.claim == nil {
			ratio = int(set) // a lower ratio applies to new claims
		}
		if len(sharing) > ratio {
			l.fail(exclusive, "%v run on %s, whose ratio is at most %d", sharing, d, ratio)
		}
	}
	if users := filter(l.jobs, func(o *labJob) bool { return o.running() && o.licence && entitled(o) }); len(users) > licences {
		l.fail(exclusive, "%v use %d licences", users, licences)
	}

	granted := j.granted
	for _, first := range j.passed {
		l.spawn(func() {
			// Both may have been served at once, and the later one may have heard of it first.
			l.sleep(rounding)
			for first.troubled(time.Now().Add(-reconnection)) && l.sleep(time.Second) { //nolint:revive // the condition waits
			}
			if first.waiting() && first.waitingSince.Before(granted) && !first.barredSince(granted.Add(-rounding)) {
				if l.fair && j.user != first.user {
					l.fail(served, "%s was served before %s, whose user has had less and which asked for no more", j, first)
				}
				l.fail(placeKept, "%s was served before %s, which came earlier and asked for no more", j, first)
			}
		})
	}
}

// cameBefore reports whether j must have the earlier ticket.
func (j *labJob) cameBefore(other *labJob) bool {
	return !j.queued.IsZero() && !j.released && j.queued.Before(other.submitted) && (j.lab.timeIsRight() || !j.lab.faults.since(j.queued))
}

// precedes reports whether j must be served before other: it goes first, asked for no more, and neither
// a limit nor backfill tells them apart.
func (j *labJob) precedes(other *labJob) bool {
	noMore := j.machine == other.machine && j.gpus <= other.gpus && j.cpus <= other.cpus && (!j.licence || other.licence)
	return j.goesFirst(other) && noMore && !other.mayBackfillBefore(j) && j.outer == nil && other.outer == nil &&
		(j.user == other.user && !j.user.changing.since(j.submitted) || !j.limited())
}

// limited reports whether the job's user or project ever had a limit on GPUs.
func (j *labJob) limited() bool {
	return slices.ContainsFunc(j.user.gpuLimits(), func(key string) bool { return j.lab.tightest[key] > 0 })
}

// earlierWaiters returns the waiters that should have got the claim that j has just got.
func (j *labJob) earlierWaiters() []*labJob {
	recently := time.Now().Add(-reconnection)
	if j.machine.unreachable.since(recently) || j.lab.lossy.since(recently) {
		return nil // the others may still be absent
	}
	if j.wait >= 0 && j.lab.faults.since(recently) {
		return nil // a new leader does not let a wait end while the others return
	}
	return filter(j.lab.jobs, func(first *labJob) bool { return first.waiting() && first.precedes(j) })
}

// checkStop checks Undisturbed for a command that gets SIGTERM.
func (j *labJob) checkStop(stop job.Stop) {
	l, now := j.lab, time.Now()
	if j.killed {
		return
	}
	l.logf("%s is stopped with a grace of %v: %s", j, stop.Grace, stop.Reason)
	l.counts[countStopped]++
	// A hard end leaves no time after it, so SIGTERM comes a grace earlier.
	var end, hardEnd time.Time
	if j.limit > 0 {
		end = j.started.Add(j.limit)
		if slices.ContainsFunc(l.jobs, func(o *labJob) bool { return o != j && !o.queued.IsZero() }) && j.claim == nil {
			end = j.granted.Add(j.limit) // after a backfill, the time may count from the claim
		}
	}
	if longest := l.tightest[limitKey(j.user.name, wire.DurationClass)]; j.claim != nil {
		hardEnd = j.claim.earliestEnd
	} else if longest > 0 {
		hardEnd = j.waitingSince.Add(time.Duration(longest) * time.Second)
	}
	end = earlier(end, j.shortenedTo)
	if !hardEnd.IsZero() {
		end = earlier(end, hardEnd.Add(-j.grace))
	}
	slack := rounding
	if j.troubled(j.granted) {
		slack += lease / 2 // the end is set before the command starts, which can take one attempt
	}
	noRoomForGrace := !hardEnd.IsZero() && (!l.timeIsRight() || hardEnd.Sub(j.started) < j.grace+slack || j.claim != nil && (j.claim.extended || j.restored()))
	switch {
	case j.wasReleased():
	case stop.Result.Cause == job.Lost && j.claim == nil && (j.licence || !j.machine.locks) && j.troubled(now.Add(-lease-reconnection)):
	case stop.Result.Cause == job.Lost && j.claim != nil && !j.machine.locks && j.restored(): // the backup may lack the claim
	case stop.Result.Cause == job.Lost && noRoomForGrace && (now.After(hardEnd.Add(-slack)) || !l.timeIsRight()):
	case stop.Result.Cause == job.Lost:
		l.fail(undisturbed, "%s is stopped, although nobody released its claim: %s", j, stop.Reason)
	case end.IsZero() || now.Before(end.Add(-slack)) && l.timeIsRight():
		l.fail(undisturbed, "%s is stopped after %v, before its time is over", j, now.Sub(j.started))
	case stop.Grace < j.grace && !noRoomForGrace:
		l.fail(undisturbed, "%s gets a grace of %v, want %v", j, stop.Grace, j.grace)
	}
}

// checkFailure checks Undisturbed for a job that has ended without starting its command.
func (j *labJob) checkFailure(err error) {
	l := j.lab
	coded, _ := errors.AsType[*lifecycle.Error](err)
	lost := coded != nil && coded.Code == job.CodeLost
	longest := l.tightest[limitKey(j.user.name, wire.DurationClass)]
	switch {
	case j.interrupted, j.wasReleased(), j.mayStopWaiting(err):
	case j.canceled && client.CodeOf(err) == wire.CodeCanceled:
	case j.wait >= 0 && time.Since(j.submitted) >= j.wait-rounding:
	case j.outer != nil && client.CodeOf(err) == "" && !lost: // it would wait for its own job
	case j.claim != nil && (j.restored() || !l.timeIsRight() || time.Now().After(j.claim.earliestEnd.Add(-rounding))):
	case j.claim != nil && j.troubled(j.submitted) && client.CodeOf(err) != "" && !client.IsRejected(err): // it could not read the claim
	case longest > 0 && j.limit > time.Duration(longest)*time.Second:
	case j.neverFits():
	default:
		l.fail(undisturbed, "%s has stopped waiting: %v", j, err)
	}
}

// neverFits reports whether the job may have been too large for its machine or a limit, while it waited.
func (j *labJob) neverFits() bool {
	// The store hears of a repair with the agent's next report.
	known := j.submitted.Add(-2 * heartbeat)
	if j.troubled(known.Add(-reconnection)) || j.machine.slow.since(known) || !j.lab.restoredAt.IsZero() {
		known = j.lab.start
	}
	working := filter(j.machine.gpus, func(d *device) bool { return !d.broken.since(known) && !d.missing.since(known) })
	if j.claim != nil {
		return !slices.Contains(working, j.claim.gpu)
	}
	return int64(len(working)) < j.gpus || slices.ContainsFunc(j.user.gpuLimits(), func(key string) bool {
		limit := j.lab.tightest[key]
		return limit > 0 && limit < j.gpus
	})
}
