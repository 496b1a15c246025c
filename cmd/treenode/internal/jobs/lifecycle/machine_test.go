package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

const (
	hostUUID = "00000000-0000-4000-8000-000000000001"
	gpuUUID  = "00000000-0000-4000-8000-000000000002"
	// patience is how long a test waits for a condition, in simulated time.
	patience = 10 * time.Minute
)

// box is a store and a simulated machine with one GPU.
type box struct {
	t     *testing.T
	store *clienttest.Store
	admin *client.Client

	mu     sync.Mutex
	host   string
	holder *fakeLocks    // of the GPU's lock
	mark   *fakeLocks    // the last to take devicelock.JobMark
	stray  []gpu.Process // on the GPU
	full   bool          // the GPU's memory is over half full
	hidden bool          // the driver does not list the GPU
	checks int           // calls of the driver
	delay  time.Duration // how long the driver's next call takes

	reading *hardware.NVIDIAReading // the agent's latest reading

	noLocks bool // set before a job starts
}

// simulate runs a test with a new box, in simulated time.
func simulate(t *testing.T, test func(*testing.T, *box)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// Request IDs advance the store's time, and package uuid keeps them rising from one test to the next.
		time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
		b := &box{t: t, store: clienttest.InMemory(), host: hostUUID}
		t.Cleanup(b.store.Close)
		b.admin = b.connect()
		b.addMachine()
		test(t, b)
	})
}

func (b *box) addMachine() {
	ctx := b.t.Context()
	b.must(b.admin.CreateResourceClass(ctx, "CUSTOM_HARDWARE_ID"))
	b.must(b.admin.CreateProvider(ctx, wire.CreateProvider{UUID: hostUUID, Name: "box"}))
	b.must(b.admin.CreateProvider(ctx, wire.CreateProvider{UUID: gpuUUID, Name: "gpu-0", Parent: hostUUID}))
	b.must(b.admin.SetInventories(ctx, gpuUUID, map[string]wire.Inventory{gpu.Class: {Total: 1}, "CUSTOM_HARDWARE_ID": {Total: 1}}))
	b.must(b.admin.SetResources(ctx, gpuUUID, map[string][]wire.Device{"CUSTOM_HARDWARE_ID": {{Identifier: "gpu:GPU-0"}}}))
}

func (b *box) must(_ wire.Result, err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *box) connect() *client.Client {
	c, err := client.New([]string{b.store.URL}, client.WithHTTPClient(&http.Client{Transport: b.store}))
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { c.Close() })
	return c
}

// set changes the machine.
func (b *box) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

func (b *box) Host() (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.host, nil
}

func (b *box) Open(devices []devicelock.Device) (Locks, error) {
	if b.noLocks {
		return nil, devicelock.ErrNoLocks
	}
	return &fakeLocks{box: b, devices: devices}, nil
}

func (*box) Holders(string) string { return "process 7 (python)" }

func (*box) Now() time.Time { return time.Now() }

func (b *box) Check(_ context.Context, gpus []gpuenv.GPU) ([]gpuenv.GPU, error) {
	var delay time.Duration
	b.set(func() { delay, b.delay = b.delay, 0 })
	time.Sleep(delay)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.checks++
	gpus = slices.Clone(gpus)
	for i := range gpus {
		gpus[i].Processes, gpus[i].Unusable, gpus[i].UsableByOthers = b.stray, "", b.hidden
		gpus[i].Full = b.full
		if b.hidden {
			gpus[i].Unusable = "not listed"
		}
	}
	return gpus, nil
}

type fakeLocks struct {
	box     *box
	devices []devicelock.Device
}

func (l *fakeLocks) TryLock() (busy []devicelock.Device, _ error) {
	l.box.set(func() {
		if slices.Contains(l.devices, devicelock.JobMark) {
			l.box.mark = l
		} else if l.box.holder != nil && l.box.holder != l {
			busy = l.devices
		} else {
			l.box.holder = l
		}
	})
	return busy, nil
}

func (l *fakeLocks) Unlock() {
	l.box.set(func() {
		if l.box.holder == l {
			l.box.holder = nil
		} else if l.box.mark == l {
			l.box.mark = nil
		}
	})
}

func (*fakeLocks) Missing(string) bool { return false }
func (*fakeLocks) Descriptors() []int  { return nil }
func (*fakeLocks) Close()              {}

// testJob is a call of Run. Its command ignores SIGTERM, and runs until exit is closed.
type testJob struct {
	box    *box
	cancel context.CancelFunc
	exit   chan struct{}
	code   int // set before exit is closed
	done   chan struct{}
	result process.Result
	err    error
	// signaled becomes process.Result.Terminated. It is set before exit is closed.
	signaled bool

	// Guarded by box.mu.
	states                      []State
	warnings                    []string
	ticket                      string // the ticket from the latest refusal
	env                         []string
	started, terminated, killed time.Time
}

func oneGPU() wire.FindClaim {
	return wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{gpu.Class: 1}}}}}
}

// runArgs are the arguments of Run, or of RunOnClaim if Claim is set.
type runArgs struct {
	RunOptions
	Claim string
}

// start starts a job for the GPU. If change is not nil, it changes the job first.
func (b *box) start(change func(*runArgs)) *testJob {
	spec := runArgs{Request: oneGPU(), Lease: 30 * time.Second, Wait: -1, Grace: 20 * time.Second, Args: []string{"train"}}
	if change != nil {
		change(&spec)
	}
	return b.call(func(ctx context.Context, c *client.Client, m Machine, events Events) (process.Result, error) {
		if spec.Claim != "" {
			return RunOnClaim(ctx, c, spec.Claim, spec.RunOptions, m, events)
		}
		return Run(ctx, c, spec.RunOptions, m, events)
	})
}

// dispatchOptions returns the options of a job that requests one GPU.
func dispatchOptions(id string, fleet Fleet) DispatchOptions {
	job := order.Job{ID: id, Lease: 30 * time.Second, Grace: 20 * time.Second}
	return DispatchOptions{Job: job, Request: oneGPU(), Wait: -1, Fleet: fleet}
}

func (b *box) dispatch(o DispatchOptions) *testJob {
	return b.call(func(ctx context.Context, c *client.Client, _ Machine, events Events) (process.Result, error) {
		return process.Result{}, Dispatch(ctx, c, o, events)
	})
}

func (b *box) accept(offer OfferedJob) *testJob {
	o := AcceptOptions{Job: dispatchOptions(offer.Job.ID, nil).Job, Offer: offer, Args: []string{"train"}, Details: &wire.ConsumerDetails{Host: "box"}}
	return b.call(func(ctx context.Context, c *client.Client, m Machine, events Events) (process.Result, error) {
		return Accept(ctx, c, o, m, events)
	})
}

// call calls an entry point, such as Run, in the background.
func (b *box) call(entry func(context.Context, *client.Client, Machine, Events) (process.Result, error)) *testJob {
	ctx, cancel := context.WithCancel(b.t.Context())
	j, c := &testJob{box: b, cancel: cancel, exit: make(chan struct{}), done: make(chan struct{})}, b.connect()
	events := Events{
		Entered: func(s State) { b.set(func() { j.states = append(j.states, s) }) },
		Refused: func(ticket string) { b.set(func() { j.ticket = ticket }) },
		Warn:    func(text string) { b.set(func() { j.warnings = append(j.warnings, text) }) },
	}
	go func() {
		defer close(j.done)
		j.result, j.err = entry(ctx, c, Machine{Dir: b, Driver: b, Processes: j, Clock: b, LastReading: b.lastReading}, events)
	}()
	b.t.Cleanup(func() { <-j.done })
	synctest.Wait()
	return j
}

func (j *testJob) Run(c process.Command, control process.Control) (process.Result, error) {
	j.box.set(func() { j.started, j.env = time.Now(), c.Env })
	control.Started()
	result := process.Result{Cause: process.Exited}
	var kill <-chan time.Time
	var killAt time.Time
	for {
		select {
		case stop := <-control.Stops:
			if kill == nil {
				result = stop.Result
				j.box.set(func() { j.terminated = time.Now() })
			}
			if at := time.Now().Add(stop.Grace); kill == nil || at.Before(killAt) {
				kill, killAt = time.After(stop.Grace), at
			}
			continue
		case <-kill:
			j.box.set(func() { j.killed = time.Now() })
		case <-j.exit:
			if kill == nil {
				result.Code, result.Terminated = j.code, j.signaled
			}
		case <-j.box.t.Context().Done():
		}
		return result, nil
	}
}

func (j *testJob) exitWith(code int) {
	j.code = code
	close(j.exit)
}

// await returns once a condition holds. It calls the condition with box.mu held.
func (j *testJob) await(what string, condition func() bool) {
	j.box.t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		synctest.Wait()
		var met bool
		var history string
		j.box.set(func() { met, history = condition(), fmt.Sprint(j.states, j.warnings) })
		if met {
			return
		} else if time.Now().After(end) {
			j.box.t.Fatalf("got %s, want %s", history, what)
		}
	}
}

func (j *testJob) awaitState(s State) *testJob {
	j.box.t.Helper()
	j.await("the state "+string(s), func() bool { return len(j.states) > 0 && j.states[len(j.states)-1] == s })
	return j
}

func (j *testJob) awaitWarning(part string) *testJob {
	j.box.t.Helper()
	j.await("a warning with "+part, func() bool { return strings.Contains(strings.Join(j.warnings, "\n"), part) })
	return j
}

// wantEnd waits for the job to end, and checks its exit code.
func (j *testJob) wantEnd(want int) {
	j.box.t.Helper()
	j.awaitState(Done)
	<-j.done
	got := j.result.Code
	if e, ok := errors.AsType[*Error](j.err); ok {
		got = e.Code
	} else if j.err != nil {
		got = process.CodeFailed
	}
	if got != want {
		j.box.t.Errorf("got exit code %d and error %v, want %d", got, j.err, want)
	}
}

// wantClaims checks the number of claims that end.
func (b *box) wantClaims(want int) {
	b.t.Helper()
	got := 0
	for _, err := range b.admin.Holds(b.t.Context(), client.HoldQuery{}) {
		b.must(wire.Result{}, err)
		got++
	}
	if got != want {
		b.t.Errorf("got %d claims, want %d", got, want)
	}
}

// release releases a claim, as an administrator would.
func (b *box) release(name string) {
	b.t.Helper()
	b.must(b.admin.Release(b.t.Context(), b.consumer(name)))
}

// consumer returns the UUID of a named claim.
func (b *box) consumer(name string) string {
	b.t.Helper()
	hold, _, err := b.admin.HoldOf(b.t.Context(), name, "")
	b.must(wire.Result{}, err)
	return hold.Consumer
}
