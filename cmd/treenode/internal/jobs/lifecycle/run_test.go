package lifecycle

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

func named(name string) func(*runArgs) { return func(s *runArgs) { s.Request.Name = name } }

func TestRunClaimsLocksAndReleases(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		j := b.start(nil).awaitState(Running)
		b.wantClaims(1)
		if b.holder == nil || b.mark == nil || !slices.Contains(j.env, "CUDA_VISIBLE_DEVICES=GPU-0") {
			t.Errorf("got locks %v, %v and environment %q, want both locks and the GPU", b.holder, b.mark, j.env)
		}
		close(j.exit)
		j.wantEnd(0)
		b.wantClaims(0)
		if want := []State{Preparing, Waiting, Checking, Running, Releasing, Done}; !slices.Equal(j.states, want) || b.holder != nil || b.mark != nil {
			t.Errorf("got states %v and locks %v, %v; want %v and none", j.states, b.holder, b.mark, want)
		}
	})
}

func TestWaitEnds(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		first := b.start(nil).awaitState(Running)
		b.start(func(s *runArgs) { s.Wait = 20 * time.Second }).wantEnd(process.CodeNoRoom)
		canceled := b.start(nil).awaitState(Waiting)
		canceled.cancel()
		canceled.wantEnd(process.CodeFailed)
		next := b.start(nil).awaitState(Waiting)
		close(first.exit)
		next.awaitState(Running)
	})
}

func TestJobWaitsForDeviceInUse(t *testing.T) {
	for name, use := range map[string]func(*box){
		"lock":    func(b *box) { b.holder = &fakeLocks{} },
		"process": func(b *box) { b.stray = []gpu.Process{{PID: 7}} },
		"memory":  func(b *box) { b.full = true },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(_ *testing.T, b *box) {
				use(b)
				j := b.start(nil).awaitWarning("gpu-0 is in use").awaitState(Waiting)
				b.wantClaims(0)
				b.set(func() { b.holder, b.stray, b.full = nil, nil, false })
				j.awaitState(Running)
			})
		})
	}
}

func TestJobKeepsClaimWhileMemoryIsFreed(t *testing.T) {
	for wait, freeing := range map[time.Duration]time.Duration{time.Hour: 3 * time.Second, 0: 15 * time.Second} {
		simulate(t, func(t *testing.T, b *box) {
			log := b.acceptRefusals()
			b.full = true
			j := b.start(func(s *runArgs) { s.Wait = wait })
			time.Sleep(freeing)
			b.set(func() {
				b.full = false
				if log.refused != 0 {
					t.Errorf("with a wait of %v: got %d refusals within %v, want none", wait, log.refused, freeing)
				}
			})
			j.awaitState(Running)
		})
	}
}

func TestExistingClaimStartsOnFullGPU(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.full = true
		began := time.Now()
		b.start(b.claimFor(time.Hour)).awaitWarning("the memory of gpu-0 is already over half full").awaitState(Running)
		if got := time.Since(began); got < maxFreeMemoryTimeout {
			t.Errorf("the job started after %v, want at least %v", got, maxFreeMemoryTimeout)
		}
	})
}

func TestTimeLimitKeepsClaimDuringGrace(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		j := b.start(func(s *runArgs) { s.For = time.Minute }).awaitState(Stopping)
		b.wantClaims(1)
		j.wantEnd(process.CodeExpired)
		if got := j.killed.Sub(j.terminated); got != 20*time.Second {
			t.Errorf("got a grace period of %v, want 20s", got)
		}
	})
}

func TestLostClaimShortensGrace(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		j := b.start(named("a")).awaitState(Running)
		b.release("a")
		j.wantEnd(process.CodeLost)
		if got := j.killed.Sub(j.terminated); got != 2500*time.Millisecond {
			t.Errorf("got a grace period of %v, want 2.5s", got)
		}

		j = b.start(func(s *runArgs) { s.Request.Name, s.For, s.Grace = "b", time.Minute, time.Hour }).awaitState(Stopping)
		b.release("b")
		j.wantEnd(process.CodeExpired)
	})
}

func TestJobSurvivesOutage(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		j := b.start(named("a")).awaitState(Running)
		b.store.Always(clienttest.LostRequest)
		time.Sleep(2 * time.Minute)
		b.must(wire.Result{}, b.store.EndHolds())
		b.store.Always(nil)
		time.Sleep(30 * time.Second)
		j.awaitState(Running)
		b.wantClaims(1)
	})
}

// No lock keeps another job from getting the same port, although the port is on the job's own machine.
func TestJobWithLocalIDsStopsInOutage(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.must(b.admin.CreateResourceClass(t.Context(), "CUSTOM_PORT"))
		b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"CUSTOM_PORT": {IDs: "8000-8009"}}))
		j := b.start(func(s *runArgs) { s.Request.Question.Groups[0].Resources["CUSTOM_PORT"] = 1 }).awaitState(Running)
		b.store.Always(clienttest.LostRequest)
		time.Sleep(30 * time.Second)
		b.set(func() {
			if j.killed.IsZero() {
				t.Error("the command runs on after its lease, want it killed")
			}
		})
		b.store.Always(nil)
		j.wantEnd(process.CodeLost)
	})
}

// claimFor makes a timed claim of the GPU, and returns the change that makes a job use it.
func (b *box) claimFor(d time.Duration) func(*runArgs) {
	claim := oneGPU()
	claim.Name, claim.ForSeconds = "notebook", int64(d/time.Second)
	b.must(b.admin.ClaimFound(b.t.Context(), claim))
	return func(s *runArgs) { s.Claim = claim.Name }
}

func TestJobsShareExistingClaimInTurn(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		useClaim := b.claimFor(time.Hour)
		first := b.start(useClaim).awaitState(Running)
		second := b.start(useClaim).awaitWarning("in use by process 7").awaitState(Locking)
		close(first.exit)
		close(second.awaitState(Running).exit)
		second.wantEnd(0)
		b.wantClaims(1)
	})
}

func TestGraceFitsBeforeEndOfClaim(t *testing.T) {
	for name, c := range map[string]struct {
		claim, extendTo, wantGrace time.Duration
	}{
		"long claim":     {claim: time.Minute, wantGrace: 20 * time.Second},
		"barely fits":    {claim: 22 * time.Second, wantGrace: 20 * time.Second},
		"short claim":    {claim: 16 * time.Second, wantGrace: 7 * time.Second},
		"extended":       {claim: 16 * time.Second, extendTo: time.Minute, wantGrace: 20 * time.Second},
		"made too short": {claim: time.Hour, extendTo: 19 * time.Second, wantGrace: 17 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				end := time.Now().Add(c.claim)
				j := b.start(b.claimFor(c.claim)).awaitState(Running)
				if c.extendTo != 0 {
					time.Sleep(5 * time.Second)
					end = time.Now().Add(c.extendTo)
					b.must(b.admin.ExtendHold(t.Context(), b.consumer("notebook"), wire.HoldRequest{ForSeconds: int64(c.extendTo / time.Second)}))
				}
				j.wantEnd(process.CodeExpired)
				grace, early := j.killed.Sub(j.terminated), end.Sub(j.killed)
				if grace < c.wantGrace || grace > 20*time.Second || early < 0 || early > 2*time.Second {
					t.Errorf("got a grace period of %v and SIGKILL %v before the end, want at least %v and at most 2s", grace, early, c.wantGrace)
				}
			})
		})
	}
}

func TestGraceDoesNotEvadeDurationLimit(t *testing.T) {
	for _, limit := range []time.Duration{0, 50 * time.Second, time.Minute} {
		simulate(t, func(t *testing.T, b *box) {
			b.must(b.admin.SetUserLimit(t.Context(), "eva", wire.DurationClass, 60))
			j := b.start(func(s *runArgs) { s.Request.User, s.For = "eva", limit })
			j.wantEnd(process.CodeExpired)
			if grace, total := j.killed.Sub(j.terminated), j.killed.Sub(j.started); grace != 20*time.Second || total > time.Minute || total < 58*time.Second {
				t.Errorf("--for %v: got a grace period of %v and %v in all, want 20s and just under 1m", limit, grace, total)
			}
		})
	}
}

func TestNewDurationLimitLeavesWholeGrace(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		j := b.start(func(s *runArgs) { s.Request.User, s.For, s.Grace = "eva", 5*time.Minute, time.Minute }).awaitState(Running)
		time.Sleep(5*time.Minute - 20*time.Second)
		b.must(b.admin.SetUserLimit(t.Context(), "eva", wire.DurationClass, 60))
		j.wantEnd(process.CodeExpired)
		if got := j.killed.Sub(j.terminated); got != time.Minute {
			t.Errorf("got a grace period of %v, want 1m", got)
		}
	})
}

func TestExistingClaimNamesOtherProcess(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		b.stray = []gpu.Process{{PID: 7, User: "ann", Program: "python"}}
		b.start(b.claimFor(time.Hour)).awaitWarning("gpu-0 is also in use by ann (pid 7, python)").awaitState(Running)
	})
}

func TestJobWaitsForAgent(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.host = ""
		patient := b.start(nil)
		for _, change := range []func(*runArgs){
			func(s *runArgs) { s.Wait = 0 }, func(s *runArgs) { s.Wait = time.Minute }, func(s *runArgs) { s.AgentWait = time.Minute },
		} {
			j := b.start(change)
			if j.wantEnd(process.CodeFailed); !errors.Is(j.err, ErrNoHost) {
				t.Errorf("got %v, want %v", j.err, ErrNoHost)
			}
		}
		patient.awaitState(Preparing)
		b.set(func() { b.host = hostUUID })
		patient.awaitState(Running)
	})
}

func TestWaiterOutlastsRejectedToken(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		first := b.start(nil).awaitState(Running)
		waiter, fixed := b.start(nil), b.start(func(s *runArgs) { s.FixedToken = true })
		time.Sleep(time.Second)
		b.store.Always(clienttest.Refuse(wire.CodeUnauthenticated))
		waiter.awaitWarning("rejects your token")
		fixed.wantEnd(process.CodeFailed)
		b.start(nil).wantEnd(process.CodeFailed) // this job never had a place in the queue
		time.Sleep(5 * time.Minute)
		b.store.Always(nil)
		close(first.exit)
		waiter.awaitState(Running)
	})
}

func TestJobsOutlastANodeThatDoesNotAdmitTheirUser(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		first := b.start(nil).awaitState(Running)
		waiter := b.start(func(s *runArgs) { s.FixedToken = true })
		time.Sleep(time.Second)
		b.store.Always(clienttest.Refuse(wire.CodeNotAdmitted))
		waiter.awaitWarning("admits you again")
		b.start(nil).wantEnd(process.CodeFailed) // this job never had a place in the queue
		time.Sleep(5 * time.Minute)
		b.store.Always(nil)
		close(first.exit)
		first.wantEnd(0)
		waiter.awaitState(Running)
	})
}

// The agent recognizes a job on an existing claim by the PID in the claim's details.
func TestNextJobStaysOnExistingClaim(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		useClaim := b.claimFor(time.Hour)
		b.must(b.admin.SetDetails(t.Context(), b.consumer("notebook"), wire.ConsumerDetails{Login: "eva"}))
		start := func(pid int64) *testJob {
			return b.start(func(s *runArgs) { useClaim(s); s.Details = &wire.ConsumerDetails{Login: "eva", PID: pid} })
		}
		first := start(1).awaitState(Running)
		second := start(2).awaitWarning("in use by process 7")
		b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
			if store.ServeHTTP(w, r); r.Method == http.MethodGet {
				time.Sleep(time.Second) // the response is out of date when it arrives
			}
		})
		close(first.exit)
		first.wantEnd(0)
		second.awaitState(Running)
		hold, _, err := b.admin.HoldOf(t.Context(), "notebook", "")
		if err != nil || hold.Details.PID != 2 {
			t.Errorf("got details %+v and error %v, want the PID 2", hold.Details, err)
		}
	})
}

func TestFormerLockHolderIsNotNamedAtStart(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		useClaim := b.claimFor(time.Hour)
		b.must(wire.Result{}, b.admin.ReportUnclaimedAsOf(t.Context(), hostUUID, []wire.UnclaimedUse{
			{Job: true, PID: 7, User: "ann", Command: "train", Providers: []string{gpuUUID}},
			{PID: 8, User: "bob", Command: "python", Providers: []string{gpuUUID}},
		}, time.Time{}))
		b.holder = &fakeLocks{}
		j := b.start(useClaim).awaitWarning("in use by process 7")
		b.set(func() { b.holder = nil })
		j.awaitWarning("also in use by bob").awaitState(Running)
		if slices.ContainsFunc(j.warnings, func(w string) bool { return strings.Contains(w, "also in use by ann") }) {
			t.Errorf("got the warnings %q, want none of the job that has ended", j.warnings)
		}
	})
}

func TestExistingClaimEndsDuringOutageFromTheStart(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		end := time.Now().Add(time.Minute)
		j := b.start(b.claimFor(time.Minute)).awaitState(Running)
		b.store.Always(clienttest.LostRequest)
		j.wantEnd(process.CodeExpired)
		if j.killed.After(end) {
			t.Errorf("got SIGKILL %v after the claim's end, want it before", j.killed.Sub(end))
		}
	})
}

func TestNestedJobWaitsForCordonedGPU(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.start(named("outer")).awaitState(Running)
		b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
		nested := func(s *runArgs) {
			s.Outer = []string{b.consumer("outer")}
			s.Request.Question.InOne = "machine"
		}
		hopeless := b.start(nested).awaitState(Done)
		<-hopeless.done
		if !errors.Is(hopeless.err, ErrNestedWait) {
			t.Errorf("with one GPU, got %v, want %v", hopeless.err, ErrNestedWait)
		}

		b.must(b.admin.CreateProvider(t.Context(), wire.CreateProvider{Name: "gpu-1", Parent: hostUUID}))
		b.must(b.admin.SetInventories(t.Context(), "gpu-1", map[string]wire.Inventory{gpu.Class: {Total: 1}}))
		b.must(b.admin.Cordon(t.Context(), "gpu-1", "repair"))
		j := b.start(nested).awaitWarning("out of service").awaitState(Waiting)

		b.must(b.admin.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{RemoveProvider: &wire.RemoveProvider{Provider: "gpu-1"}}}}))
		<-j.awaitState(Done).done
		if !errors.Is(j.err, ErrNestedWait) {
			t.Errorf("after the removal of the cordoned GPU, got %v, want %v", j.err, ErrNestedWait)
		}
	})
}
