package agent

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

type driverFunc func(context.Context) (*hardware.Machine, error)

func (f driverFunc) Sample(ctx context.Context) (*hardware.Machine, error) { return f(ctx) }

// steppedClock ends every wait for the driver at once, and a pause when the test says so.
type steppedClock struct{ pauses chan time.Time }

func (c steppedClock) After(d time.Duration) <-chan time.Time {
	if d <= maxReadingWait {
		return time.After(0)
	}
	return c.pauses
}

func TestSlowDriverDelaysNoPass(t *testing.T) {
	t.Parallel()
	c, dir := connect(t, clienttest.New(t)), t.TempDir()
	clock, readings, passes := steppedClock{make(chan time.Time)}, make(chan *hardware.Machine), make(chan Report, 1)
	system := LocalSystem("/", dir, 0)
	system.Clock = clock
	system.Files = driverFunc(func(context.Context) (*hardware.Machine, error) { return withoutSMI(), nil })
	system.Driver = driverFunc(func(ctx context.Context) (*hardware.Machine, error) {
		select {
		case m := <-readings:
			return m, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		fail := func(err error) { t.Error(err); passes <- Report{} }
		done <- Run(ctx, c, Config{Interval: time.Hour, Ignored: hardware.Programs{"python"}}, system, Events{
			Published: func(r Report) error { passes <- r; return nil }, Failed: fail, NotReported: func(err error) { t.Error(err) },
		})
	}()
	expectPass := func(when string, wantMiB int64) {
		t.Helper()
		report := <-passes
		if len(report.GPUs) != 1 {
			t.Errorf("%s: got %d GPUs, want 1", when, len(report.GPUs))
		}
		for _, g := range report.GPUs {
			if g.MemoryMiB != wantMiB || len(report.unclaimed.uses) > 0 {
				t.Errorf("%s: got %d MiB and the processes %v, want %d MiB and none", when, g.MemoryMiB, report.unclaimed.uses, wantMiB)
			}
		}
	}
	expectPass("at the start", 0)
	clock.pauses <- time.Time{}
	expectPass("during the first reading", 0)
	m := withProcesses(1)
	m.NVIDIA = &hardware.NVIDIAReading{Took: time.Minute}
	readings <- m
	expectPass("when the reading arrives", 81920)
	clock.pauses <- time.Time{}
	expectPass("during the second reading", 81920)
	if record, err := hardware.ReadRecord(dir); err != nil || record.NVIDIA == nil || len(record.Ignored) != 1 {
		t.Errorf("got the record %+v, %v; want the reading and the ignored program", record, err)
	}
	cancel()
	noError(t, <-done)
}

func TestNoPauseAfterFirstReconnect(t *testing.T) {
	t.Parallel()
	c := connect(t, clienttest.New(t))
	l := &loop{Reconnect: func() (*client.Client, error) { return c, nil }}
	l.events = Events{Failed: func(error) {}, Published: func(Report) error { return nil }}
	mismatch := &client.Error{WireError: &wire.Error{Kind: wire.Rejected, Code: wire.CodeClusterMismatch}}
	for i, pass := range []struct {
		err  error
		want state
	}{{mismatch, reading}, {mismatch, pausing}, {nil, pausing}, {mismatch, reading}} {
		if l.err = pass.err; must(l.afterPass(t.Context()))(t) == reconnecting {
			must(l.reconnect(t.Context()))(t)
		}
		if got := must(l.sendReport(t.Context()))(t); got != pass.want {
			t.Errorf("pass %d with error %v: got state %d, want %d", i, pass.err, got, pass.want)
		}
	}
}

func TestReadingsCountDuringOutage(t *testing.T) {
	t.Parallel()
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error": {"kind": "rejected", "code": "forbidden", "message": "no"}}`, http.StatusForbidden)
	}))
	t.Cleanup(down.Close)
	c, err := client.New([]string{down.URL})
	noError(t, err)
	t.Cleanup(c.Close)
	dir := t.TempDir()
	l := &loop{Once: true, client: c, system: LocalSystem("/", dir, 0), host: "known"}
	for i, utilization := range []int{0, 100} {
		m := withProcesses(1)
		m.PCI[0].GPU.Utilization, m.NVIDIA = utilization, &hardware.NVIDIAReading{Took: time.Duration(i)}
		l.arrived = &sample{machine: m}
		must(l.read(t.Context()))(t)
		if _, err := l.publish(t.Context()); err == nil {
			t.Fatal("got a successful pass, want a failure")
		}
		if got, want := len(l.idle) == 1, utilization == 0; got != want {
			t.Errorf("at %d%%: got idle=%t, want %t", utilization, got, want)
		}
		if got := must(hardware.ReadRecord(dir))(t).NVIDIA; got == nil || got.Took != m.NVIDIA.Took {
			t.Errorf("got the recorded reading %+v, want %+v", got, m.NVIDIA)
		}
	}
}

func TestRestartKeepsRecordedReading(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	noError(t, LocalSystem("/", dir, 0).Record(hardware.Record{NVIDIA: &hardware.NVIDIAReading{Took: time.Minute}}))
	noError(t, LocalSystem("/", dir, 0).Record(hardware.Record{Ignored: hardware.Programs{"obs"}}))
	if got := must(hardware.ReadRecord(dir))(t); got.NVIDIA == nil || len(got.Ignored) != 1 {
		t.Errorf("got %+v, want the earlier reading and the new list", got)
	}
}

func TestUnlistedCardStaysUnusableWithoutReading(t *testing.T) {
	t.Parallel()
	c, o := connect(t, clienttest.New(t)), hardware.Options{}
	unlisted := withoutSMI()
	unlisted.PCI[0].GPU.Unusable, unlisted.PCI[0].GPU.Incomplete = hardware.UnlistedGPU, false
	for i, m := range []*hardware.Machine{gpuMachine(), unlisted, withoutSMI(), gpuMachine()} {
		must(Publish(t.Context(), c, m, o))(t)
		traits := must(c.Provider(t.Context(), cardName))(t).Traits
		if got, want := slices.Contains(traits, "CUSTOM_GPU_UNUSABLE"), i == 1 || i == 2; got != want {
			t.Errorf("reading %d: got unusable=%t, want %t", i, got, want)
		}
	}
}

func TestOldReadingOfHiddenProcess(t *testing.T) {
	t.Parallel()
	for _, hadClaim := range []bool{true, false} {
		c := connect(t, clienttest.New(t))
		must(Publish(t.Context(), c, gpuMachine(), hardware.Options{}))(t)
		var claim wire.Result
		if hadClaim {
			question := client.Question{Groups: []wire.Group{{Resources: map[string]int64{gpu.Class: 1}}}}
			claim = must(c.ClaimFound(t.Context(), wire.FindClaim{Project: "lab", User: "eva", Question: question}))(t)
		}
		m, system := gpuMachine(), LocalSystem("/", t.TempDir(), 0)
		m.PCI[0].GPU.Processes = []gpu.Process{{PID: 1<<22 + 1, Program: "python"}}
		system.Clock = steppedClock{}
		l := &loop{Interval: time.Hour, client: c, system: system, arrived: &sample{machine: m}, pending: make(chan *sample)}
		l.events.NotReported = func(err error) { t.Error(err) }
		pass := func() {
			must(l.read(t.Context()))(t)
			must(l.publish(t.Context()))(t)
			noError(t, l.err)
		}
		pass()
		for _, chosen := range claim.Chosen {
			must(c.Release(t.Context(), chosen.Consumer))(t)
		}
		pass()
		if got := must(c.Provider(t.Context(), cardName))(t).Cordon; (got == nil) != hadClaim {
			t.Errorf("the process had a claim: %t; got the cordon %+v, want one only without a claim", hadClaim, got)
		}
	}
}

func TestFullGPU(t *testing.T) {
	t.Parallel()
	full := func() *hardware.Machine {
		m := gpuMachine()
		m.PCI[0].GPU.Full = true
		return m
	}
	c, system := connect(t, clienttest.New(t)), LocalSystem("/", t.TempDir(), 0)
	must(Publish(t.Context(), c, gpuMachine(), hardware.Options{}))(t)
	system.Clock = steppedClock{}
	l := &loop{Interval: time.Hour, client: c, system: system, pending: make(chan *sample)}
	l.events.NotReported = func(err error) { t.Error(err) }
	// pass checks the GPU's state after a pass. m is nil if no new reading has arrived.
	pass := func(when string, m *hardware.Machine, want string) {
		t.Helper()
		if m != nil {
			l.arrived = &sample{machine: m}
		}
		must(l.read(t.Context()))(t)
		must(l.publish(t.Context()))(t)
		noError(t, l.err)
		g := must(c.Status(t.Context(), client.StatusFilter{}))(t).Hosts[0].GPUs[0]
		cordon := must(c.Provider(t.Context(), cardName))(t).Cordon
		if g.State != want || g.Reason != "" || (cordon != nil) != (want == wire.GPUUnclaimed) {
			t.Errorf("%s: got the state %q, the reason %q and the cordon %+v; want %q", when, g.State, g.Reason, cordon, want)
		}
	}
	question := client.Question{Groups: []wire.Group{{Resources: map[string]int64{gpu.Class: 1}}}}
	claim := must(c.ClaimFound(t.Context(), wire.FindClaim{Project: "lab", User: "eva", Question: question}))(t)
	pass("with a claim", full(), wire.GPUClaimed)
	pass("still with a claim", full(), wire.GPUClaimed)
	must(c.Release(t.Context(), claim.Chosen[0].Consumer))(t)
	pass("just after the release", full(), wire.GPUFree)
	pass("with the same reading", nil, wire.GPUFree)
	pass("with a second reading", full(), wire.GPUUnclaimed)
	pass("while nvidia-smi fails", withoutSMI(), wire.GPUUnclaimed)
	l.report = Report{}
	pass("after a restart", full(), wire.GPUUnclaimed)
	pass("when it is empty", gpuMachine(), wire.GPUFree)
	l.Once = true
	pass("with --once", full(), wire.GPUUnclaimed)
}

func TestLengthOfAPause(t *testing.T) {
	const exitAfter = 2*time.Minute + exitPollInterval/2
	process := wire.UnclaimedUse{PID: 1}
	for name, test := range map[string]struct {
		err   error
		found unclaimed
		want  time.Duration
	}{
		"nothing":                  {want: time.Hour},
		"a failure":                {err: context.DeadlineExceeded, want: maxRetryDelay},
		"a full GPU":               {found: unclaimed{full: []string{"0"}}, want: maxRetryDelay},
		"a job without its claim":  {found: unclaimed{uses: []wire.UnclaimedUse{process, {Job: true, PID: 3}}}, want: maxRetryDelay},
		"a lock without a process": {found: unclaimed{uses: []wire.UnclaimedUse{process, {}}}, want: maxRetryDelay},
		"a process that stays":     {found: unclaimed{uses: []wire.UnclaimedUse{process}, pids: []int{1}}, want: time.Hour},
		"a process that exits":     {found: unclaimed{pids: []int{2}}, want: exitAfter.Round(exitPollInterval)},
		"one of three exits":       {found: unclaimed{pids: []int{1, 2, 3}}, want: exitAfter.Round(exitPollInterval)},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			l := &loop{Interval: time.Hour, err: test.err, report: Report{unclaimed: test.found}}
			l.system = System{Clock: SystemClock{}, Processes: exitingProcess{pid: 2, at: began.Add(exitAfter)}}
			if next := must(l.pause(t.Context()))(t); next != reading || time.Since(began) != test.want {
				t.Errorf("%s: got state %d after %v, want state %d after %v", name, next, time.Since(began), reading, test.want)
			}
		})
	}
}

// exitingProcess is a machine on which one process exits.
type exitingProcess struct {
	Processes
	pid int
	at  time.Time
}

func (e exitingProcess) Running(pid int) bool { return pid != e.pid || time.Now().Before(e.at) }
