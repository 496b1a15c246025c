package labsim

import (
	"errors"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides when waiters die, and tells the checks what a death means for each job.

const (
	// maxDeaths is how many waiters of a job are killed at a chosen step.
	maxDeaths = 3
	// maxResumption is how long a connected waiter may take to resume a job. It allows for one lost attempt and a pause.
	maxResumption = 5*time.Second + 2*atOnce
)

// waiterStep is a point at which a waiter can be killed. Its text is a key of counts.
type waiterStep string

const (
	beforeOrder    waiterStep = "waiters died before they had stored the order"
	whileQueued    waiterStep = "waiters died in the queue"
	beforeNote     waiterStep = "waiters died between a grant and its note"
	beforeSend     waiterStep = "waiters died between the note and the offer"
	afterSend      waiterStep = "waiters died while a machine had their offer"
	beforeReply    waiterStep = "waiters died between the takeover and its reply"
	whileRevoking  waiterStep = "waiters died during a revocation"
	beforeClearing waiterStep = "waiters died between a revocation and clearing the note"
	beforeRemoval  waiterStep = "waiters died before they had removed the order"
	whileResuming  waiterStep = "waiters died during a resumption"
	beforeRecord   waiterStep = "waiters died between the order and the record"
	afterRecord    waiterStep = "waiters died between the record and the queue"
	whileDeferred  waiterStep = "waiters died while they deferred a job"
	afterRelease   waiterStep = "waiters died between the gate and the queue"
	// atAnyStep is any call of waiterProcess.step.
	atAnyStep waiterStep = "waiters died at a random step"
)

var waiterSteps = []waiterStep{
	beforeOrder, whileQueued, beforeNote, beforeSend, afterSend, beforeReply, whileRevoking, beforeClearing, beforeRemoval,
	beforeRecord, afterRecord, atAnyStep, atAnyStep, atAnyStep,
	whileQueued, whileQueued, // more often, because many jobs never wait in the queue
}

// reach kills the waiter if it is to die at this step.
func (s *submission) reach(p *program, step waiterStep) {
	if p != s.waiter || p.exited || step != s.diesAt {
		return
	}
	if s.skips--; s.skips >= 0 {
		return
	}
	p.logf("is one of those: %s", step)
	s.job.lab.counts[string(step)]++
	if s.job.lab.deaths.IntN(3) == 0 {
		s.home.losePower()
	} else {
		s.home.killWaiter()
	}
}

// chooseDeath decides at which step the next waiter dies, if any.
func (s *submission) chooseDeath() {
	r := s.job.lab.deaths
	s.diesAt, s.skips = "", 0
	if len(s.deathSteps) == 0 {
		return
	}
	s.diesAt, s.deathSteps = s.deathSteps[0], s.deathSteps[1:]
	switch s.diesAt {
	case whileRevoking, whileResuming, whileDeferred:
		s.skips = r.IntN(3)
	case atAnyStep:
		s.skips = r.IntN(50)
	default:
	}
}

// chooseDeathSteps decides at which steps a job's waiters die.
func (s *submission) chooseDeathSteps() {
	r := s.job.lab.deaths
	s.failsWrite = r.IntN(30) == 0
	if r.IntN(2) == 0 || (s.job.gating != nil && r.IntN(2) == 0) { // a waiter's death affects all jobs of a sweep
		return
	}
	for i := range 1 + r.IntN(maxDeaths) {
		step := pick(r, waiterSteps)
		if i > 0 && r.IntN(2) == 0 {
			step = whileResuming
		} else if s.job.isGated() && r.IntN(2) == 0 {
			step = pick(r, []waiterStep{whileDeferred, afterRelease})
		}
		s.deathSteps = append(s.deathSteps, step)
	}
}

// waiterAbsence returns a random delay between a waiter's death and the start of the next waiter.
func (l *lab) waiterAbsence() time.Duration {
	return between(l.deaths, 0, pick(l.deaths, []time.Duration{100 * time.Millisecond, 3 * time.Second, 2 * lease, 5 * lease}))
}

// recordDeparture tells the checks that the job has no waiter.
func (s *submission) recordDeparture() {
	j := s.job
	s.departed = time.Now()
	if s.endAway == nil {
		s.endAway = s.away.begin()
	}
	if s.gaveUp && j.supervisor == nil { // the next waiter may yet start the job
		s.earlierErrs = append(s.earlierErrs, j.err)
		j.ended, j.err = time.Time{}, nil
	}
	s.left, s.gaveUp = false, false
	if o := s.order(); o == nil || o.Request.Ticket == "" {
		j.queued, s.lostTicket = time.Time{}, time.Now()
	}
	if s.state != lifecycle.Offering || j.supervisor != nil {
		return
	}
	j.refused = time.Now()
	if s.devicesDeclined { // the queue may have received the refusal
		j.recordRefusal()
		for slot := range j.grants[len(j.grants)-1].amounts {
			if d := j.lab.device(slot.provider); d != nil {
				d.blockers = nil
			}
		}
	}
}

// isAway reports whether r is a submitted job whose waiter has gone, and which no new waiter has resumed yet.
func (r *request) isAway() bool {
	return r.job != nil && r.job.submission != nil && r.job.submission.away.active > 0
}

// awaySince reports whether isAway was true at any time after t.
func (r *request) awaySince(t time.Time) bool {
	return r.job != nil && r.job.submission != nil && r.job.submission.away.since(t)
}

// mayKeepRequestSince reports whether the queue may still have the request of a waiter that has gone at t.
func (s *submission) mayKeepRequestSince(t time.Time) bool {
	return !t.IsZero() && time.Since(later(t, s.job.lab.respondsSince())) < poll+absence+atOnce
}

// mayBeQueuedTwice reports whether the queue may have a request whose ticket the job's order lacks.
func (r *request) mayBeQueuedTwice() bool {
	if r.job == nil || r.job.submission == nil {
		return false
	}
	return r.job.submission.mayKeepRequestSince(r.job.submission.lostTicket)
}

// changesWaiter reports whether the queue may act for a waiter that has gone, or for one that resumes the job.
func (r *request) changesWaiter() bool {
	if !r.isAway() {
		return false
	}
	s := r.job.submission
	return !s.waiter.exited || s.mayKeepRequestSince(s.departed)
}

// mayFailOnResumption reports whether an earlier waiter explains an error.
func (s *submission) mayFailOnResumption(err error) bool {
	j := s.job
	if errors.Is(err, lifecycle.ErrMayHaveStarted) {
		// Without a record, the waiter cannot find out who has released the claim of the offer in the order.
		return !s.recorded && s.noted != nil && !j.lab.journal.released[s.noted.Chosen.Consumer].IsZero()
	}
	ended := j.canceled || j.released || len(s.earlierErrs) > 0 || s.withdrawn
	return (((s.resumed || s.admitted) && ended) || j.mayBeCanceledByRoles()) && (isCancellation(err) || client.CodeOf(err) == wire.CodeCanceled)
}

// isLeftBehind reports whether a claim was made for a waiter that has gone. It returns false if a machine has taken the
// claim over, or may still do so.
func (s *submission) isLeftBehind(consumer string) bool {
	j := s.job
	if s.departed.IsZero() || consumer == j.consumer || s.offering() {
		return false
	}
	return s.replacing || s.claimed[consumer] != s.waiter
}

// compareLeftBehind checks that a claim that a waiter has left behind ends within one lease. A revocation counts as a renewal.
func (l *lab) compareLeftBehind(s *submission, consumer string) {
	from := later(s.home.connectedSince(), s.job.machine.connectedSince())
	if s.noted != nil && s.noted.Chosen.Consumer == consumer {
		from = later(from, s.waiter.started)
	}
	l.differs(freed, allowance{from, lease + 5*time.Second}, "%s is left behind by a waiter of %s", consumer, s.job)
}

// compareResumption checks that a waiter resumes its job at once.
func (l *lab) compareResumption(j *labJob) {
	if s := j.submission; j.isAway() && !s.waiter.exited && !s.isParked() && !j.barredSince(time.Now()) {
		l.differs(served, s.entryLag(), "%s is not resumed by its waiter", j)
	}
}

// step is called whenever the waiter interacts with its disk, its caller, the cluster or a machine. It may kill the waiter.
func (w *waiterProcess) step() {
	if w.home.workload != nil && !w.dead {
		w.home.workload.step()
	}
	for _, j := range w.home.jobs {
		if !w.dead {
			j.submission.reach(j.submission.waiter, atAnyStep)
		}
	}
}

// responded is called with each response of the cluster, before the waiter reads it.
func (w *waiterProcess) responded() {
	for _, j := range w.home.jobs {
		switch s := j.submission; {
		case j.isDeferred():
			s.reach(s.waiter, whileDeferred)
		case s.state == lifecycle.Preparing && s.resumed:
			s.reach(s.waiter, whileResuming)
		case s.state == lifecycle.Offering && !j.refused.Before(j.granted):
			s.reach(s.waiter, whileRevoking)
		}
	}
	w.step()
}

// waiterKilled records the death of the job's waiter, and checks that an accepted job that still waits has an order.
func (s *submission) waiterKilled() {
	p, hasOrder := s.waiter, exists(s.orderPath())
	if s.offered != "" { // the full disk was a fault of that offer, and the checks expect the next waiter to store its ticket
		s.failsWrite = false
	}
	s.dispatching, s.offered = false, ""
	if s.admitted && !s.left && !s.gaveUp && !p.exited && s.order() == nil {
		s.job.lab.fail(durable, "%s was accepted, and its waiter has left no order", s.job)
	}
	if hasOrder { // the next waiter cannot know that the command has died
		s.mustNotStart = false
	}
	if !p.exited {
		p.exited, p.killed = true, true
	}
	if !s.replacing && (hasOrder || s.submitting) { // a power cut can bring back an order that was removed
		s.recordDeparture()
	}
	s.replacing = hasOrder || s.submitting
	s.endIfAbandoned()
}

// recordReturn tells the checks that a waiter has taken the job up again.
func (s *submission) recordReturn() {
	if s.endAway != nil {
		s.endAway()
		s.endAway = nil
	}
}
