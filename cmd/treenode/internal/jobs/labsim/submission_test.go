package labsim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file follows a submitted job through its waiter, and judges what the waiter does with it.

const (
	// rejectionSpeedUp shortens lifecycle.DispatchOptions.RejectedFor to rejectedFor. The real hour would take too long.
	rejectionSpeedUp = 120
	rejectedFor      = time.Hour / rejectionSpeedUp
	// entryGap is how long a job may delay the next job's entry into the queue. maxTurnWait limits the sum of these delays.
	entryGap, maxTurnWait = time.Second, 20 * time.Second
)

// submission has the fields that only a submitted job needs.
type submission struct {
	submitCommand
	job  *labJob
	home *home // where the job was submitted
	// waiter represents the latest waiter while it is responsible for the job. state is the job's state in that waiter.
	waiter *program
	state  lifecycle.State
	// recorded is the result of lifecycle.CheckRecord.
	recorded bool
	// left is set once the waiter has left the job to a machine, and gaveUp once it has ended the job.
	left, gaveUp bool

	// dispatching is set during a call of lifecycle.Dispatch. The latest one began at dispatched.
	dispatching           bool
	dispatched, waitsFrom time.Time
	// passedGate is set once the waiter no longer holds the job for --after or --max-running.
	passedGate bool
	// ticket is the latest ticket that the queue has sent.
	ticket string
	// rejected is when the queue last rejected the job. It is zero if the queue has accepted the job since.
	rejected time.Time

	// resumed is set from the job's second waiter on. replacing is set while the next waiter has yet to start.
	resumed, replacing bool
	// noted is the latest offer that a waiter has found in the order.
	noted *client.Offer
	// claimed has the waiter that has offered each claim.
	claimed map[string]*program
	// earlierErrs are the errors of the waiters that have died after they had given up.
	earlierErrs []error
	// away lasts from a waiter's death until another has resumed the job.
	away    outage
	endAway func()
	// departed is when the latest waiter went away. lostTicket is when the job was last left without a usable ticket.
	departed, lostTicket time.Time

	// The waiter dies at the step diesAt. skips is how often it first survives that step. deathSteps has the steps at which later
	// waiters die.
	diesAt     waiterStep
	skips      int
	deathSteps []waiterStep

	// faultyOffers is how many of the job's next offers may meet a fault of ssh.
	faultyOffers int
	// offered is the claim of the offer in flight, and fault is the fault of that offer. target is the program that
	// received the latest offer.
	offered string
	fault   offerFault
	target  *program
	// failsWrite is set if the disk is full at the next change of the order.
	failsWrite bool
	// unfit counts the machines that are too small for the job. avoids is set while the fleet also avoids other providers.
	unfit  int
	avoids bool
	// avoidsUntil is when the last machine or device stops being avoided.
	avoidsUntil time.Time
	// inDoubtSince is when the waiter made an offer that has not been declined. It is zero if the job has waited again since.
	inDoubtSince time.Time
	// devicesDeclined is set if the latest offer was declined for its devices.
	devicesDeclined bool
	// delayed is the time until which an offer, or an outage of the waiter's machine, has delayed the job.
	delayed time.Time
}

// dispatch wraps lifecycle.Dispatch, and reports its progress to the checks.
func (w *waiterProcess) dispatch(ctx context.Context, c *client.Client, o lifecycle.DispatchOptions, events lifecycle.Events) error {
	var s *submission
	var p *program
	w.unlessDead(func() {
		s = w.lab.jobWithID(o.Job.ID).submission
		p = s.waiter
		s.beginDispatch(&o)
	})
	if s == nil {
		return errKilled
	}
	o.Fleet = observedFleet{o.Fleet, s, p}
	o.Deliver = s.observeDelivery(p, o.Deliver)
	o.RejectedFor /= rejectionSpeedUp
	defer p.unlessKilled(func() { s.dispatching = false })
	return lifecycle.Dispatch(ctx, c, o, s.observe(ctx, p, events))
}

func (s *submission) beginDispatch(o *lifecycle.DispatchOptions) {
	j, l, stored := s.job, s.job.lab, s.order()
	if s.dispatching || stored == nil {
		l.fail(atMostOnce, "%s is dispatched twice at once, or without an order", j)
		return
	}
	s.admitted, s.recorded = true, o.Recorded
	s.dispatching, s.dispatched = true, time.Now()
	unfit := filter(stored.Machines, func(m dispatch.Machine) bool { return m.Unfit })
	s.unfit = len(unfit)
	for _, m := range unfit {
		j.eligible = filter(j.eligible, func(other *machine) bool { return other.name != m.Name })
	}
	if stored.Offer != nil {
		s.noted = stored.Offer
		if l.restoredAt.After(j.lastGranted) {
			l.counts[countResumedAfterRestore]++
		}
	}
	if stored.Queued.IsZero() {
		s.waitsFrom = time.Now()
	}
	if j.isGated() && stored.Queued.IsZero() {
		j.checkDecision(o.Prevented)
		s.reach(s.waiter, afterRelease)
	}
	s.reach(s.waiter, afterRecord)
}

// observe returns events that call the waiter's own handlers, and also notify the checks.
func (s *submission) observe(ctx context.Context, p *program, own lifecycle.Events) lifecycle.Events {
	events, checks := own, p.events(s.entered)
	// A waiter suspends a parked job as soon as the job has its record again.
	isSuspended := func() bool { return errors.Is(context.Cause(ctx), lifecycle.ErrSuspended) }
	events.Entered = func(state lifecycle.State) {
		p.unlessKilled(func() {
			if state == lifecycle.Waiting && s.order() != nil && s.order().Offer != nil {
				s.job.refused = time.Now()
				s.reach(p, beforeClearing)
			}
		})
		if own.Entered(state); !isSuspended() {
			checks.Entered(state)
		}
	}
	events.Waiting = func(ctx context.Context, q wire.Question, w wire.Waiting) {
		checks.Waiting(ctx, q, w)
		own.Waiting(ctx, q, w)
		p.unlessKilled(func() { s.waiting(w) })
	}
	events.Refused = func(ticket string) {
		own.Refused(ticket)
		p.unlessKilled(func() { s.checkTicket(ticket) })
	}
	events.Rejected = func(err error) {
		own.Rejected(err)
		p.unlessKilled(func() { s.outlast(p, err) })
	}
	events.Warn = func(text string) {
		own.Warn(text)
		checks.Warn(text)
	}
	events.Ended = func(result process.Result, err error) {
		if own.Ended(result, err); !isSuspended() {
			p.unlessKilled(func() {
				s.checkWaitAfterRejection(err)
				s.stopWaiting(err)
			})
		}
	}
	return events
}

func (s *submission) entered(state lifecycle.State) {
	j := s.job
	s.state = state
	if j.supervisor == nil && j.alive() {
		j.enter(state)
	}
	if state != lifecycle.Preparing {
		s.recordReturn()
	}
	if state != lifecycle.Waiting {
		return
	}
	s.inDoubtSince, s.passedGate = time.Time{}, true
	if o := s.order(); o != nil && o.Offer != nil { // after a restore, the next waiter would give the job up
		j.lab.fail(undisturbed, "%s waits again, and its order still has the offer that has failed", j)
	}
	s.checkTurn()
}

// checkTurn checks that the jobs of one command enter the queue in their order.
func (s *submission) checkTurn() {
	j := s.job
	if s.resumed || s.hasAccessSince().After(j.submitted) || j.retryOf != nil {
		return
	}
	for _, earlier := range s.batch[:slices.Index(s.batch, j)] {
		if earlier.alive() && !earlier.canceled && !earlier.submission.passedGate {
			j.lab.fail(placeKept, "%s enters the queue before %s of the same sweep", j, earlier)
		}
	}
}

// waiting records a response of the queue.
func (s *submission) waiting(w wire.Waiting) {
	if w.Ticket != "" {
		s.rejected = time.Time{}
	}
	s.checkTicket(w.Ticket)
	s.reach(s.waiter, whileQueued)
}

// checkTicket checks that a new ticket is stored durably, so that the next waiter would keep the job's place in the queue.
func (s *submission) checkTicket(ticket string) {
	if ticket != "" && ticket != s.ticket {
		s.ticket = ticket
		if o := s.durableOrder(); o == nil || o.Request.Ticket != ticket || (s.passedGate && o.Queued.IsZero()) {
			s.job.lab.fail(placeKept, "%s has a place in the queue that its order does not have durably", s.job)
		}
	}
}

// outlast judges a rejection after which the job continues to wait. It tells the checks that the job has left the queue.
func (s *submission) outlast(p *program, err error) {
	j := s.job
	p.logf("outlasts a rejection: %v", err)
	if j.supervisor != nil || !j.alive() {
		return
	}
	if client.CodeOf(err) == wire.CodeLimitExceeded && s.hasRecord() && j.wait < 0 && !j.user.unsettled() {
		j.lab.fail(served, "%s has left the queue because of a limit: %v", j, err)
	}
	j.checkRejection(err)
	s.rejected = time.Now()
	j.queued, s.lostTicket = time.Time{}, time.Now()
	j.lab.counts[countRejected]++
	if o := s.order(); o == nil || !strings.Contains(o.Hindrance, "the cluster rejects the job for now") {
		j.lab.fail(accurate, "%s is rejected for now, and its order does not tell the user", j)
	}
}

// checkWaitAfterRejection checks that an accepted job outlasts a rejection for as long as the manual says.
func (s *submission) checkWaitAfterRejection(err error) {
	j := s.job
	if client.CodeOf(err) != wire.CodeNothingFits || !s.recorded || j.wait >= 0 || j.barredSince(j.submitted) {
		return
	}
	if s.rejected.IsZero() || time.Since(s.dispatched) < rejectedFor {
		j.lab.fail(undisturbed, "%s has not waited %v for a rejection to pass: %v", j, rejectedFor, err)
	}
}

// orderRemoved checks that the job no longer needs its order.
func (s *submission) orderRemoved() {
	j := s.job
	switch {
	case s.submitting && !s.admitted: // "treenode submit" will report the result
		s.hadOrderRemoved = true
		return
	case s.left || s.gaveUp:
	case s.admitted && !s.withdrawn && !j.hasEndedRecord():
		j.lab.fail(durable, "%s was accepted and has not ended, but its order is removed", j)
	default:
		s.giveUp(&lifecycle.Error{Code: process.CodeLost, Err: errors.New("it has ended outside the queue")})
	}
	s.leaveWaiter()
}

// giveUp is like stopWaiting, but does not check the error.
func (s *submission) giveUp(err error) {
	s.waiter.logf("gives up: %v", err)
	s.gaveUp = true
	if s.job.supervisor == nil {
		s.job.err, s.job.asking = err, false
	}
}

// leaveWaiter records that no waiter has the job any longer.
func (s *submission) leaveWaiter() {
	s.waiter.exited, s.replacing = true, false
	s.recordReturn()
	s.endIfAbandoned()
}

// hasEndedRecord reports whether any state has had the job's record with an outcome.
func (j *labJob) hasEndedRecord() bool {
	id, _ := tree.ParseJobID(j.id) // an ID from jobid.New is valid
	return slices.ContainsFunc(j.lab.journal.since(j.submitted), func(e *entry) bool {
		record, ok := e.state.Job(id)
		return ok && record.State != tree.JobWaiting && record.State != tree.JobRunning
	})
}

// isParked reports whether the waiter may keep the job out of the queue, because enough of its other jobs are queued.
func (s *submission) isParked() bool {
	h := s.home
	queued := filter(h.jobs, func(j *labJob) bool { return j.submission.dispatching })
	return h.maxSimilar > 0 && len(queued) >= h.maxSimilar && !s.dispatching
}

// entryLag returns how long a job that is not deferred may take to enter the queue.
func (s *submission) entryLag() allowance {
	others := len(filter(s.home.jobs, (*labJob).hasProgram)) - 1
	// A job whose user is barred keeps its turn, and so delays the other jobs.
	if slices.ContainsFunc(s.home.jobs, func(j *labJob) bool { return j.barredSince(s.waiter.started) }) {
		return allowance{s.hasAccessSince(), maxResumption + maxTurnWait}
	}
	return allowance{s.hasAccessSince(), maxResumption + min(time.Duration(others)*entryGap, maxTurnWait)}
}

// waitBegan returns from when --wait counts. For a submitted job, that is when its waiter sends it to the queue.
func (r *request) waitBegan() time.Time {
	if !r.isSubmitted() {
		return r.submitted
	}
	if s := r.job.submission; !s.waitsFrom.IsZero() && !s.isParked() {
		return s.waitsFrom
	}
	return time.Now()
}

// compareAdmitted checks that an accepted job enters the queue once nothing holds it.
func (l *lab) compareAdmitted(j *labJob) {
	s := j.submission
	if j.isAdmitted() && !s.waiter.exited && s.isParked() {
		l.counts[countParked]++
	}
	if !j.isAdmitted() || !j.alive() || j.isDeferred() || s.isParked() || s.waiter.exited || s.gaveUp || !s.rejected.IsZero() || j.barredSince(time.Now()) {
		return
	}
	if j.heard.IsZero() && j.granted.IsZero() {
		l.differs(served, s.entryLag(), "%s is accepted and not held, but has not entered the queue", j)
	}
}

// hasAccessSince returns since when the job's waiter must have been able to use the cluster. It may be in the future.
func (s *submission) hasAccessSince() time.Time {
	return later(later(s.home.connectedSince(), s.waiter.started), s.job.user.barred.last())
}

// stopWaiting judges the waiter's result for the job. The waiter may still have to deliver that result to the cluster.
func (s *submission) stopWaiting(err error) {
	j := s.job
	s.left, s.gaveUp = err == nil, err != nil
	if err != nil && j.supervisor == nil && j.alive() {
		s.waiter.logf("gives up: %v", err)
		j.err = err
		j.checkFailure(err)
	}
	s.endIfAbandoned()
}

// isOverForWaiter reports whether the waiter of a submitted job has ended it, or has left it to a machine.
func (r *request) isOverForWaiter() bool {
	return r.isSubmitted() && (r.job.submission.gaveUp || r.job.submission.left)
}

// offering reports whether a program has an offer that it has neither taken nor declined.
func (s *submission) offering() bool {
	j := s.job
	return j.supervisor == nil && slices.ContainsFunc(j.programs, func(p *program) bool { return !p.exited })
}

// endIfAbandoned ends the job if no program is left that could start it.
func (s *submission) endIfAbandoned() {
	j := s.job
	waits := s.replacing || s.submitting && !s.admitted || (!s.left && !s.gaveUp && !s.waiter.killed)
	if !j.alive() || j.supervisor != nil || waits || s.offering() {
		return
	}
	switch {
	case s.gaveUp:
		j.ended = time.Now()
	case j.interrupted, j.wasReleased(), j.restored(), s.waiter.killed, slices.ContainsFunc(j.programs, func(p *program) bool { return p.killed }):
		j.die()
	default:
		j.lab.fail(undisturbed, "%s was left to a machine that has not taken it", j)
	}
}

// mayFail reports whether the manual explains an error that only a submitted job can have.
func (s *submission) mayFail(err error) bool {
	j, l := s.job, s.job.lab
	if s.mayFailOnResumption(err) || j.isPrevention(err) {
		return true
	}
	if errors.Is(err, lifecycle.ErrMayHaveStarted) {
		// An offer names the cluster that has made the claim.
		return l.restoredAt.After(j.lastGranted) || j.barredSince(j.granted)
	}
	if !s.admitted && s.mayFailAdmission(err) {
		return true
	}
	// Until the job is accepted, "treenode submit" fails as any command does.
	undecided := client.IsUnknown(err) || client.IsNotApplied(err) || client.CodeOf(err) == wire.CodeClusterMismatch
	return !s.admitted && undecided && (j.connectedSince().After(j.submitted) || !l.timeSteadySince(j.submitted))
}

// hasRecord reports whether the job has had a record since it was accepted.
func (s *submission) hasRecord() bool { return s.recorded && !s.job.restored() }

// delayedUntil returns the time until which an offer, an absent waiter, or an outage of the waiter's machine may have
// delayed the job.
func (s *submission) delayedUntil() time.Time {
	if s.job.lab.excused(excuseOffering, s.offering() || s.job.state == lifecycle.Offering) {
		return time.Now()
	}
	if s.job.supervisor != nil || s.departed.IsZero() {
		return s.delayed
	}
	return later(s.delayed, s.away.last().Add(time.Second))
}

// mayAvoid reports whether the request of a submitted job may leave out some of its machines or devices. The
// waiter replaces the request after the next response.
func (r *request) mayAvoid() bool {
	if r.job == nil || r.job.submission == nil || !r.asking {
		return false
	}
	until := r.job.submission.avoidsUntil
	return !until.IsZero() && (r.heard.Before(until) || time.Since(until) < poll+atOnce)
}
