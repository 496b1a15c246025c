package labsim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/fsm/tree"
)

// This file simulates the connection from a waiter to a job's machine. Both ends run the real package dispatch. Only ssh
// and the start of a process are faked. The fakes may fail, be late, or break around the takeover.

const (
	// maxFailedOffers is how many offers of a job may meet a fault of ssh.
	maxFailedOffers = 3
	// offerTimeout is how long a waiter waits for the reply to an offer, as in package lifecycle.
	offerTimeout = 20 * time.Second
	// maxUnusedClaim is how long an offer may hold a claim without an outage.
	maxUnusedClaim = 30 * time.Second
	// declinedFor is how long a waiter may avoid a device that a machine has declined.
	declinedFor = 30 * time.Second
	// maxAvoidance is how long a job may avoid a machine that works again. It allows for the longest pause between two
	// checks of the machine, and for one check.
	maxAvoidance = time.Minute + 20*time.Second
)

var errBroken = errors.New("the connection broke")

// offerFault is what happens to one offer. The zero value is no fault.
type offerFault struct {
	// refusals is how many connections sshd drops.
	refusals int
	// The machine gets the job after delay. Unless cut is 0, the connection breaks after that time.
	delay, cut              time.Duration
	cannotStart, losesReply bool
}

// faultKey is the key of an *offerFault in the context of its offer.
type faultKey struct{}

func (s *submission) chooseFault() (f offerFault) {
	r := s.job.lab.submissions
	s.faultyOffers--
	switch kind := r.IntN(8); {
	case s.diesAt == whileRevoking || s.diesAt == beforeClearing:
		f.cannotStart = true
	case s.faultyOffers < 0:
	case kind == 0:
		f.refusals = pick(r, []int{1, 10})
	case kind == 1:
		f.delay = between(r, 19*time.Second, 24*time.Second)
	case kind == 2:
		f.delay, f.cut = between(r, 0, 3*time.Second), time.Nanosecond
	case kind == 3:
		f.cut = between(r, time.Millisecond, driverTime+30*time.Millisecond)
	case kind == 4:
		f.losesReply = true
	case kind == 5:
		s.failsWrite = true
	}
	return f
}

// observedFleet tells the checks what the real fleet of a job does.
type observedFleet struct {
	lifecycle.Fleet
	*submission
	caller *program
}

// Avoided implements lifecycle.Fleet.
func (f observedFleet) Avoided() ([]string, error) {
	uuids, err := f.Fleet.Avoided()
	f.caller.unlessKilled(func() {
		j, l := f.job, f.job.lab
		avoided := filter(j.eligible, func(m *machine) bool { return slices.Contains(uuids, l.providerUUID(m.name)) })
		// Jobs with the same name also avoid individual GPUs on which they keep failing.
		avoids := len(avoided) > 0 || (j.label() != "" && len(uuids) > f.unfit)
		if avoids || f.avoids {
			f.avoidsUntil = later(f.avoidsUntil, time.Now().Add(time.Millisecond))
		}
		f.avoids = avoids
		for _, m := range avoided {
			since := later(later(f.home.lastFailure[m], f.dispatched), later(f.home.wasFull, f.hasAccessSince()))
			if j.label() == "" && time.Since(since) > maxAvoidance {
				l.fail(served, "%s avoids %s, with which nothing has been wrong for %v", j, m, time.Since(since))
			}
		}
		uuids = slices.Concat(uuids, l.hostsWithoutJobs(j))
	})
	return uuids, err
}

// Offer implements lifecycle.Fleet.
func (f observedFleet) Offer(ctx context.Context, offer lifecycle.OfferedJob, claim client.ClaimDetails) error {
	s, p := f.submission, f.caller
	p.unlessKilled(func() {
		s.offered, s.claimed[offer.Chosen.Consumer] = offer.Chosen.Consumer, p
		s.rejected, s.devicesDeclined = time.Time{}, false
		s.inDoubtSince, s.fault = time.Now(), s.chooseFault()
		p.logf("offers its claim, with the fault %+v", s.fault)
		s.reach(p, beforeNote)
	})
	err := f.Fleet.Offer(context.WithValue(ctx, faultKey{}, &s.fault), offer, claim)
	p.unlessKilled(func() {
		s.offered, s.failsWrite = "", false
		if err != nil {
			s.offerFailed(err, claim)
		}
	})
	return err
}

func (s *submission) offerFailed(err error, claim client.ClaimDetails) {
	j := s.job
	s.delayed, j.refused = time.Now(), time.Now()
	declined, certain := errors.AsType[*lifecycle.Declined](err)
	if certain {
		s.inDoubtSince = time.Time{}
		if p := s.target; p != nil && !p.started.Before(j.granted) && (!p.exited || p == j.supervisor) {
			j.lab.fail(atMostOnce, "%s counts as declined, although %s may start it: %v", j, p.machine, err)
		}
	}
	if certain && len(declined.Devices) > 0 {
		s.devicesDeclined, s.avoidsUntil = true, time.Now().Add(declinedFor+atOnce)
		return
	}
	for _, name := range claim.Machines {
		s.home.lastFailure[j.lab.machineNamed(name)] = time.Now()
	}
}

func (l *lab) machineNamed(name string) *machine {
	return pickFirst(l.machines, func(m *machine) bool { return m.name == name })
}

// hostsWithoutJobs returns the providers that a job must avoid because they have CPUs, but no operating system.
func (l *lab) hostsWithoutJobs(j *labJob) []string {
	if j.gpus > 0 || !j.submission.anywhere {
		return nil
	}
	return []string{l.providerUUID(spareHost), l.providerUUID(neighbourHost)}
}

func (l *lab) providerUUID(name string) string {
	p, _ := l.journal.latest().state.Find(tree.ByName(name))
	return p.UUID().String()
}

// login starts processes on one machine for a waiter. It implements dispatch.Processes.
type login struct {
	*waiterProcess
	target *machine
}

// works reports whether the waiter can reach the machine.
func (n login) works() bool {
	m, from := n.target, n.home.machine
	if m == nil || !m.on || (m != from && m.unreachable.active+from.unreachable.active > 0) {
		n.home.lastFailure[m] = time.Now()
		return false
	}
	return true
}

// Connect simulates ssh.
func (n login) Connect(ctx context.Context, c dispatch.Command) (dispatch.Pipes, error) {
	const sshFailed = 255
	refused := true
	n.unlessDead(func() {
		n.target = n.lab.machineNamed(c.Args[len(c.Args)-2])
		refused = !n.works()
		if fault, ok := ctx.Value(faultKey{}).(*offerFault); ok && fault.refusals > 0 {
			fault.refusals--
			n.lab.counts[countDeclined]++
			refused = true
		}
		n.step()
	})
	theirIn, in := io.Pipe()
	out, theirOut := io.Pipe()
	ctx, hangUp := context.WithCancel(ctx)
	context.AfterFunc(n.ctx, hangUp)
	context.AfterFunc(ctx, func() { _, _ = theirIn.Close(), theirOut.Close() })
	go func() {
		defer hangUp()
		if !refused {
			_ = dispatch.Accept(ctx, n, func() dispatch.Identity { return n.identify(ctx) }, nil, theirIn, pathTranslator{theirOut, n.target, n.home.machine})
		}
	}()
	return dispatch.Pipes{In: &faultyInput{WriteCloser: pathTranslator{in, n.home.machine, n.target}, login: n}, Out: out, Wait: func() int { <-ctx.Done(); return sshFailed }}, nil
}

// identify asks the cluster from the machine, as "treenode submit --accept" does.
func (n login) identify(ctx context.Context) (self dispatch.Identity) {
	l, user := n.lab, n.home.user
	l.mu.Lock()
	defer l.mu.Unlock()
	sockets := l.newSockets(n.target.name)
	defer sockets.close()
	c, host := l.connect(sockets, user.token), n.target.host
	began, err := time.Now(), errBroken
	if n.works() {
		l.unlocked(func() { self, err = dispatch.Identify(ctx, c, host, user.name) })
	}
	if err != nil {
		self.Error, self.Unreachable = err.Error(), true
	}
	if err != nil || host == "" || time.Since(began) > atOnce {
		n.home.lastFailure[n.target] = time.Now()
	}
	self.Reusable = true
	return self
}

// Run starts the program that gets an offer, and returns the reply or the error that the waiter receives.
func (n login) Run(ctx context.Context, start *dispatch.Start, _, _ []string) (*lifecycle.Declined, error) {
	l := n.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.dead || ctx.Err() != nil || !n.works() {
		return nil, errBroken
	}
	if n.home.workload != nil {
		return n.home.workload.accept(ctx, n.target, start)
	}
	s := l.jobWithID(start.ID).submission
	caller, fault := s.waiter, s.fault
	s.checkOffer(start)
	s.checkCopy(start)
	if fault.cannotStart {
		return &lifecycle.Declined{Reason: "it cannot start a process"}, nil
	}
	p, replies, broken := s.job.newProgram(n.target), make(chan *lifecycle.Declined, 1), fault.losesReply
	s.target = p
	l.spawn(func() {
		l.sleep(fault.delay)
		s.accept(p, start, func(declined *lifecycle.Declined) {
			if declined == nil {
				s.reach(caller, beforeReply)
			}
			if broken && declined == nil {
				l.counts[countUnheard]++
			} else if broken {
				l.counts[countTooLate]++
			}
			replies <- declined
		})
	})
	s.reach(caller, afterSend)
	n.step()
	var declined *lifecycle.Declined
	heard := false
	l.unlocked(func() {
		select {
		case declined = <-replies:
			heard = !fault.losesReply
		case <-time.After(cmp.Or(fault.cut, time.Hour)):
		case <-ctx.Done():
		}
	})
	if broken = true; !heard {
		return nil, errBroken
	}
	return declined, nil
}

// checkOffer checks what a machine gets, and that no later waiter could miss the offer.
func (s *submission) checkOffer(start *dispatch.Start) {
	j, l := s.job, s.job.lab
	if o := s.durableOrder(); o == nil || o.Offer == nil || o.Offer.Chosen.Consumer != start.Offer.Chosen.Consumer {
		l.fail(atMostOnce, "%s is offered to a machine, although its order does not have that offer durably", j)
	}
	if s.mustNotStart {
		l.fail(atMostOnce, "%s is offered to a machine, although its submission has failed", j)
	}
	describe := func(job order.Job, env []string, script string) string {
		return fmt.Sprintf("%q in %s > %s, --for %v --grace %v, variables %q, script %q", job.Args, job.Dir, job.Log, job.For, job.Grace, slices.Sorted(slices.Values(env)), script)
	}
	got, want := describe(start.Job, dispatch.Convert[string](start.Env), string(start.Script)), describe(s.description().Job, s.env, s.script)
	if got != want {
		l.fail(accurate, "%s arrives as %s, want %s", j, got, want)
	}
}

// accept runs the program that gets an offer. It calls reply at most once.
func (s *submission) accept(p *program, start *dispatch.Start, reply func(*lifecycle.Declined)) {
	j := s.job
	if p.killed {
		return
	}
	result, err := p.accept(start.Job, start.Offer, p.events(func(state lifecycle.State) {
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
	if p.machine != s.home.machine {
		l.counts[countMoved]++
	}
	s.delayed = later(s.delayed, earlier(j.machine.connectedSince(), time.Now()))
	if p.started.Before(time.Now().Add(-atOnce)) {
		s.delayed = time.Now()
	}
	if j.isAway() { // nobody has renewed the claim meanwhile
		s.delayed = time.Now()
	}
	j.supervisor, j.pid = p, p.pid
	j.machine, j.err = p.machine, nil
}
