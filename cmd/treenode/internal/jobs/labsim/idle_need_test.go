package labsim

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the histories that check for whom an idle job is stopped. One GPU of a machine has a forgotten job.
// The other GPUs belong to a timed claim of a user without an idle limit, and one job waits.

const (
	// needSeeds is set in the seeds of these histories, besides idleSeeds.
	needSeeds = 1 << 50
	// maxHelpDelay is how soon a waiting job must start after an idle job was stopped for it.
	maxHelpDelay = time.Hour

	countSparedForLate = "idle jobs were spared because the waiting job could not start for hours"
	countSparedForOwn  = "idle jobs were spared because only their owner's background job waited"
	countStoppedForUse = "idle jobs were stopped for a job that started within the hour"
)

var needScenes = []func(*needScene){(*needScene).playLateStart, (*needScene).playOwnSweep, (*needScene).playTimelyStart}

func TestIdleOnlyIfNeeded(t *testing.T) {
	if underRace {
		t.Skip("an hour of virtual time takes too long")
	}
	playSeeds(t, idleSeeds|needSeeds, len(needScenes), []string{countSparedForLate, countSparedForOwn, countStoppedForUse})
}

// needScene is the state of one history of TestIdleOnlyIfNeeded.
type needScene struct {
	*action
	forgotten *tenant
	// expected is the latest expected start of the waiting job, and started is when it got its claim.
	expected, started time.Time
}

func playIdleNeed(a *action) {
	defer a.cancel()
	owner := a.people[0]
	must(a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := c.SetUserLimit(ctx, owner.name, client.IdleClass, int64(idleLimit/time.Second))
		return err
	}))
	h := &idleHost{machine: a.machines[0]}
	h.locks = true
	h.replaceAgent()
	a.sleep(2 * time.Second)
	s := &needScene{action: a, forgotten: &tenant{host: h, name: "t0", user: owner, habit: forgets}}
	h.tenants, h.queued = []*tenant{s.forgotten}, []*tenant{{host: h}}
	s.forgotten.start()
	a.sleep(10 * time.Second)
	needScenes[a.seed%uint64(len(needScenes))](s)
}

// claim waits for a timed claim of some GPUs.
func (s *needScene) claim(p *person, gpus int, length time.Duration, waiting func(wire.Waiting)) error {
	find := wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: int64(gpus)}, InOne: "machine"}, ForSeconds: int64(length / time.Second)}
	return s.command(p, func(ctx context.Context, c *client.Client) error {
		_, err := c.ClaimInTurn(ctx, find, 24*time.Hour, waiting)
		return err
	})
}

// takeOtherGPUs claims the GPUs that the forgotten job does not have.
func (s *needScene) takeOtherGPUs(length time.Duration) {
	must(s.claim(s.people[1], len(s.forgotten.host.gpus)-1, length, nil))
}

// waitForAllGPUs starts a claim that waits for the whole machine.
func (s *needScene) waitForAllGPUs() {
	hear := func(w wire.Waiting) {
		if w.ExpectedStart != nil {
			s.locked(func() { s.expected = *w.ExpectedStart })
		}
	}
	s.spawn(func() {
		if s.claim(s.people[2], len(s.forgotten.host.gpus), time.Hour, hear) == nil {
			s.started = time.Now()
		}
	})
}

// wantSpared checks that the forgotten job gets no notice, and that the status says why.
func (s *needScene) wantSpared(although, count string) {
	t := s.forgotten
	for time.Since(t.started) < idleLimit+idleLag && s.sleep(10*time.Second) {
		if !t.noticed.IsZero() {
			s.fail(undisturbed, "%s gets a notice, although %s", t, although)
		}
	}
	var status wire.Status
	err := s.command(s.admin, func(ctx context.Context, c *client.Client) (err error) {
		status, err = c.Status(ctx, client.StatusFilter{})
		return err
	})
	if err != nil || len(filter(status.Hosts[0].GPUs, func(g wire.GPUStatus) bool { return g.Holder != nil && g.Holder.IdleSpared != "" })) != 1 {
		s.fail(accurate, "the status does not say why %s is spared, and only that: %+v, %v", t, status.Hosts, err)
	}
	s.counts[count]++
}

func (s *needScene) playLateStart() {
	s.takeOtherGPUs(between(s.Rand, idleLimit+idleLag+maxHelpDelay+time.Minute, 72*time.Hour))
	s.waitForAllGPUs()
	s.wantSpared("the waiting job can't start within an hour", countSparedForLate)
}

func (s *needScene) playOwnSweep() {
	s.takeOtherGPUs(5 * time.Hour)
	t := s.forgotten
	p := (&labJob{lab: s.lab, name: "next", user: t.user, machine: t.host.machine, id: jobid.New()}).newProgram(t.host.machine)
	spec := lifecycle.DispatchOptions{Description: p.description()}
	spec.Request.Question, spec.Wait, spec.Fleet = oneGPU, -1, unusedFleet{}
	context.AfterFunc(s.ctx, func() { p.cancel(nil) })
	s.tasks.Go(func() {
		err := lifecycle.Dispatch(p.ctx, p.client, spec, lifecycle.Events{})
		s.locked(func() {
			p.close()
			s.fail(served, "the background job has stopped waiting: %v", err)
		})
	})
	s.wantSpared("only its owner's background job waits", countSparedForOwn)
}

func (s *needScene) playTimelyStart() {
	t, length := s.forgotten, idleLimit+idleNotice+between(s.Rand, idleLag, 2*idleLag)
	free := time.Now().Add(length)
	s.takeOtherGPUs(length)
	s.waitForAllGPUs()
	for s.started.IsZero() && s.sleep(10*time.Second) {
		t.checkStop()
		// The forgotten job has no declared end, so only its notice can give the waiting job an expected start.
		if !t.noticed.IsZero() && time.Since(t.noticed) > time.Minute && s.expected.Sub(free).Abs() > time.Minute {
			s.fail(accurate, "after the notice of %s the waiting job expects to start at %v, want %v", t, s.expected, free)
		}
		if time.Since(free) > time.Minute {
			s.fail(served, "%s keeps a job from starting", t)
		}
	}
	t.checkRecord()
	s.counts[countStoppedForUse]++
}

// unusedFleet is the lifecycle.Fleet of a submitted job that never gets a claim.
type unusedFleet struct{}

func (unusedFleet) Avoided() ([]string, error) { return nil, nil }

func (unusedFleet) Prune(context.Context) bool { return false }

func (unusedFleet) Offer(context.Context, lifecycle.OfferedJob, client.ClaimDetails) error {
	return errors.New("this job must not get a claim")
}
