package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// busyHost is a machine whose processes have their own start times. A process without one has exited.
type busyHost struct {
	started map[int]time.Time
	holders []LockHolder
	// ending is the PID of a holder that drops its locks just after they were first looked at.
	ending int
	// lockFiles are the providers for which the agent has created locks.
	lockFiles []string
}

func (h *busyHost) Running(pid int) bool      { return !h.started[pid].IsZero() }
func (h *busyHost) Started(pid int) time.Time { return h.started[pid] }

func (h *busyHost) Holders([]string) []LockHolder {
	all := slices.Clone(h.holders)
	h.holders = slices.DeleteFunc(h.holders, func(holder LockHolder) bool { return holder.PID == h.ending })
	return all
}

func (h *busyHost) Publish(_ string, providers []string, locks bool) error {
	if locks {
		h.lockFiles = providers
	}
	return nil
}

// intercept shows each request to a function, which may return a code with which to refuse it.
func (l *lab) intercept(see func(path, body string) wire.Code) {
	store := l.handler
	l.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))(l.t)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if code := see(r.URL.Path, string(body)); code != "" {
			clienttest.Refuse(code)(store, w, r)
		} else {
			store.ServeHTTP(w, r)
		}
	})
}

// Each GPU of one machine is in another situation. What is on one GPU must not decide about another.
func TestUseWithoutClaimOnManyGPUs(t *testing.T) {
	// Users in capitals have started their process or job before all claims. A process's PID is 100 times its
	// GPU's number, plus its position. A job's front has the position 50, and its supervisor 51.
	situations := []struct {
		claims, job, processes string
		ownsClaim              bool // the claims record the job's PID
		unusable               bool
		reported               []int // positions
	}{
		{},
		{processes: "eva bob", reported: []int{0, 1}},
		{claims: "eva", processes: "EVA bob"},
		{claims: "eva", processes: "EVA BOB", reported: []int{1}},
		{claims: "ann bob eva", processes: "BOB"},
		{claims: "eva", job: "EVA", ownsClaim: true, processes: "EVA"},
		{claims: "eva", job: "EVA", ownsClaim: true, processes: "BOB EVA", reported: []int{0}},
		{claims: "eva.meier", job: "EVA", ownsClaim: true, processes: "EVA"},
		{claims: "eva.meier", job: "eva", ownsClaim: true, processes: "EVA", reported: []int{0}},
		{job: "eva", processes: "eva", reported: []int{50}},
		{claims: "bob", job: "EVA", processes: "bob", reported: []int{50}},
		{job: "ending"},
		{processes: "exited eva", reported: []int{1}},
		{processes: "eva", unusable: true},
	}
	l, m := newLab(t), gpuMachine()
	card := m.PCI[0]
	m.PCI = nil
	for i := range situations {
		card.Address, card.IDs = fmt.Sprintf("0000:%02d:00.0", i), []string{fmt.Sprint("gpu:GPU-", i)}
		card.GPU = &hardware.GPUDevice{Facts: card.GPU.Facts, Location: card.Address}
		m.PCI = append(m.PCI, card)
	}
	c := l.agent("node1")
	must(Publish(t.Context(), c, m, hardware.Options{}))(t)
	nameOf := func(i int) string { return fmt.Sprintf("node1_pci_0000_%02d_00_0", i) }

	host := &busyHost{started: map[int]time.Time{}}
	early, late := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	start := func(pid int, user string) gpu.Process {
		if user == strings.ToUpper(user) {
			host.started[pid] = early
		} else if user != "exited" {
			host.started[pid] = late
		}
		return gpu.Process{PID: pid, User: strings.ToLower(user)}
	}
	want := map[int64][]string{}
	for i, s := range situations {
		id, g, details := l.provider(nameOf(i)).UUID, m.PCI[i].GPU, &wire.ConsumerDetails{PID: 1}
		if s.ownsClaim {
			details.PID = int64(100*i + 50)
		}
		if users := strings.Fields(s.claims); len(users) > 1 {
			put(t, l.admin, id, gpu.Class, wire.Inventory{Total: 1, MaxUnit: 1, AllocationRatio: float64(len(users))})
		}
		for n, user := range strings.Fields(s.claims) {
			must(l.admin.Claim(t.Context(), wire.ConsumerClaim{
				UUID: fmt.Sprintf("00000000-0000-4000-8000-%012d", 100*i+n), Project: "lab", User: user, Details: details,
				Allocations: []wire.Allocation{{Provider: id, Resources: map[string]int64{gpu.Class: 1}}},
			}))(t)
		}
		for n, user := range strings.Fields(s.processes) {
			g.Processes = append(g.Processes, start(100*i+n, user))
		}
		if s.job != "" {
			p := start(100*i+51, s.job)
			host.holders = append(host.holders, LockHolder{Process: p, Started: host.started[p.PID], Job: true, RunPID: p.PID - 1, Providers: []string{id}})
		}
		if s.job == "ending" {
			host.ending = 100*i + 51
		}
		if s.unusable {
			g.Unusable = "it is in MIG mode"
		}
		for _, position := range s.reported {
			want[int64(100*i+position)] = []string{id}
		}
	}

	m.PCI[12].GPU.Processes = append(m.PCI[12].GPU.Processes, m.PCI[1].GPU.Processes[0]) // one process uses two GPUs
	want[100] = append(want[100], l.provider(nameOf(12)).UUID)

	pass := func() (Report, error) {
		return publish(t.Context(), c, m, Config{}, System{Processes: host, Locks: host}, func(Report) {})
	}
	wantCordons := func(when string, want func(i int) bool) {
		t.Helper()
		for i, s := range situations {
			if got := l.provider(nameOf(i)).Cordon; (got != nil) != want(i) {
				t.Errorf("%s, GPU %d with %+v: got the cordon %+v, want one: %t", when, i, s, got, want(i))
			}
		}
	}
	got := map[int64][]string{}
	for _, use := range must(pass())(t).unclaimed.uses {
		got[use.PID] = append(got[use.PID], use.Providers...)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the GPUs of the reported processes differ (-want +got):\n%s", diff)
	}
	isReported := func(i int) bool { return len(situations[i].reported) > 0 }
	wantCordons("after a pass", isReported)

	refusal := wire.CodeNotFound
	l.intercept(func(path, _ string) wire.Code {
		if strings.HasSuffix(path, "/consumers") {
			return refusal
		}
		return ""
	})
	if _, err := pass(); err == nil {
		t.Error("got a successful pass although the claims could not be read, want an error")
	}
	wantCordons("after a failed pass", isReported)
	refusal = wire.CodeForbidden
	must(pass())(t)
	wantCordons("without the right to list claims", func(i int) bool { return isReported(i) && situations[i].claims == "" })
}

func TestWhetherAJobRunsOnAClaim(t *testing.T) {
	began, gpus := time.Now(), []string{"a", "b", "c"}
	type details = wire.ConsumerDetails
	for name, test := range map[string]struct {
		claim  hostClaim // of the GPUs a and b
		locks  []string
		runPID int
		want   bool
	}{
		"it locks the claim's GPUs":            {hostClaim{LeaseSeconds: 30, Details: &details{PID: 5}}, gpus[:2], 5, true},
		"it locks one more":                    {hostClaim{LeaseSeconds: 30, Details: &details{PID: 5}}, gpus, 5, false},
		"it has not recorded its PID yet":      {hostClaim{LeaseSeconds: 30}, gpus[:2], 5, true},
		"its front has been killed":            {hostClaim{LeaseSeconds: 30, Details: &details{PID: 5}}, gpus[:2], 0, true},
		"that, and the lease is another's":     {hostClaim{User: "bob", LeaseSeconds: 30, Details: &details{Login: "bob"}}, gpus[:2], 0, false},
		"the timed claim is its user's":        {hostClaim{User: "eva", Until: &began, Details: &details{Login: "eva"}}, gpus[:2], 5, true},
		"the timed claim has no login":         {hostClaim{User: "eva.meier", Until: &began}, gpus[:2], 5, true},
		"the claim has only a default user":    {hostClaim{User: "eva", Unset: []string{wire.UnsetUser}, Until: &began, Details: &details{Login: "bob"}}, gpus[:2], 5, false},
		"the clocks differ within the limit":   {hostClaim{CreatedAt: began.Add(startTolerance)}, gpus[:1], 5, true},
		"the claim is younger":                 {hostClaim{CreatedAt: began.Add(startTolerance + 1)}, gpus[:1], 5, false},
		"the claim has started after a wait":   {hostClaim{CreatedAt: began, Details: &details{StartedAt: began.Add(time.Minute)}}, gpus[:1], 5, false},
		"it is older, and has recorded itself": {hostClaim{CreatedAt: began.Add(time.Minute), Details: &details{PID: 5}}, gpus[:1], 5, true},
	} {
		test.claim.Allocations = []wire.Allocation{{Provider: "a"}, {Provider: "b"}}
		job := LockHolder{User: "eva", Started: began, Job: true, RunPID: test.runPID, Providers: test.locks}
		if got := test.claim.runs(job, gpus); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
	if cpus := (hostClaim{Allocations: []wire.Allocation{{Provider: "node"}}}); !cpus.runs(LockHolder{Job: true}, gpus) {
		t.Error("a job without a GPU on a claim of CPUs: got false, want true")
	}
}

// A process runs without a claim, and exits while nvidia-smi fails.
func TestWhatEachPassSends(t *testing.T) {
	l := newLab(t)
	must(Publish(t.Context(), l.admin, gpuMachine(), hardware.Options{}))(t)
	var sent []string
	l.intercept(func(path, body string) wire.Code {
		for _, word := range []string{`"cordon"`, `"uncordon"`, "/unclaimed", `"python"`, "/heartbeat", `"usage"`} {
			if strings.Contains(path+body, word) {
				sent = append(sent, strings.Trim(word, `"/`))
			}
		}
		return ""
	})
	host := &busyHost{started: map[int]time.Time{7: time.Now()}}
	a := &loop{
		Interval: time.Hour, Adopt: true, client: l.agent("node1"), pending: make(chan *sample),
		system: System{Processes: host, Locks: host, Clock: steppedClock{}},
		events: Events{Published: func(Report) error { return nil }, Failed: func(err error) { t.Error(err) }, NotReported: func(err error) { t.Error(err) }},
	}
	pass := func(when string, reading *sample, want string) {
		t.Helper()
		sent, a.arrived = nil, reading
		must(a.read(t.Context()))(t)
		must(a.publish(t.Context()))(t)
		must(a.sendReport(t.Context()))(t)
		if got := strings.Join(sent, " "); got != want {
			t.Errorf("%s: got %q, want %q", when, got, want)
		}
	}
	pass("with the process", &sample{machine: withProcesses(7)}, "cordon unclaimed python heartbeat usage")
	if a.Adopt || len(host.lockFiles) != numProviders {
		t.Errorf("got Adopt = %t and the locks %q, want false and %d locks", a.Adopt, host.lockFiles, numProviders)
	}
	if found := a.report.unclaimed; found.observed.IsZero() || !slices.Equal(found.pids, []int{7}) {
		t.Errorf("got %+v, want the time of the observation, and the PID to wait for", found)
	}
	pass("with an old reading", nil, "unclaimed python heartbeat")
	pass("while nvidia-smi fails", &sample{machine: withoutSMI()}, "unclaimed python heartbeat")
	clear(host.started)
	pass("after the exit", nil, "unclaimed uncordon heartbeat")
}

// The cluster stops an idle job by these samples.
func TestEachGPUHasItsOwnSample(t *testing.T) {
	now := time.Now()
	l := &loop{machine: gpuMachine(), idle: idleGPUs{"0": {since: now.Add(-time.Hour)}}}
	l.report.GPUs = map[string]*hardware.GPUDevice{
		"idle":       {Location: "0", UsedMiB: 900},
		"busy":       {Location: "1", UsedMiB: 500, Utilization: 100},
		"instance":   {Location: "2", UsedMiB: 13, Utilization: -1},
		"unread":     {Location: "3", Incomplete: true},
		"unmeasured": {Location: "4", Utilization: -1},
	}
	got := l.measure(now)
	slices.SortFunc(got, func(a, b wire.GPUSample) int { return strings.Compare(a.Provider, b.Provider) })
	want := []wire.GPUSample{
		{Provider: "busy", MemoryMiB: 500, Utilization: new(int64(100))},
		{Provider: "idle", MemoryMiB: 900, Utilization: new(int64(0)), IdleSeconds: 3600},
		{Provider: "instance", MemoryMiB: 13},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the samples differ (-want +got):\n%s", diff)
	}
}

func TestUsedGPUIsReservedIfItCannotBeCordoned(t *testing.T) {
	l, host := newLab(t), &busyHost{started: map[int]time.Time{7: time.Now()}}
	must(Publish(t.Context(), l.admin, gpuMachine(), hardware.Options{}))(t)
	must(l.admin.AddTraits(t.Context(), "node1", []string{"OWNER_NOVA"}))(t)
	for want, m := range []*hardware.Machine{withProcesses(7), gpuMachine()} {
		must(publish(t.Context(), l.admin, m, Config{}, System{Processes: host, Locks: host}, func(Report) {}))(t)
		if got := availableGPUs(t, l.admin); got != int64(want) {
			t.Errorf("with the processes %v: got %d free GPUs, want %d", m.PCI[0].GPU.Processes, got, want)
		}
	}
}

func TestOperatorsCordonDuringAPassStays(t *testing.T) {
	l, host := newLab(t), &busyHost{started: map[int]time.Time{7: time.Now()}}
	system := System{Processes: host, Locks: host}
	must(publish(t.Context(), l.admin, withProcesses(7), Config{}, system, func(Report) {}))(t)
	must(publish(t.Context(), l.admin, gpuMachine(), Config{}, system, func(Report) { must(l.admin.Cordon(t.Context(), cardName, "fan broken"))(t) }))(t)
	if got := stateOf(t, l.admin, cardName); got != "fan broken" {
		t.Errorf("got the cordon %q, want the operator's", got)
	}
}
