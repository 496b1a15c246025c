package labsim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/job"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/wire"
)

// This file plays the jobs of "treenode submit". Both sides are the real lifecycle. Only ssh is replaced, by
// something that often fails, is late, or breaks around the takeover.

const atMostOnce promise = "At most once"

const (
	countSubmitted = "submitted jobs started"
	countDeclined  = "offers were declined"
	countTooLate   = "machines came too late for an offer"
	countUnheard   = "machines took an offer without the waiter hearing of it"

	benches = "benches"
	// maxFailedOffers is how many offers of a job meet a fault of ssh.
	maxFailedOffers = 4
	// maxUnusedClaim is how long an offer may hold a claim without an outage.
	maxUnusedClaim = 30 * time.Second
)

// bench is a provider with one seat, and a lock for it, that stands for one of the lab's machines.
type bench struct {
	name, uuid string
	machine    *machine
	lockedBy   *benchJob
}

// submitted is one call of "treenode submit". It implements lifecycle.Fleet.
type submitted struct {
	*action
	id      string
	user    *person
	from    *machine
	benches []*bench
	spec    lifecycle.Spec
	began   time.Time

	avoidUntil map[*bench]time.Time
	offered    time.Time
	// running counts its calls of lifecycle.Run that have not returned.
	offers, running, takeovers, starts int
}

func (s *submitted) String() string { return s.id }

func submitJobs(a *action) {
	providers, all := []wire.PopulateProvider{{Name: benches}}, []*bench(nil)
	for _, m := range a.machines {
		b := &bench{name: "bench_" + m.name, uuid: uuid.NewString(), machine: m}
		all = append(all, b)
		providers = append(providers, wire.PopulateProvider{
			Name: b.name, UUID: b.uuid, Parent: benches, Traits: []string{machinemark.ComputeNode}, Inventories: map[string]wire.Inventory{seatClass: {Total: 1}},
		})
	}
	if !a.populate(providers...) {
		return
	}
	for i := range 8 {
		s := &submitted{action: a, id: fmt.Sprint("s", i+1), user: pick(a.Rand, a.people), from: pick(a.Rand, a.machines), benches: all}
		a.background(s.play)
		a.sleep(between(a.Rand, 0, 10*time.Second))
	}
}

func (s *submitted) play() {
	s.happens("%s by %s on %s", s, s.user.name, s.from.name)
	s.began, s.avoidUntil = time.Now(), map[*bench]time.Time{}
	s.spec = lifecycle.Spec{Lease: lease, Grace: time.Second, Args: []string{s.id}, Details: &wire.ConsumerDetails{Command: s.id}}
	s.spec.For = pick(s.Rand, []time.Duration{0, time.Hour})
	spec := s.spec
	spec.Fleet, spec.Wait = s, -1
	spec.Below, spec.Request.Question = benches, oneSeat
	var err error
	s.runOn(&benchJob{submitted: s, bench: &bench{machine: s.from}}, spec, s.entered, func(result error) { err = result })
	for s.running > 0 && s.sleep(time.Second) {
		if time.Since(s.began) > 15*time.Minute {
			s.fail(served, "%s has not ended", s)
		}
	}
	switch {
	case s.restoredAt.After(s.began):
	case err == nil && s.takeovers == 0:
		s.fail(undisturbed, "%s was left to a machine that has not taken it", s)
	case err != nil && s.starts == 0 && !s.offered.IsZero():
		s.fail(undisturbed, "%s has stopped waiting: %v", s, err)
	}
}

// runOn calls lifecycle.Run in a process of its own.
func (s *submitted) runOn(j *benchJob, spec lifecycle.Spec, entered func(lifecycle.State), done func(error)) {
	sockets := s.newSockets(j.bench.machine.name)
	c, who := s.connect(sockets, s.user.token), s.id+" "+j.bench.name
	events := lifecycle.Events{
		Entered: func(state lifecycle.State) { s.locked(func() { s.logf("%s is %s", who, state); entered(state) }) },
		Warn:    func(text string) { s.locked(func() { s.logf("%s: %s", who, text) }) },
	}
	s.running++
	s.tasks.Go(func() {
		_, err := lifecycle.Run(s.ctx, c, spec, lifecycle.Machine{Dir: j, Driver: j, Processes: j, Clock: j.bench.machine}, events)
		sockets.close()
		s.locked(func() {
			s.logf("%s has ended: %v", who, err)
			s.running--
			done(err)
		})
	})
}

// entered checks that the waiter does not keep a claim for long.
func (s *submitted) entered(state lifecycle.State) {
	if state == lifecycle.Offering {
		s.offered = time.Now()
	}
	undisturbedSince := later(s.reconnectedSince(), s.from.unreachable.last())
	if state == lifecycle.Waiting && undisturbedSince.Before(s.offered) && time.Since(s.offered) > maxUnusedClaim {
		s.fail(freed, "%s has kept a claim for %v without starting", s, time.Since(s.offered))
	}
}

// Avoided implements lifecycle.Fleet.
func (s *submitted) Avoided() (uuids []string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.benches {
		if time.Now().Before(s.avoidUntil[b]) {
			uuids = append(uuids, b.uuid)
		}
	}
	return uuids, nil
}

// Prune implements lifecycle.Fleet.
func (*submitted) Prune(context.Context) bool { return false }

// Offer implements lifecycle.Fleet.
func (s *submitted) Offer(ctx context.Context, offer lifecycle.Offer, claim client.ClaimDetails) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := pickFirst(s.benches, func(b *bench) bool { return b.uuid == claim.Hold.Allocations[0].Provider })
	err := s.connectTo(ctx, b, offer)
	if declined, ok := errors.AsType[*lifecycle.Declined](err); err != nil && (!ok || len(declined.Devices) == 0) {
		s.avoidUntil[b] = time.Now().Add(between(s.Rand, time.Second, 10*time.Second))
	}
	return err
}

// connectTo plays one connection.
func (s *submitted) connectTo(ctx context.Context, b *bench, offer lifecycle.Offer) error {
	// The machine gets the order after delay, and the connection breaks after cut.
	delay, cut := time.Duration(0), time.Hour
	s.offers++
	switch fault := s.IntN(6); {
	case s.offers > maxFailedOffers:
	case fault == 0:
		s.counts[countDeclined]++
		return &lifecycle.Declined{Reason: "the connection was refused"}
	case fault == 1:
		delay = between(s.Rand, 19*time.Second, 24*time.Second)
	case fault == 2:
		delay, cut = between(s.Rand, 0, 3*time.Second), 0
	case fault == 3:
		cut = between(s.Rand, 0, 30*time.Millisecond)
	}
	s.logf("%s offers its claim to %s: delay %v, cut after %v", s, b.name, delay, cut)
	replies, broken := make(chan error, 2), false
	s.running++
	s.spawn(func() {
		s.sleep(delay)
		spec := s.spec
		spec.Offer = &offer
		tookOver := false
		entered := func(state lifecycle.State) {
			if state != lifecycle.Running {
				return
			}
			tookOver = true
			s.takeovers++
			if broken {
				s.counts[countUnheard]++
			}
			replies <- nil
		}
		s.runOn(&benchJob{submitted: s, bench: b}, spec, entered, func(err error) {
			if broken && !tookOver {
				s.counts[countTooLate]++
			}
			declined, ok := errors.AsType[*lifecycle.Declined](err)
			if !ok {
				declined = &lifecycle.Declined{Reason: fmt.Sprint(err)}
			}
			replies <- declined
		})
		s.running--
	})
	err := errors.New("the connection broke")
	s.unlocked(func() {
		select {
		case err = <-replies:
		case <-time.After(cut):
		case <-ctx.Done():
		}
	})
	broken = true
	return err
}

// benchJob is the operating system of one process of a submitted job.
type benchJob struct {
	*submitted
	bench *bench
}

// Run implements lifecycle.Processes.
func (j *benchJob) Run(_ job.Command, control job.Control) (job.Result, error) {
	var length time.Duration
	j.locked(func() {
		j.counts[countSubmitted]++
		j.starts++
		if j.starts > 1 {
			j.fail(atMostOnce, "%s starts a second time, on %s", j.submitted, j.bench.name)
		}
		length = between(j.Rand, 0, 2*lease)
	})
	control.Started()
	select {
	case stop := <-control.Stops:
		j.locked(func() { j.fail(undisturbed, "%s is stopped: %s", j.submitted, stop.Reason) })
		return stop.Result, nil
	case <-time.After(length):
		return job.Result{Cause: job.Exited}, nil
	}
}

func (*benchJob) Check(_ context.Context, gpus []gpuenv.GPU) ([]gpuenv.GPU, error) { return gpus, nil }

func (j *benchJob) Host() (string, error) { return j.bench.uuid, nil }
func (*benchJob) Holders(string) string   { return "another job" }

func (j *benchJob) Open(devices []devicelock.Device) (lifecycle.Locks, error) {
	if slices.Contains(devices, devicelock.JobMark) {
		return nil, devicelock.ErrNoLocks
	}
	return benchLock{j}, nil
}

// benchLock implements lifecycle.Locks.
type benchLock struct{ j *benchJob }

func (k benchLock) TryLock() (busy []devicelock.Device, _ error) {
	k.j.locked(func() {
		if b := k.j.bench; b.lockedBy == nil {
			b.lockedBy = k.j
		} else {
			busy = []devicelock.Device{{Provider: b.uuid}}
		}
	})
	return busy, nil
}

func (k benchLock) Unlock() {
	k.j.locked(func() {
		if k.j.bench.lockedBy == k.j {
			k.j.bench.lockedBy = nil
		}
	})
}

func (k benchLock) Close()            { k.Unlock() }
func (benchLock) Missing(string) bool { return false }
func (benchLock) Descriptors() []int  { return nil }
