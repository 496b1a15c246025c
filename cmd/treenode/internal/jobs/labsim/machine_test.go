package labsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/gpuenv"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/usertoken"
)

// This file is the operating system of a machine with GPUs.

const (
	cpus = 4
	// driverTime is how long a call of the driver normally takes.
	driverTime = 50 * time.Millisecond
)

// machine is a host on which people run jobs. It implements the interfaces of agent.System and
// lifecycle.Machine.
type machine struct {
	lab   *lab
	name  string
	token string // its agent's
	gpus  []*device
	locks bool // false if the agent has --no-locks

	on        bool
	stopAgent func()
	processes []*osProcess
	programs  []*program // all programs that have run on the machine
	homes     []*home
	held      []*lockSet // the locks that are taken
	// host and lockFiles are the run directory, which a power cut empties.
	host      string
	lockFiles []string

	// unreachable counts the faults that keep it from the cluster, and slow those of its driver.
	unreachable, slow outage
	// mismatch counts the updates that have broken the driver. Each also counts as a fault of every GPU.
	mismatch     outage
	driverDelay  time.Duration
	silentSince  time.Time // when the cluster last took it for silent
	cpusRefused  time.Time // when a job last gave back a claim because its CPUs were locked
	firstReading time.Time // when the driver answered after the latest boot; heartbeats begin then
}

func (m *machine) String() string { return m.name }

// device is a GPU.
type device struct {
	machine *machine
	index   int
	// broken and missing count the faults of each kind.
	broken, missing outage
	refused         time.Time // when a job last gave it back
	// blockers are the processes that the job has found on it.
	blockers   []*osProcess
	endedFence uint64 // the greatest fence of its claims that have ended while they had it to themselves
}

func (d *device) address() string { return fmt.Sprintf("0000:%02d:00.0", 10+d.index) }
func (d *device) uuid() string    { return fmt.Sprintf("GPU-%s-%d", d.machine.name, d.index) }
func (d *device) works() bool     { return d.broken.active+d.missing.active == 0 }

// faultSince returns since when the device has not worked, or the present if it works.
func (d *device) faultSince() time.Time {
	since := time.Now()
	for _, fault := range []*outage{&d.broken, &d.missing} {
		if fault.active > 0 {
			since = earlier(since, fault.began)
		}
	}
	return since
}

// String returns the name of the device's provider.
func (d *device) String() string {
	return fmt.Sprintf("%s_pci_0000_%02d_00_0", d.machine.name, 10+d.index)
}

// osProcess is a program that computes: a job's command, or one without a job.
type osProcess struct {
	pid     int
	user    *person
	gpus    []*device
	started time.Time
	job     *labJob  // nil unless "treenode run" supervises it
	locks   *lockSet // what an orphan has inherited, if anything
}

func newMachine(l *lab, name string, gpus int, locks bool) *machine {
	m := &machine{lab: l, name: name, token: usertoken.New(), locks: locks, driverDelay: driverTime}
	for i := range gpus {
		m.gpus = append(m.gpus, &device{machine: m, index: i})
	}
	return m
}

// boot starts the machine and its agent.
func (m *machine) boot() {
	l, s := m.lab, m.lab.newSockets(m.name)
	ctx, cancel := context.WithCancel(l.ctx)
	m.on, m.stopAgent = true, func() { cancel(); s.close() }
	m.firstReading = time.Now().Add(m.driverDelay)
	logError := func(err error) { l.locked(func() { l.logf("agent of %s: %v", m.name, err) }) }
	config := agent.Config{Interval: heartbeat, NoLocks: !m.locks, Reconnect: func() (*client.Client, error) { return l.connect(s, m.token), nil }}
	system := agent.System{Driver: m, Processes: m, Locks: m, Clock: agent.SystemClock{}}
	if l.hasPipeline() {
		system.Activity = (&idleHost{machine: m}).activity // no GPU is ever busy
	}
	l.tasks.Go(func() {
		err := agent.Run(ctx, l.connect(s, m.token), config, system, agent.Events{
			Failed: logError, NotReported: logError,
			Published: func(r agent.Report) error {
				if !r.Nothing() {
					l.locked(func() { l.logf("agent of %v %q", r, r.Notes) })
				}
				return nil
			},
		})
		if err != nil {
			l.locked(func() { l.fail(accurate, "the agent of %s has ended: %v", m.name, err) })
		}
	})
}

// powerOff ends everything on the machine.
func (m *machine) powerOff() {
	if !m.on {
		return
	}
	m.on = false
	m.stopAgent()
	for _, h := range m.homes {
		h.losePower()
	}
	for _, j := range m.lab.jobs {
		for _, p := range filter(j.programs, func(p *program) bool { return p.machine == m && !p.exited }) {
			p.sockets.dropUndelivered() // a renewal that is stuck must not arrive when the machine is back
			j.lostPower = j.lostPower || p == j.supervisor
			p.kill()
		}
	}
	m.processes, m.held, m.host, m.lockFiles = nil, nil, "", nil
}

func (m *machine) startProcess(user *person, gpus []*device, j *labJob) *osProcess {
	m.lab.lastPID++
	p := &osProcess{pid: m.lab.lastPID, user: user, gpus: gpus, started: time.Now(), job: j}
	m.processes = append(m.processes, p)
	return p
}

func (m *machine) endProcess(p *osProcess) {
	m.processes = filter(m.processes, func(q *osProcess) bool { return q != p })
	m.unlock(p.locks)
}

// processes returns the processes on a device.
func (d *device) processes() []*osProcess {
	return filter(d.machine.processes, func(p *osProcess) bool { return slices.Contains(p.gpus, d) })
}

// listed returns the processes on a device as its driver lists them.
func (d *device) listed() (list []gpu.Process) {
	for _, p := range d.processes() {
		list = append(list, gpu.Process{PID: p.pid, User: p.user.name, Program: "python"})
	}
	return list
}

// callDriver reads the driver's state with f, and returns when the driver would.
func (m *machine) callDriver(ctx context.Context, f func()) error {
	var delay time.Duration
	m.lab.locked(func() { f(); delay = m.driverDelay })
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Sample implements agent.Driver.
func (m *machine) Sample(ctx context.Context) (*hardware.Machine, error) {
	sample := &hardware.Machine{HostName: m.name, MemoryKB: 1 << 24}
	// With only GPUs to know it by, the agent would take the machine for a clone if one returns as the other vanishes.
	sample.Disks = []hardware.Disk{{Name: "sda", Bytes: 1 << 40, Node: -1, IDs: []string{hardware.KindDisk + ":" + m.name}}}
	for id := range cpus {
		sample.CPUs = append(sample.CPUs, hardware.CPU{ID: id, Core: id})
	}
	return sample, m.callDriver(ctx, func() {
		for _, d := range filter(m.gpus, func(d *device) bool { return d.missing.active == 0 }) {
			g := &hardware.GPUDevice{Model: "NVIDIA A100", MemoryMiB: 81920, Index: fmt.Sprint(d.index), Location: d.address()}
			switch {
			case m.mismatch.active > 0:
				g.Facts = gpu.Facts{Model: g.Model, Fault: nvsmi.Mismatch}
				g.Incomplete, g.Utilization = true, -1
			case d.works():
				g.Processes = d.listed()
			default:
				g.Unusable, g.Fault = hardware.LostGPU, gpu.Fault{Problem: hardware.LostGPU, Remedy: nvsmi.RebootRemedy}
			}
			sample.PCI = append(sample.PCI, hardware.PCIDevice{
				Address: d.address(), Vendor: 0x10de, Device: 0x20b2, Class: 0x030200,
				Kind: hardware.GPU, Node: -1, Driver: "nvidia", IDs: []string{hardware.KindGPU + ":" + d.uuid()}, GPU: g,
			})
		}
	})
}

// Check implements lifecycle.Driver.
func (p *program) Check(ctx context.Context, gpus []gpuenv.GPU) ([]gpuenv.GPU, error) {
	m := p.machine
	defer m.lab.locked(func() {
		if p.isCurrent() {
			p.job.checked = time.Now()
		}
	})
	gpus = slices.Clone(gpus)
	return gpus, m.callDriver(ctx, func() {
		for i := range gpus {
			g := &gpus[i]
			g.Unusable, g.Processes = "", nil
			if d := m.lab.device(g.Name); !d.works() {
				g.Unusable = hardware.LostGPU
			} else if !g.Shared {
				g.Processes = d.listed()
			}
		}
	})
}

// device returns the GPU that a provider's name stands for, or nil.
func (l *lab) device(name string) *device {
	for _, m := range l.machines {
		if i := slices.IndexFunc(m.gpus, func(d *device) bool { return d.String() == name }); i >= 0 {
			return m.gpus[i]
		}
	}
	return nil
}

// Running implements agent.Processes.
func (m *machine) Running(pid int) bool { return !m.Started(pid).IsZero() }

// Started implements agent.Processes.
func (m *machine) Started(pid int) time.Time {
	m.lab.mu.Lock()
	defer m.lab.mu.Unlock()
	if i := slices.IndexFunc(m.processes, func(p *osProcess) bool { return p.pid == pid }); i >= 0 {
		return m.processes[i].started
	}
	if p := pickFirst(m.programs, func(p *program) bool { return p.pid == pid && !p.exited }); p != nil {
		return p.started
	}
	return time.Time{}
}

// Publish implements agent.Locks.
func (m *machine) Publish(host string, providers []string, locks bool) error {
	m.lab.locked(func() {
		if m.on {
			m.host = host
		}
		for _, id := range append([]string{devicelock.JobMark.Provider}, providers...) {
			if m.on && locks && !slices.Contains(m.lockFiles, id) {
				m.lockFiles = append(m.lockFiles, id)
			}
		}
	})
	return nil
}

// Holders implements agent.Locks.
func (m *machine) Holders(providers []string) (holders []agent.LockHolder) {
	m.lab.mu.Lock()
	defer m.lab.mu.Unlock()
	for _, p := range m.programs {
		sets := filter(m.held, func(s *lockSet) bool { return s.owner == p })
		if len(sets) == 0 || p.killed {
			continue
		}
		h := agent.LockHolder{PID: p.pid, User: p.job.user.name, Program: "treenode run", Started: p.started, Job: true, RunPID: p.pid}
		for _, s := range sets {
			for _, d := range filter(s.devices, func(d devicelock.Device) bool { return d != devicelock.JobMark && !d.Pooled() }) {
				h.Providers = append(h.Providers, d.Provider)
			}
		}
		holders = append(holders, h)
	}
	for _, id := range providers {
		owned := slices.ContainsFunc(holders, func(h agent.LockHolder) bool { return slices.Contains(h.Providers, id) })
		if !owned && m.busy(devicelock.Device{Provider: id, Amount: 1, Capacity: 1}, nil) {
			holders = append(holders, agent.LockHolder{Providers: []string{id}})
		}
	}
	return holders
}

// lockSet is a job's open lock files. It implements lifecycle.Locks.
type lockSet struct {
	owner            *program
	devices, missing []devicelock.Device
}

// share returns the set's share of the same device or CPUs as like, if it has one.
func (s *lockSet) share(like devicelock.Device) devicelock.Device {
	for _, d := range s.devices {
		if d.Provider == like.Provider && d.Class == like.Class {
			return d
		}
	}
	return devicelock.Device{}
}

// Open implements lifecycle.RunDir.
func (p *program) Open(devices []devicelock.Device) (lifecycle.Locks, error) {
	p.machine.lab.mu.Lock()
	defer p.machine.lab.mu.Unlock()
	if len(p.machine.lockFiles) == 0 {
		return nil, devicelock.ErrNoLocks
	}
	s := &lockSet{owner: p}
	for _, d := range devices {
		if slices.Contains(p.machine.lockFiles, d.Provider) {
			s.devices = append(s.devices, d)
		} else {
			s.missing = append(s.missing, d)
		}
	}
	return s, nil
}

// Host implements lifecycle.RunDir.
func (p *program) Host() (host string, _ error) {
	p.machine.lab.locked(func() { host = p.machine.host })
	return host, nil
}

// Holders implements lifecycle.RunDir.
func (*program) Holders(string) string { return "a process of another user" }

// Now implements lifecycle.Clock.
func (*machine) Now() time.Time { return time.Now() }

// busy reports whether a share of a device cannot be locked beside the sets other than own.
func (m *machine) busy(d devicelock.Device, own *lockSet) bool {
	taken := d.Amount
	for _, s := range m.held {
		other := s.share(d)
		if s == own || other.Provider == "" {
			continue
		}
		sameClaim := d.Claim != "" && other.Claim == d.Claim
		if sameClaim && d.Pooled() {
			continue
		}
		taken += other.Amount
		if sameClaim || other.Amount == other.Capacity || taken > d.Capacity {
			return true
		}
	}
	return false
}

func (s *lockSet) TryLock() (busy []devicelock.Device, _ error) {
	p, m := s.owner, s.owner.machine
	m.lab.locked(func() {
		busy = filter(s.devices, func(d devicelock.Device) bool { return m.busy(d, s) })
		if p.job.checking() && p.isCurrent() {
			p.job.lacksCPUs = nil
			if slices.ContainsFunc(busy, devicelock.Device.Pooled) {
				p.job.lacksCPUs = m
			}
		}
		if len(busy) == 0 && !p.killed && !slices.Contains(m.held, s) {
			m.held = append(m.held, s)
		}
	})
	return busy, nil
}

func (m *machine) unlock(s *lockSet) {
	m.held = filter(m.held, func(t *lockSet) bool { return t != s })
}

func (s *lockSet) Unlock() {
	s.owner.machine.lab.locked(func() {
		if !s.owner.killed { // a dead process makes no system calls
			s.owner.machine.unlock(s)
		}
	})
}

func (s *lockSet) Missing(provider string) bool {
	return slices.ContainsFunc(s.missing, func(d devicelock.Device) bool { return d.Provider == provider && !d.Pooled() })
}

func (s *lockSet) Close()           { s.Unlock() }
func (*lockSet) Descriptors() []int { return nil }
