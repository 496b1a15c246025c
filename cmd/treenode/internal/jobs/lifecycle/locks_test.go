package lifecycle

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// The store sees the CPUs as free, as after the lease of their job has run out.
func TestJobWaitsForLockedCPUs(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: 4}}))
		b.acceptRefusals()
		b.holder = &fakeLocks{}
		j := b.start(func(s *runArgs) {
			s.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"VCPU": 4}}}
		})
		j.awaitWarning("box is short of VCPU, which is in use by process 7")
		b.set(func() {
			if !j.started.IsZero() {
				t.Error("the command has started, want it to wait")
			}
			b.holder = nil
		})
		j.awaitState(Running)
	})
}

// oneBusyGPU is a box on which one GPU is unusable: for its lock, a process, or its memory.
type oneBusyGPU struct {
	*box
	provider, cause string
}

func (m oneBusyGPU) Open(devices []devicelock.Device) (Locks, error) {
	busy := slices.DeleteFunc(slices.Clone(devices), func(d devicelock.Device) bool { return m.cause != "lock" || d.Provider != m.provider })
	return &fakeLocks{box: &box{holder: &fakeLocks{}}, devices: busy}, nil
}

func (m oneBusyGPU) Check(_ context.Context, gpus []gpuenv.GPU) ([]gpuenv.GPU, error) {
	gpus = slices.Clone(gpus)
	for i := range gpus {
		if gpus[i].Provider != m.provider {
			continue
		}
		gpus[i].Full = m.cause == "memory"
		if m.cause == "process" {
			gpus[i].Processes = []gpu.Process{{PID: 7}}
		}
	}
	return gpus, nil
}

func TestJobDoesNotStartIfAnyOfItsGPUsIsInUse(t *testing.T) {
	for _, cause := range []string{"lock", "process", "memory"} {
		for _, provider := range []string{gpuUUID, secondGPUUUID} {
			t.Run(cause+" on "+provider, func(t *testing.T) {
				simulate(t, func(_ *testing.T, b *box) {
					b.addSecondGPU(hostUUID)
					machine := oneBusyGPU{box: b, provider: provider, cause: cause}
					request := wire.FindClaim{Question: wire.Question{GPUs: &wire.GPUs{Count: 2}}}
					machine.wantRefusal(request)
					machine.wantDeclinedOffer(request)
				})
			})
		}
	}
}

func (m oneBusyGPU) wantRefusal(request wire.FindClaim) {
	m.t.Helper()
	j := m.call(func(ctx context.Context, c *client.Client, machine Machine, events Events) (process.Result, error) {
		machine.Dir, machine.Driver = m, m
		return Run(ctx, c, RunOptions{Request: request, Lease: time.Minute, Wait: -1, Args: []string{"train"}}, machine, events)
	})
	j.awaitWarning("looking for another device").cancel()
	j.wantNoStart()
}

func (m oneBusyGPU) wantDeclinedOffer(request wire.FindClaim) {
	m.t.Helper()
	s := &testSubmission{box: m.box, id: jobid.New(), offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
	o := dispatchOptions(s.id, s)
	o.Request = request
	waiter := m.dispatch(o).awaitState(Offering)
	defer waiter.cancel()
	j := m.call(func(ctx context.Context, c *client.Client, machine Machine, events Events) (process.Result, error) {
		machine.Dir, machine.Driver = m, m
		return Accept(ctx, c, AcceptOptions{Job: o.Job, Offer: <-s.offers, Args: []string{"train"}}, machine, events)
	})
	j.wantNoStart()
	if declined, ok := errors.AsType[*Declined](j.err); !ok || len(declined.Devices) != 1 || declined.Devices[0].Provider != m.provider {
		m.t.Errorf("got %#v, want an offer that is declined for %s", j.err, m.provider)
	}
	s.replies <- j.err
	waiter.awaitWarning("looking for another device")
	m.wantClaims(0)
}

func TestJobOnExistingClaimNeverStartsWithoutItsLock(t *testing.T) {
	for name, c := range map[string]struct {
		claim, wait time.Duration
		end         func(*box, *testJob)
	}{
		"the wait ends":         {time.Hour, time.Second, func(*box, *testJob) {}},
		"the claim ends":        {5 * time.Second, -1, func(*box, *testJob) {}},
		"the claim is released": {time.Hour, -1, func(b *box, _ *testJob) { b.release("notebook") }},
		"the job is canceled":   {time.Hour, -1, func(_ *box, j *testJob) { j.cancel() }},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) {
				useClaim := b.claimFor(c.claim)
				b.holder = &fakeLocks{}
				j := b.start(func(s *runArgs) {
					useClaim(s)
					s.Wait = c.wait
				})
				c.end(b, j.awaitWarning("in use by process 7"))
				j.wantNoStart()
			})
		})
	}
}

// Without locks, only this check keeps a second command off the GPU.
func TestCommandDoesNotStartOnClaimOfRunningJob(t *testing.T) {
	for _, limit := range []time.Duration{0, time.Minute} {
		simulate(t, func(_ *testing.T, b *box) {
			b.noLocks = true
			b.start(func(s *runArgs) { s.Request.Name, s.For = "train", limit }).awaitState(Running)
			b.start(func(s *runArgs) { s.Claim = "train" }).wantNoStart()
		})
	}
}
