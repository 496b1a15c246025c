package labsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file gets a submitted job to its machine, from where it goes on as any job. The waiter and the programs
// that get its offers run the real lifecycle. Only ssh is replaced, by something that may fail, be late, or break
// around the takeover.

const (
	// maxFailedOffers is how many offers of a job may meet a fault of ssh.
	maxFailedOffers = 3
	// maxUnusedClaim is how long an offer may hold a claim without an outage.
	maxUnusedClaim = 30 * time.Second
	// declinedFor is how long a waiter may avoid a device that a machine has declined.
	declinedFor = 30 * time.Second
)

var errBroken = errors.New("the connection broke")

// submission is what only a submitted job has. It implements lifecycle.Fleet.
type submission struct {
	job    *labJob
	waiter *program
	// recorded is the result of lifecycle.CheckRecord.
	recorded bool
	// left is set once the waiter has left the job to a machine, and gaveUp once it has ended the job.
	left, gaveUp bool

	// faultyOffers is how many of its next offers may meet a fault of ssh.
	faultyOffers int
	// avoidedUntil has the providers of the machines on which an offer has failed.
	avoidedUntil map[string]time.Time
	// avoidsUntil is when the last machine or device stops being avoided.
	avoidsUntil time.Time
	// devicesDeclined is set if the latest offer was declined for its devices.
	devicesDeclined bool
	// delayed is until when an offer, or an outage of the waiter's machine, has held the job up.
	delayed time.Time
}

// prefersSubmit reports whether a job is submitted instead of run.
func (l *lab) prefersSubmit(j *labJob) bool {
	return j.claim == nil && j.outer == nil && l.canSubmit() && l.submissions.Float64() < l.submitShare
}

// canSubmit reports whether the cluster has log level 10, from which it can hand a claim over.
func (l *lab) canSubmit() bool { return l.journal.latest().chargesJobs() }

// submit starts "treenode submit" on some machine. Unless the job may go anywhere, --below names j.machine.
func (a *action) submit(j *labJob, anywhere bool) {
	from := pickIf(a.submissions, append([]*machine{j.machine}, a.machines...), func(m *machine) bool { return m.on })
	if from == nil || !a.canSubmit() {
		return
	}
	j.eligible = []*machine{j.machine}
	if anywhere {
		j.eligible = a.machines
	}
	j.machine = from
	j.submission = &submission{job: j, avoidedUntil: map[string]time.Time{}}
	if a.submitShare > 0 { // a failed offer limits what can be judged of other waiters, so most histories have none
		j.submission.faultyOffers = a.submissions.IntN(maxFailedOffers + 1)
	}
	a.register(j)
	j.submission.startWaiter()
	a.happens("%s", j.describe())
}

// startWaiter starts the program that waits for the job's claim, on the submitting machine.
func (s *submission) startWaiter() {
	j := s.job
	p := j.newProgram(j.machine)
	s.waiter, j.pid = p, p.pid
	spec := p.spec()
	spec.Fleet, spec.Request.Question = s, j.question()
	spec.Wait, spec.FixedToken = j.wait, j.fixedToken != ""
	if len(j.eligible) == 1 {
		spec.Below = j.eligible[0].name
	}
	events := p.events(func(state lifecycle.State) {
		if j.supervisor == nil {
			j.enter(state)
		}
	})
	events.Ended = func(_ job.Result, err error) { p.unlessKilled(func() { s.stopWaiting(err) }) }
	j.lab.spawn(func() {
		var err error
		j.lab.unlocked(func() { spec.Recorded, err = lifecycle.CheckRecord(p.ctx, p.client, spec) })
		switch {
		case p.killed:
		case err != nil:
			s.stopWaiting(err)
			p.exit(job.Result{}, err)
		default:
			s.recorded, j.submitted = spec.Recorded, time.Now() // --wait counts from here
			p.exit(p.run(spec, events))
		}
	})
}

// stopWaiting judges the result of the waiter, which may still have to deliver it.
func (s *submission) stopWaiting(err error) {
	j := s.job
	s.left, s.gaveUp = err == nil, err != nil
	if err != nil && j.supervisor == nil {
		s.waiter.logf("gives up: %v", err)
		j.err = err
		j.checkFailure(err)
	}
	s.endIfAbandoned()
}

// offering reports whether a program has an offer that it has neither taken nor declined.
func (s *submission) offering() bool {
	j := s.job
	return j.supervisor == nil && slices.ContainsFunc(j.programs, func(p *program) bool { return p != s.waiter && !p.exited })
}

// endIfAbandoned ends a job that no program is left to start.
func (s *submission) endIfAbandoned() {
	j := s.job
	waits := !s.left && !s.gaveUp && !s.waiter.killed
	if !j.alive() || j.supervisor != nil || waits || s.offering() {
		return
	}
	switch {
	case s.gaveUp:
		j.ended = time.Now()
	case j.interrupted || j.wasReleased() || j.restored() || slices.ContainsFunc(j.programs, func(p *program) bool { return p.killed }):
		j.die()
	default:
		j.lab.fail(undisturbed, "%s was left to a machine that has not taken it", j)
	}
}

// mayFail reports whether the manual explains an error that only a submitted job can have.
func (s *submission) mayFail(err error) bool {
	j, l := s.job, s.job.lab
	if errors.Is(err, lifecycle.ErrMayHaveStarted) {
		// An offer names the cluster that has made the claim.
		return l.restoredAt.After(j.lastGranted) || j.barredSince(j.granted)
	}
	// Until the job is in the queue, "treenode submit" has not returned, and fails as any command does.
	accepted := !j.queued.IsZero() || !j.granted.IsZero()
	undecided := client.IsUnknown(err) || client.IsNotApplied(err) || client.CodeOf(err) == wire.CodeClusterMismatch
	return !accepted && undecided && (j.connectedSince().After(j.submitted) || !l.timeSteadySince(j.submitted))
}

// hasRecord reports whether the job has had a record since it was accepted.
func (s *submission) hasRecord() bool { return s.recorded && !s.job.restored() }

// delayedUntil returns until when the way to its machine may have held the job up.
func (s *submission) delayedUntil() time.Time {
	if s.offering() || s.job.state == lifecycle.Offering {
		return time.Now()
	}
	return s.delayed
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

// Avoided implements lifecycle.Fleet.
func (s *submission) Avoided() (uuids []string, _ error) {
	l := s.job.lab
	l.locked(func() {
		if s.job.gpus == 0 && len(s.job.eligible) > 1 { // these have CPUs, but no operating system
			uuids = []string{l.providerUUID(spareHost), l.providerUUID(neighbourHost)}
		}
		for id, until := range s.avoidedUntil {
			if time.Now().Before(until) {
				uuids = append(uuids, id)
			}
		}
	})
	slices.Sort(uuids)
	return uuids, nil
}

func (l *lab) providerUUID(name string) string {
	p, _ := l.journal.latest().state.Find(tree.ByName(name))
	return p.UUID().String()
}

// Prune implements lifecycle.Fleet.
func (*submission) Prune(context.Context) bool { return false }

// Offer implements lifecycle.Fleet.
func (s *submission) Offer(ctx context.Context, offer lifecycle.Offer, claim client.ClaimDetails) error {
	l := s.job.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	m := pickFirst(l.machines, func(m *machine) bool {
		return slices.ContainsFunc(claim.Hold.Allocations, func(a wire.ChosenAllocation) bool { return claim.Machines[a.Provider] == m.name })
	})
	s.devicesDeclined = false
	err := s.connect(ctx, m, offer)
	if err == nil {
		return nil
	}
	s.delayed, s.job.refused = time.Now(), time.Now()
	if declined, ok := errors.AsType[*lifecycle.Declined](err); ok && len(declined.Devices) > 0 {
		s.devicesDeclined, s.avoidsUntil = true, time.Now().Add(declinedFor+atOnce)
		return err
	}
	until := time.Now().Add(between(l.submissions, time.Second, 10*time.Second))
	s.avoidedUntil[l.providerUUID(m.name)], s.avoidsUntil = until, later(s.avoidsUntil, until)
	return err
}

// connect plays one connection, and returns what the waiter hears.
func (s *submission) connect(ctx context.Context, m *machine, offer lifecycle.Offer) error {
	l, from := s.job.lab, s.waiter.machine
	// The machine gets the order after delay, and the connection breaks after cut.
	delay, cut, losesReply := time.Duration(0), time.Hour, false
	refused := s.waiter.killed || !m.on || (m != from && m.unreachable.active+from.unreachable.active > 0)
	s.faultyOffers--
	switch fault := l.submissions.IntN(7); {
	case s.faultyOffers < 0:
	case fault == 0:
		refused = true
	case fault == 1:
		delay = between(l.submissions, 19*time.Second, 24*time.Second)
	case fault == 2:
		delay, cut = between(l.submissions, 0, 3*time.Second), 0
	case fault == 3:
		cut = between(l.submissions, 0, driverTime+30*time.Millisecond)
	case fault == 4:
		losesReply = true
	}
	s.waiter.logf("offers its claim to %s: refused %t, delay %v, cut after %v, loses the reply %t", m, refused, delay, cut, losesReply)
	if refused {
		l.counts[countDeclined]++
		return &lifecycle.Declined{Reason: "the connection was refused"}
	}
	p, replies, broken := s.job.newProgram(m), make(chan error, 1), losesReply
	l.spawn(func() {
		l.sleep(delay)
		s.accept(p, offer, func(err error) {
			if broken && err == nil {
				l.counts[countUnheard]++
			} else if broken {
				l.counts[countTooLate]++
			}
			if losesReply {
				err = errBroken
			}
			replies <- err
		})
	})
	err := errBroken
	l.unlocked(func() {
		select {
		case err = <-replies:
		case <-time.After(cut):
		case <-ctx.Done():
		}
	})
	broken = true
	return err
}

// accept is the program that gets an offer. It replies at most once.
func (s *submission) accept(p *program, offer lifecycle.Offer, reply func(error)) {
	j := s.job
	if p.killed {
		return
	}
	spec := p.spec()
	spec.Offer = &offer
	result, err := p.run(spec, p.events(func(state lifecycle.State) {
		if state == lifecycle.Accepting && p.isCurrent() {
			j.found = slices.Clone(p.machine.processes)
		}
		if state == lifecycle.Running {
			s.takeOver(p)
			reply(nil)
		}
		if p == j.supervisor {
			j.enter(state)
		}
	}))
	if p != j.supervisor && !p.killed {
		declined, _ := errors.AsType[*lifecycle.Declined](err)
		reply(cmp.Or(declined, &lifecycle.Declined{Reason: fmt.Sprint(err)}))
	}
	p.exit(result, err)
}

// takeOver makes a program the job's supervisor.
func (s *submission) takeOver(p *program) {
	j, l := s.job, s.job.lab
	if j.supervisor != nil {
		l.fail(atMostOnce, "%s is taken over by %s, after %s has taken it", j, p.machine, j.machine)
		p.kill()
		return
	}
	l.counts[countSubmitted]++
	if p.machine != s.waiter.machine {
		l.counts[countMoved]++
	}
	s.delayed = later(s.delayed, earlier(j.machine.connectedSince(), time.Now()))
	if p.started.Before(time.Now().Add(-atOnce)) {
		s.delayed = time.Now()
	}
	j.supervisor, j.pid = p, p.pid
	j.machine, j.err = p.machine, nil
}
