package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/sleep"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

const (
	secondGPUUUID = "00000000-0000-4000-8000-000000000003"
	trialID       = "0123abcd"
	trialLease    = 6 * time.Second
	trialGrace    = 2 * time.Second
)

var (
	roleNames = map[role]string{runningHere: "run", runningOnClaim: "run --claim", dispatching: "submit", dispatchingAttached: "submit --attach"}
	everyRole = []role{runningHere, runningOnClaim, dispatching, dispatchingAttached}
)

// trial is a job of eva for two GPUs. It is also the job's RunDir and Guard, and records their calls.
type trial struct {
	*box
	role       role
	options    RunOptions
	callerGone chan struct{}
	failures   map[string]error // by the name of a method
	unlocked   string           // a provider that has no lock

	processes          Processes
	opened             []devicelock.Device
	prepared, confined string // the UUIDs of claims
	command            process.Command
	control            process.Control
}

// simulateRoles runs a test once for each role. For a role that dispatches, the job under test is the call of Accept.
func simulateRoles(t *testing.T, name string, roles []role, test func(*testing.T, *trial)) {
	t.Helper()
	for _, r := range roles {
		t.Run(roleNames[r]+"/"+name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				b.addSecondGPU(hostUUID)
				request := wire.FindClaim{Name: "train", Project: "vision", User: "eva", Question: wire.Question{GPUs: &wire.GPUs{Count: 2}}}
				options := RunOptions{ID: trialID, Request: request, Lease: trialLease, Grace: trialGrace, Args: []string{"train"}}
				test(t, &trial{box: b, role: r, options: options})
			})
		})
	}
}

func (b *box) addSecondGPU(parent string) {
	ctx := b.t.Context()
	b.must(b.admin.CreateProvider(ctx, wire.CreateProvider{UUID: secondGPUUUID, Name: "gpu-1", Parent: parent}))
	b.must(b.admin.SetInventories(ctx, secondGPUUUID, map[string]wire.Inventory{gpu.Class: {Total: 1}, "CUSTOM_HARDWARE_ID": {Total: 1}}))
	b.must(b.admin.SetResources(ctx, secondGPUUUID, map[string][]wire.Device{"CUSTOM_HARDWARE_ID": {{Identifier: "gpu:GPU-1"}}}))
}

// launch starts the job. A submitted job gets one offer.
func (m *trial) launch() *testJob {
	o := m.options
	if m.role == runningOnClaim {
		o.Request.ForSeconds = 3600
		m.must(m.admin.ClaimFound(m.t.Context(), o.Request))
	}
	job := order.Job{ID: o.ID, Owner: order.Owner{Project: o.Request.Project, User: o.Request.User}, Lease: o.Lease, For: o.For, Grace: o.Grace}
	s := &testSubmission{offers: make(chan OfferedJob, 1), replies: make(chan error, 2)}
	if m.role.dispatches() {
		m.dispatchAs(m.role, DispatchOptions{Job: job, Request: o.Request, Fleet: s, Recorded: true}).awaitState(Offering)
	}
	if m.role == dispatchingAttached {
		m.callerGone = make(chan struct{})
	}
	return m.call(func(ctx context.Context, c *client.Client, machine Machine, events Events) (process.Result, error) {
		m.processes = machine.Processes
		machine.Dir, machine.Guard = m, m
		switch m.role {
		case runningHere:
			return Run(ctx, c, o, machine, events)
		case runningOnClaim:
			return RunOnClaim(ctx, c, o.Request.Name, o, machine, events)
		default:
			events.Acquired = func(Grant) { s.replies <- nil }
			result, err := Accept(ctx, c, AcceptOptions{Job: job, Offer: <-s.offers, Args: o.Args, Env: o.Env, CallerGone: m.callerGone}, machine, events)
			s.replies <- err
			return result, err
		}
	})
}

// dispatchAs is dispatch, but calls DispatchAttached if the role says so.
func (b *box) dispatchAs(r role, o DispatchOptions) *testJob {
	if r == dispatching {
		return b.dispatch(o)
	}
	return b.call(func(ctx context.Context, c *client.Client, _ Machine, events Events) (process.Result, error) {
		return process.Result{}, DispatchAttached(ctx, c, AttachedOptions{Description: o.Description, Fleet: o.Fleet, Deliver: o.Deliver, Recorded: o.Recorded, FixedToken: o.FixedToken}, events)
	})
}

func (m *trial) Host() (string, error) { return m.host, m.failures["Host"] }

func (m *trial) Open(devices []devicelock.Device) (Locks, error) {
	if !slices.Contains(devices, devicelock.JobMark) {
		m.opened = devices
	}
	locks, err := m.box.Open(devices)
	return trialLocks{Locks: locks, trial: m}, errors.Join(err, m.failures["Open"])
}

func (m *trial) Prepare(_ context.Context, claim string) error {
	m.prepared = claim
	return m.failures["Prepare"]
}

func (m *trial) Run(claim string, c process.Command, control process.Control) (process.Result, error) {
	m.confined, m.command, m.control = claim, c, control
	return m.processes.Run(c, control)
}

type trialLocks struct {
	Locks
	trial *trial
}

func (l trialLocks) Missing(provider string) bool { return provider == l.trial.unlocked }
func (trialLocks) Descriptors() []int             { return []int{7, 8} }

func (l trialLocks) TryLock() ([]devicelock.Device, error) {
	if err := l.trial.failures["TryLock"]; err != nil {
		return nil, err
	}
	return l.Locks.TryLock()
}

// hold returns the only claim.
func (m *trial) hold() wire.Hold {
	m.t.Helper()
	for hold, err := range m.admin.Holds(m.t.Context(), client.HoldQuery{}) {
		m.must(wire.Result{}, err)
		return hold
	}
	m.t.Fatal("got no claim, want one")
	return wire.Hold{}
}

func (m *trial) releaseClaim() { m.must(m.admin.Release(m.t.Context(), m.hold().Consumer)) }

func (m *trial) cancel() {
	if m.role != runningOnClaim {
		m.cancelJob(trialID)
		return
	}
	_, err := m.admin.CancelJobsWith(m.t.Context(), wire.CancelRequest{Claims: []string{m.hold().Consumer}})
	m.must(wire.Result{}, err)
}

func (m *trial) wantLocked(want bool) {
	m.t.Helper()
	m.set(func() {
		if got := m.holder != nil; got != want {
			m.t.Errorf("the GPUs are locked: got %t, want %t", got, want)
		}
	})
}

func TestCommandIsConfinedToItsWholeClaim(t *testing.T) {
	simulateRoles(t, "two GPUs", everyRole, func(t *testing.T, m *trial) {
		m.options.Env = []string{"CUDA_VISIBLE_DEVICES=7", process.ConsumerVariable + "=outer", process.FenceVariable + "=0", "KEPT=1"}
		m.launch().awaitState(Running)
		hold := m.hold()
		if m.prepared != hold.Consumer || m.confined != hold.Consumer {
			t.Errorf("the guard has prepared %q and confined %q, want %s for both", m.prepared, m.confined, hold.Consumer)
		}
		want := []devicelock.Device{{Provider: gpuUUID, Claim: hold.Consumer, Amount: 1, Capacity: 1}, {Provider: secondGPUUUID, Claim: hold.Consumer, Amount: 1, Capacity: 1}}
		if !slices.Equal(m.opened, want) || !slices.Equal(m.control.Locks, []int{7, 8}) {
			t.Errorf("got the locks %+v and the descriptors %v, want %+v and [7 8]", m.opened, m.control.Locks, want)
		}
		if m.command.Grace != trialGrace || m.control.OrphanGrace != trialLease/lostGraceDivisor {
			t.Errorf("got a grace period of %v, and %v for an orphan; want %v and a twelfth of the lease", m.command.Grace, m.control.OrphanGrace, trialGrace)
		}
		for _, setting := range []string{"CUDA_VISIBLE_DEVICES=GPU-0,GPU-1", process.ConsumerVariable + "=" + hold.Consumer, fmt.Sprint(process.FenceVariable, "=", hold.Fence), "KEPT=1"} {
			if !slices.Contains(m.command.Env, setting) {
				t.Errorf("got the variables %q, want %s among them", m.command.Env, setting)
			}
		}
		if slices.ContainsFunc(m.options.Env[:3], func(stale string) bool { return slices.Contains(m.command.Env, stale) }) {
			t.Errorf("got the variables %q, want none of %q", m.command.Env, m.options.Env[:3])
		}
	})
}

func TestCommandDoesNotStartAfterAnErrorOfItsMachine(t *testing.T) {
	for _, method := range []string{"Host", "Prepare", "Open", "TryLock"} {
		simulateRoles(t, method, everyRole[:3], func(_ *testing.T, m *trial) {
			m.failures = map[string]error{method: errors.New("the machine has failed")}
			m.launch().wantNoStart()
			m.wantLocked(false)
			m.wantClaims(map[role]int{runningOnClaim: 1}[m.role])
		})
	}
}

func TestCommandDoesNotStartIfItsClaimEndsDuringTheCheck(t *testing.T) {
	for name, end := range map[string]func(*trial){"release": (*trial).releaseClaim, "cancel": (*trial).cancel} {
		simulateRoles(t, name, everyRole, func(_ *testing.T, m *trial) {
			m.delay = trialLease / 2 // long enough for a renewal
			j := m.launch()
			end(m)
			j.wantNoStart()
			m.wantLocked(false)
		})
	}
}

// The queue shows a job's ID to everybody, and any user may add a record with an ID that has none.
func TestJobInTheForegroundIgnoresRecordOfAnotherUser(t *testing.T) {
	foreign := wire.JobSpec{ID: trialID, Project: "speech", User: "bob"}
	for name, op := range map[string]wire.Op{
		"waiting": {SubmitJob: &foreign},
		"ended":   {EndJob: &wire.EndJob{Job: foreign, State: wire.JobCanceled}},
	} {
		simulateRoles(t, name, []role{runningHere, dispatchingAttached}, func(t *testing.T, m *trial) {
			m.must(m.admin.Txn(t.Context(), wire.Txn{Ops: []wire.Op{op}}))
			j := m.launch().awaitState(Running)
			_, err := m.admin.CancelJobsWith(t.Context(), wire.CancelRequest{User: "bob"})
			m.must(wire.Result{}, err)
			time.Sleep(trialLease)
			j.exitWith(3)
			j.wantEnd(3)
			m.wantClaims(0)
		})
	}
}

func TestDeliveryOfAttachedJobIgnoresRecordOfAnotherUser(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		s := &testSubmission{box: b, offers: make(chan OfferedJob, 1), replies: make(chan error, 1)}
		o := dispatchOptions(trialID, s)
		end := time.Now().Add(3 * deliveryCheckInterval)
		o.Recorded, o.Deliver = true, func(ctx context.Context, _ client.ClaimDetails) { sleep.For(ctx, time.Until(end)) }
		s.waiter = b.dispatchAs(dispatchingAttached, o).awaitState(Offering)
		foreign := wire.EndJob{Job: wire.JobSpec{ID: trialID, Project: "speech", User: "bob"}, State: wire.JobCanceled}
		time.Sleep(time.Second) // the record is then the newer of the two jobs with the ID
		b.must(b.admin.Txn(t.Context(), wire.Txn{Ops: []wire.Op{{EndJob: &foreign}}}))
		s.waiter.await("an offer", func() bool { return len(s.offers) > 0 })
	})
}

func TestJobIsStoppedAndKeepsItsLocksUntilItHasExited(t *testing.T) {
	const limit = 4 * time.Second
	for name, c := range map[string]struct {
		roles []role
		end   func(*trial)
		cause process.Cause
		grace time.Duration
		state string
	}{
		"release":      {everyRole, (*trial).releaseClaim, process.Lost, trialLease / lostGraceDivisor, wire.JobCanceled},
		"cancel":       {everyRole, (*trial).cancel, process.Canceled, trialGrace, wire.JobCanceled},
		"time is over": {everyRole, func(*trial) {}, process.Expired, trialGrace, wire.JobTimeout},
		"caller gone":  {[]role{dispatchingAttached}, func(m *trial) { close(m.callerGone) }, process.Canceled, trialGrace, wire.JobCanceled},
	} {
		simulateRoles(t, name, c.roles, func(t *testing.T, m *trial) {
			m.options.For, m.delay = limit, time.Second // the time counts from the start, not from the claim
			j := m.launch().awaitState(Running)
			c.end(m)
			j.awaitState(Stopping)
			m.wantLocked(true)
			if c.cause != process.Lost {
				m.wantClaims(1)
			}
			<-j.awaitState(Done).done
			if grace := j.killed.Sub(j.terminated); j.result.Cause != c.cause || grace != c.grace {
				t.Errorf("got the cause %v and a grace period of %v, want %v and %v", j.result.Cause, grace, c.cause, c.grace)
			}
			if ran := j.terminated.Sub(j.started); (ran.Round(time.Second) == limit) != (c.cause == process.Expired) {
				t.Errorf("got SIGTERM after %v, want it after %v exactly if the time is over", ran, limit)
			}
			m.wantLocked(false)
			if m.role != runningOnClaim {
				m.wantClaims(0)
				m.wantRecord(trialID, c.state, int64(j.result.Code))
			}
		})
	}
}

// The cluster gives the GPUs to another job when the lease runs out. Only the locks then keep the two jobs apart.
func TestOnlyAJobWithAllLocksOutlastsItsLease(t *testing.T) {
	for name, change := range map[string]func(*trial){
		"no locks":            func(m *trial) { m.noLocks = true },
		"first GPU unlocked":  func(m *trial) { m.unlocked = gpuUUID },
		"second GPU unlocked": func(m *trial) { m.unlocked = secondGPUUUID },
		"pool elsewhere": func(m *trial) {
			pool := client.PopulateProvider{Name: "pool", Traits: []string{"MISC_SHARES_VIA_AGGREGATE"}, Inventories: map[string]wire.Inventory{"DISK_GB": {Total: 1}}}
			m.must(m.admin.Populate(m.t.Context(), pool))
			for _, provider := range []string{"pool", hostUUID} {
				m.must(m.admin.SetAggregates(m.t.Context(), provider, []string{hostUUID}))
			}
			m.options.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"DISK_GB": 1}}}
		},
	} {
		simulateRoles(t, name, []role{runningHere, dispatching}, func(t *testing.T, m *trial) {
			change(m)
			j := m.launch().awaitState(Running)
			m.store.Always(clienttest.NotApplied)
			time.Sleep(trialLease)
			m.set(func() {
				if j.killed.IsZero() {
					t.Errorf("got the states %v when the lease has run out, want the command killed", j.states)
				}
			})
			m.store.Always(nil)
		})
	}
	simulateRoles(t, "all locks", []role{runningHere, dispatching}, func(t *testing.T, m *trial) {
		j := m.launch().awaitState(Running)
		m.store.Always(clienttest.NotApplied)
		time.Sleep(trialLease)
		m.restore() // the cluster returns without the claim
		m.addSecondGPU(hostUUID)
		time.Sleep(trialLease)
		j.awaitState(Running)
		if hold := m.hold(); hold.User != "eva" || hold.Project != "vision" {
			t.Errorf("got the claim again for %s in %s, want eva in vision", hold.User, hold.Project)
		}
	})
}

// fixedCaller authenticates every request as the same caller.
type fixedCaller auth.Identity

func (c fixedCaller) Authenticate(*http.Request) (auth.Identity, error) { return auth.Identity(c), nil }

func TestCommandStartsOnlyOnAClaimOfItsUser(t *testing.T) {
	for _, c := range []struct {
		owner, caller, role string
		starts              bool
	}{
		{"eva", "eva", "user", true}, {"eva", "bob", "user", false}, {"eva", "bob", "member", false}, {"eva", "root", "admin", false},
		{"", "bob", "user", false}, {"", "root", "admin", true},
	} {
		t.Run(fmt.Sprintf("%s %s on a claim of %q", c.role, c.caller, c.owner), func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				claim := oneGPU()
				claim.Name, claim.ForSeconds = "notebook", 3600
				claim.Project, claim.User = "vision", c.owner
				b.must(b.admin.ClaimFound(t.Context(), claim))
				consumer := b.consumer(claim.Name)
				node := api.New(b.store.Node, api.Config{Auth: fixedCaller{User: c.caller, Project: "vision", Roles: []string{c.role}}})
				b.store.Always(func(_ http.Handler, w http.ResponseWriter, r *http.Request) { node.ServeHTTP(w, r) })
				j := b.start(func(s *runArgs) { s.Claim = consumer })
				if c.starts {
					j.awaitState(Running)
				} else {
					j.wantNoStart()
				}
			})
		})
	}
}

func TestCommandStartsOnlyWhereAllGPUsOfItsClaimAre(t *testing.T) {
	for name, allocations := range map[string][]wire.Allocation{
		"one GPU is elsewhere": {{Provider: gpuUUID, Resources: map[string]int64{gpu.Class: 1}}, {Provider: secondGPUUUID, Resources: map[string]int64{gpu.Class: 1}}},
		"nothing is here":      {{Provider: secondGPUUUID, Resources: map[string]int64{"CUSTOM_HARDWARE_ID": 1}}},
	} {
		simulate(t, func(t *testing.T, b *box) {
			const consumer = "00000000-0000-4000-8000-00000000000c"
			b.addSecondGPU("")
			b.must(b.admin.Claim(t.Context(), wire.ConsumerClaim{UUID: consumer, Allocations: allocations}))
			j := b.start(func(s *runArgs) { s.Claim = consumer })
			j.wantNoStart()
			if !errors.As(j.err, new(*ElsewhereError)) {
				t.Errorf("%s: got %v, want an ElsewhereError", name, j.err)
			}
		})
	}
}

func TestRunClaimsOnlyOnItsOwnMachine(t *testing.T) {
	simulate(t, func(_ *testing.T, b *box) {
		b.addSecondGPU("")
		b.start(nil).awaitState(Running)
		b.noLocks = true
		b.start(func(s *runArgs) { s.Wait = 0 }).wantEnd(process.CodeNoRoom)
	})
}
