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

func TestEachRefusedDeviceIsWatched(t *testing.T) {
	providers := []string{"a", "b", "c"}
	for _, cause := range []string{"lock", "process"} {
		for i, busy := range providers {
			m := oneBusyGPU{provider: busy, cause: cause}
			r := &runner{machine: Machine{Dir: m, Driver: m}}
			for _, p := range providers {
				d := refusedDevice{provider: p, gpu: &gpuenv.GPU{Provider: p}}
				if cause == "lock" {
					d.gpu, d.lock = nil, &devicelock.Device{Provider: p}
				}
				r.queue.refused = append(r.queue.refused, d)
			}
			want := slices.Concat(providers[:i], providers[i+1:])
			if got := append(r.freeLocks(), r.freeGPUs(t.Context())...); !slices.Equal(got, want) {
				t.Errorf("with a %s on %s: got the free devices %q, want %q", cause, busy, got, want)
			}
		}
	}
}

func TestAnywhereTakesNoLocksAndHidesNoGPUs(t *testing.T) {
	simulateRoles(t, "anywhere", []role{runningHere}, func(t *testing.T, m *trial) {
		m.options.Anywhere, m.options.Env = true, []string{"CUDA_VISIBLE_DEVICES=7"}
		j := m.launch().awaitState(Running)
		m.wantLocked(false)
		if m.confined != "" || !slices.Contains(j.env, "CUDA_VISIBLE_DEVICES=7") {
			t.Errorf("got a command that is confined to %q, with the variables %q; want it unconfined, with its own GPUs", m.confined, j.env)
		}
	})
}

func TestExplicitBelowDecidesWhichGPUsAreVisible(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.addSecondGPU("")
		j := b.start(func(s *runArgs) { s.Below = secondGPUUUID }).awaitState(Running)
		if want := "CUDA_VISIBLE_DEVICES=GPU-1"; !slices.Contains(j.env, want) {
			t.Errorf("got the variables %q, want %s among them", j.env, want)
		}
	})
}
