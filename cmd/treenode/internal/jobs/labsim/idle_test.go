package labsim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/agent"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the histories with an idle limit. They last up to an hour, so they have seeds of their own, no observer,
// and the default intervals of agents and leases. Every GPU is taken by a tenant, whose work follows a script. Of the
// other checks, only those of the log apply.

const (
	// idleSeeds is set in the seeds of these histories.
	idleSeeds            = 1 << 42
	defaultIdleHistories = 4
	idleHistoryTimeout   = 5 * time.Minute

	idleLimit, idleNotice = 15 * time.Minute, 15 * time.Minute
	idleLease, idleGrace  = 30 * time.Second, 40 * time.Second
	// lastIdleFault is when the last fault begins. No stop is due by then.
	lastIdleFault = 24 * time.Minute
	// idleLag allows for the agent's passes, the leader's forecasts, and a host's return to service.
	idleLag = 7 * time.Minute
	// unseenWork is the period before a stop in which the leader may miss that the job has begun to work.
	unseenWork = 15 * time.Second

	countIdleStopped = "idle claims were stopped"
	countIdleSpared  = "jobs with bursts of work were spared while another waited"
	countIdleKept    = "notices were withdrawn"
)

var (
	idleEvent  = event{"idle limit", 1, 1, playIdle}
	needEvent  = event{"idle limit and its need", 1, 1, playIdleNeed}
	idleFaults = []string{"election", "restart of all nodes", "node cut off", "back up and restore", "wrong clock"}
)

func TestIdle(t *testing.T) {
	if underRace {
		t.Skip("an hour of virtual time takes too long")
	}
	playSeeds(t, idleSeeds, defaultIdleHistories, []string{countIdleStopped, countIdleSpared, countIdleKept})
}

func (p *plan) hasIdleLimit() bool { return p.seed&idleSeeds != 0 }

// useIdleSteps replaces the steps if the seed is one of idleSeeds.
func (p *plan) useIdleSteps() {
	if p.hasIdleLimit() {
		p.steps = []step{{event: &idleEvent, stream: 1, needed: true}}
		if p.seed&needSeeds != 0 {
			p.steps[0].event = &needEvent
		}
		p.machines, p.nodes = 1, 1
		if p.seed%5 == 0 { // an hour of Raft's heartbeats is expensive
			p.nodes = 3
		}
	}
}

// A habit is how a tenant uses its GPU.
type habit string

const (
	forgets      habit = "works for a minute"
	forgetsClaim habit = "has a timed claim without a job"
	forgetsJob   habit = "has a timed claim with a job that never works"
	works        habit = "always works"
	bursts       habit = "works for three seconds each minute"
	pauses       habit = "works for five seconds every twelve minutes"
	wakes        habit = "begins to work during its notice"
	objects      habit = "extends its claim at each notice"
)

// tenant is a job or a timed claim with one GPU. It implements lifecycle.Processes.
type tenant struct {
	host  *idleHost
	name  string
	user  *person
	habit habit
	// delay is the phase of the tenant's bursts of work, or the time that it takes to react to a notice.
	delay time.Duration

	consumer string
	gpu      *device
	// These are the times at which the tenant started, last showed a notice, reacted to its first notice, last had an
	// extension acknowledged, and was stopped in the log.
	started, noticed, reacted, extended, stopped time.Time
}

func (t *tenant) String() string { return fmt.Sprintf("%s on %s, which %s,", t.name, t.host, t.habit) }

func (t *tenant) isForgotten() bool {
	return t.habit == forgets || t.habit == forgetsClaim || t.habit == forgetsJob
}

func (t *tenant) worksAt(at time.Time) bool {
	age := at.Sub(t.started)
	if t.started.IsZero() || age < 0 {
		return false
	}
	switch t.habit {
	case forgets:
		return age < time.Minute
	case works:
		return true
	case bursts:
		return (age+t.delay)%time.Minute < 3*time.Second
	case pauses:
		return (age+t.delay)%(12*time.Minute) < 5*time.Second
	case wakes:
		return !t.reacted.IsZero() && at.After(t.reacted)
	default:
		return false
	}
}

// idleHost is a machine whose driver reports the work of tenants.
type idleHost struct {
	*machine
	tenants, queued []*tenant
	// readingFaults has the periods in which the quick readings of the GPUs fail. If stalls is set, the readings hang instead.
	readingFaults outage
	stalls        bool
}

func (h *idleHost) utilization(address string) int {
	busy := func(t *tenant) bool { return t.gpu != nil && t.gpu.address() == address && t.worksAt(time.Now()) }
	if slices.ContainsFunc(h.tenants, busy) || slices.ContainsFunc(h.queued, busy) {
		return 90
	}
	return 0
}

// Sample implements agent.Driver.
func (h *idleHost) Sample(ctx context.Context) (*hardware.Machine, error) {
	sample, err := h.machine.Sample(ctx)
	h.lab.locked(func() {
		for _, d := range sample.PCI {
			d.GPU.Utilization = h.utilization(d.Address)
		}
	})
	return sample, err
}

func (h *idleHost) activity(context.Context) (cards map[string]nvsmi.Activity, err error) {
	delay := driverTime
	h.lab.locked(func() {
		if h.readingFaults.active > 0 && !h.stalls {
			err = errors.New("the driver has failed")
			return
		}
		if h.readingFaults.active > 0 {
			delay = 10 * time.Second
		}
		cards = map[string]nvsmi.Activity{}
		for _, d := range h.gpus {
			cards[d.address()] = nvsmi.Activity{Percent: int64(h.utilization(d.address()))}
		}
	})
	time.Sleep(delay)
	return cards, err
}

// replaceAgent starts an agent that reads the tenants' work, at the default interval.
func (h *idleHost) replaceAgent() {
	l, s := h.lab, h.lab.newSockets(h.name)
	h.stopAgent()
	h.stopAgent = s.close
	h.unreachable.begin() // the checks for a silent host assume a different interval
	config := agent.Config{Interval: time.Minute, NoLocks: !h.locks, Reconnect: func() (*client.Client, error) { return l.connect(s, h.token), nil }}
	system := agent.System{Driver: h, Activity: h.activity, Processes: h, Locks: h, Clock: agent.SystemClock{}}
	events := agent.Events{Failed: func(error) {}, NotReported: func(error) {}, Published: func(agent.Report) error { return nil }}
	l.tasks.Go(func() { must(agent.Run(l.ctx, l.connect(s, h.token), config, system, events)) })
}

var oneGPU = wire.Question{GPUs: &wire.GPUs{Count: 1}, InOne: "machine"}

// start makes the tenant's timed claim, if it has one, and starts its job.
func (t *tenant) start() {
	l, m := t.host.lab, t.host.machine
	if t.habit == forgetsClaim || t.habit == forgetsJob {
		find := wire.FindClaim{Question: oneGPU, ForSeconds: 5 * 60 * 60, Details: &wire.ConsumerDetails{Login: t.user.name}}
		find.Question.Below = m.name
		var result wire.Result
		must(l.command(t.user, func(ctx context.Context, c *client.Client) (err error) {
			result, err = c.ClaimFound(ctx, find)
			return err
		}))
		t.consumer = result.Chosen[0].Consumer
	}
	if t.habit == forgetsClaim {
		t.started = time.Now()
		return
	}
	p := (&labJob{lab: l, name: t.name, user: t.user, machine: m, grace: idleGrace, id: jobid.New()}).newProgram(m)
	spec := p.spec()
	spec.Lease, spec.Wait = idleLease, -1
	claim := t.consumer
	if claim == "" {
		spec.Request.Question = oneGPU
	}
	events := lifecycle.Events{Warn: func(text string) { l.locked(func() { t.hear(text) }) }}
	context.AfterFunc(l.ctx, func() { p.cancel(nil) })
	l.tasks.Go(func() {
		result, err := p.run(claim, spec, lifecycle.Machine{Dir: p, Driver: p, Processes: t, Clock: m}, events)
		l.locked(func() {
			p.close()
			if err != nil || result.Code != process.CodeExpired {
				l.fail(undisturbed, "%s has ended with %+v, %v; want the code %d", t, result, err, process.CodeExpired)
			}
		})
	})
}

// hear reacts to a message of "treenode run".
func (t *tenant) hear(text string) {
	l := t.host.lab
	l.logf("%s warns: %s", t, text)
	if strings.Contains(text, "notice is withdrawn") {
		l.counts[countIdleKept]++
	}
	if !strings.Contains(text, "GPUs are idle") {
		return
	}
	t.noticed = time.Now()
	if (t.habit == wakes || t.habit == objects) && t.reacted.IsZero() {
		t.reacted = time.Now().Add(t.delay)
	}
	if t.habit == objects {
		l.spawn(t.object)
	}
}

func (t *tenant) object() {
	l := t.host.lab
	extend := func(ctx context.Context, c *client.Client) error {
		_, err := c.ExtendHold(ctx, t.consumer, wire.HoldRequest{KeepEnd: true})
		return err
	}
	for pause := t.delay; l.sleep(pause); pause = 10 * time.Second {
		if sent := time.Now(); l.command(t.user, extend) == nil {
			t.extended = sent
			return
		}
	}
}

// Run implements lifecycle.Processes. The command uses its whole grace period.
func (t *tenant) Run(command process.Command, control process.Control) (process.Result, error) {
	l, m := t.host.lab, t.host.machine
	var p *osProcess
	l.locked(func() {
		t.gpu = pickFirst(m.gpus, func(d *device) bool { return d.uuid() == variable(command.Env, "NVIDIA_VISIBLE_DEVICES") })
		t.consumer, t.started = variable(command.Env, process.ConsumerVariable), time.Now()
		p = m.startProcess(t.user, []*device{t.gpu}, nil)
		l.logf("%s runs on %s", t, t.gpu)
	})
	defer l.locked(func() { m.endProcess(p) })
	control.Started()
	var stop process.Stop
	select {
	case stop = <-control.Stops:
	case <-l.ctx.Done():
		return process.Result{}, nil
	}
	l.locked(func() { t.checkSignal(stop) })
	select {
	case second := <-control.Stops:
		l.locked(func() { l.fail(undisturbed, "%s loses a part of its grace period: %s", t, second.Reason) })
	case <-time.After(stop.Grace):
	}
	return stop.Result, nil
}

func (t *tenant) checkSignal(stop process.Stop) {
	l := t.host.lab
	t.checkStop()
	switch {
	case t.stopped.IsZero() || !strings.Contains(stop.Reason, "idle"):
		l.fail(undisturbed, "%s is stopped for another reason than idleness: %s", t, stop.Reason)
	case stop.Grace != idleGrace:
		l.fail(undisturbed, "%s gets a grace of %v, want %v", t, stop.Grace, idleGrace)
	case t.noticed.IsZero() || time.Since(t.noticed) < idleNotice-idleLease:
		l.fail(undisturbed, "%s is stopped %v after it has shown a notice, want %v", t, time.Since(t.noticed), idleNotice)
	}
}

// checkStop checks a claim that the log has just stopped.
func (t *tenant) checkStop() {
	l, h := t.host.lab, t.host
	if t.consumer == "" || !t.stopped.IsZero() || l.journal.latest().state.IdleReason(mustParse(t.consumer)) == "" {
		return
	}
	t.stopped = time.Now()
	l.logf("%s is stopped", t)
	l.counts[countIdleStopped]++
	from := t.stopped.Add(-idleLimit - idleNotice)
	for at := from; at.Before(t.stopped.Add(-unseenWork)); at = at.Add(time.Second) {
		if t.worksAt(at) {
			l.fail(undisturbed, "%s is stopped %v after it has worked", t, time.Since(at))
		}
	}
	if doubt := later(later(t.started, t.extended), l.leadership.electedAt); doubt.After(from) || h.readingFaults.since(from.Add(hardware.SlowDriver)) {
		l.fail(undisturbed, "%s is stopped within %v of its start, an extension, an election or a fault of the driver", t, idleLimit+idleNotice)
	}
	if stopped := filter(h.tenants, func(t *tenant) bool { return !t.stopped.IsZero() }); len(stopped) > len(h.queued) {
		l.fail(undisturbed, "%v are stopped for %d waiting jobs", stopped, len(h.queued))
	}
}

// checkRecord checks the record of a job that was stopped.
func (t *tenant) checkRecord() {
	l := t.host.lab
	if t.habit != forgets || t.stopped.IsZero() {
		return
	}
	j, ok := l.journal.latest().state.Job(tree.JobOf(mustParse(t.consumer)))
	if !ok || j.State != tree.JobTimeout || !strings.Contains(j.Reason, "idle") {
		l.fail(accurate, "%s has the record %+v, want a timeout for idleness", t, j)
	}
}

// unserved returns how many more waiting claims must start on the GPUs of forgotten tenants.
func (h *idleHost) unserved() int {
	started := filter(h.queued, func(t *tenant) bool { return !t.started.IsZero() })
	return min(len(h.queued), len(filter(h.tenants, (*tenant).isForgotten))) - len(started)
}

// lastReaction returns the latest time at which a tenant reacts to its first notice, which may be in the future. The notice
// then passes to another tenant.
func (h *idleHost) lastReaction() (last time.Time) {
	for _, t := range h.tenants {
		last = later(last, t.reacted)
	}
	return last
}

// fillHost starts a tenant on each GPU, and then the waiting claims. Any four consecutive seeds include a job with bursts
// of work and a job that reacts to its notice. A claim waits for the GPU of each of these jobs.
func (a *action) fillHost(m *machine) *idleHost {
	h := &idleHost{machine: m}
	h.locks = true // without locks, an outage ends a job
	h.replaceAgent()
	add := func(to *[]*tenant, name string, habits ...habit) {
		a.sleep(2 * time.Second)
		t := &tenant{host: h, name: fmt.Sprint(name, len(*to)), user: pick(a.Rand, a.people), habit: pick(a.Rand, habits)}
		t.delay = between(a.Rand, 0, idleNotice-2*time.Minute)
		*to = append(*to, t)
		t.start()
	}
	add(&h.tenants, "t", forgets, forgetsClaim, forgetsJob)
	if a.seed%2 == 0 {
		add(&h.tenants, "t", bursts)
	} else {
		add(&h.tenants, "t", wakes, objects)
	}
	for range m.gpus[2:] {
		add(&h.tenants, "t", forgets, forgets, forgetsClaim, forgetsJob, works, bursts, pauses, wakes, objects)
	}
	queued := len(m.gpus)
	if a.seed%4 == 3 {
		queued = 1 + a.IntN(queued-1)
	}
	for range queued {
		add(&h.queued, "w", works)
	}
	return h
}

// idleFault plays one fault.
func (a *action) idleFault(h *idleHost) {
	switch length := between(a.Rand, 15*time.Second, 4*time.Minute); a.IntN(4) {
	case 0:
		h.stalls = a.IntN(2) == 0
		a.happens("the driver of %s for %v, stalls: %t", h, length, h.stalls)
		defer h.readingFaults.begin()()
		a.sleep(length + time.Minute + heartbeat) // the agent may not have been watching the GPUs for one pass
	case 1:
		a.happens("%s is cut off for %v", h, length)
		defer a.cut(h.name)()
		a.sleep(length)
	default:
		e := pick(a.Rand, filter(events, func(e event) bool { return slices.Contains(idleFaults, e.name) }))
		e.play(&action{a.lab, a.Rand, e.name})
	}
}

// playIdle plays a whole history of TestIdle.
func playIdle(a *action) {
	defer a.cancel()
	for _, p := range a.people {
		must(a.command(a.admin, func(ctx context.Context, c *client.Client) error {
			_, err := c.SetUserLimit(ctx, p.name, client.IdleClass, int64(idleLimit/time.Second))
			return err
		}))
	}
	h := a.fillHost(a.machines[0])
	a.spawn(func() {
		for a.sleep(time.Second) {
			for _, t := range slices.Concat(h.tenants, h.queued) {
				t.checkStop()
			}
		}
	})
	for range a.IntN(3) {
		if left := lastIdleFault - time.Since(a.start); left > time.Second && a.sleep(between(a.Rand, 0, left)) {
			a.idleFault(h)
		}
	}
	faultsEnded := time.Now()
	for h.unserved() > 0 && a.sleep(10*time.Second) {
		if time.Since(later(faultsEnded.Add(idleLimit), h.lastReaction())) > idleNotice+idleLag {
			a.fail(served, "%d jobs still wait for %s, whose tenants are %v", h.unserved(), h, h.tenants)
		}
	}
	a.sleep(2 * time.Minute) // leave time for a wrong stop to happen
	for _, t := range h.tenants {
		t.checkRecord()
		if t.habit == bursts {
			a.counts[countIdleSpared]++
		}
	}
}
