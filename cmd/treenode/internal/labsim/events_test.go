package labsim

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/internal/simnet"
	"github.com/treenode/treenode/transport/wire"
)

// event is something that can happen in a lab. It undoes its faults before it returns.
type event struct {
	name   string
	weight int // how often it happens, compared with the others in a history
	oneIn  int // it is in the subset of one history in so many
	play   func(*action)
}

const timedClaimEvent = "timed claim"

var events = []event{
	// People.
	{"run", 8, 1, func(a *action) { a.run(a.newJob()) }},
	{"run --for", 4, 4, runWithLimit},
	{"run --wait", 3, 4, runWithWait},
	{"run with a licence", 4, 4, runWithLicence},
	{"run with CPUs", 3, 4, runWithCPUs},
	{"run --claim", 4, 4, runOnClaim},
	{"nested run", 2, 4, runNested},
	{"sweep", 2, 4, sweep},
	{timedClaimEvent, 2, 1, func(a *action) { a.claimForAWhile() }},
	{"extend", 3, 4, extend},
	{"release", 3, 4, release},
	{"cancel", 2, 4, cancelWaiter},
	{"kill -9", 3, 4, killJob},
	{"program without a claim", 3, 3, strayProgram},
	{"program outlives its claim", 3, 3, leftoverProgram},
	{"watch", 1, 1, watch},
	{"repeated request", 2, 4, repeatRequest},

	// Administrators.
	{"cordon", 3, 2, cordon},
	{"drain --release", 2, 4, drain},
	{"limit", 3, 3, limitAmount},
	{"duration limit", 2, 4, limitDuration},
	{"ratio", 2, 4, setRatio},
	{"apply", 1, 4, apply},
	{"back up and restore", 2, 4, backUpAndRestore},
	{"add a node", 1, 4, addNode},
	{"replace a node", 2, 4, replaceNode},
	{"remove a node", 1, 4, removeNode},

	// Hardware.
	{"GPU breaks", 2, 4, func(a *action) { a.failGPU(func(d *device) *outage { return &d.broken }) }},
	{"GPU vanishes", 2, 4, func(a *action) { a.failGPU(func(d *device) *outage { return &d.missing }) }},
	{"slow driver", 2, 4, slowDriver},

	// The world.
	{"machine cut off briefly", 2, 4, func(a *action) { a.cutMachine(between(a.Rand, time.Second, lease)) }},
	{"machine cut off", 3, 2, func(a *action) { a.cutMachine(between(a.Rand, lease, 4*lease)) }},
	{"machine cut off for minutes", 1, 4, cutMachineForMinutes},
	{"machine loses power", 2, 4, rebootMachine},
	{"node cut off briefly", 2, 4, func(a *action) { a.cutNode(between(a.Rand, time.Second, lease)) }},
	{"node cut off", 2, 4, func(a *action) { a.cutNode(between(a.Rand, lease, 3*lease)) }},
	{"lossy network", 2, 4, lossyNetwork},
	{"election", 2, 4, election},
	{"restart of a node", 2, 4, func(a *action) { a.restart(false, false) }},
	{"restart of all nodes", 2, 4, func(a *action) { a.restart(true, false) }},
	{"nodes lose power", 2, 4, func(a *action) { a.restart(a.IntN(2) == 0, true) }},
	{"old directory", 2, 4, oldDirectory},
	{"wrong clock", 2, 4, wrongClock},
}

// action is a step that is being played. An event that finds nothing to act on does nothing.
type action struct {
	*lab
	*rand.Rand
	name string // of the event
}

// happens records that the event takes place now, and what it meets.
func (a *action) happens(format string, args ...any) {
	line := a.stamp("%s: %s", a.name, fmt.Sprintf(format, args...))
	a.played, a.trace = append(a.played, line), append(a.trace, line)
	for kind, met := range map[string]bool{
		"job": slices.ContainsFunc(a.jobs, (*labJob).running), "waiter": slices.ContainsFunc(a.jobs, (*labJob).waiting),
		"claim": slices.ContainsFunc(a.claims, (*timedClaim).held), "watch": a.watches > 0, "request": a.requests > 0,
	} {
		if met {
			a.counts[meeting(a.name, kind)]++
		}
	}
}

// busyMachine prefers the first machine, so that jobs and faults meet there.
func (a *action) busyMachine() *machine {
	if a.IntN(3) > 0 {
		return a.machines[0]
	}
	return pick(a.Rand, a.machines)
}

func (a *action) newJob() *labJob {
	j := &labJob{
		user: pick(a.Rand, a.people), machine: a.busyMachine(), gpus: 1, wait: -1,
		grace: pick(a.Rand, []time.Duration{2 * time.Second, 8 * time.Second, 15 * time.Second}), length: between(a.Rand, 2*time.Second, a.longestJob),
	}
	if a.IntN(4) == 0 {
		j.gpus = int64(len(j.machine.gpus))
	}
	return j
}

func (a *action) run(j *labJob) {
	if j.machine.on {
		a.submit(j)
		a.happens("%s", j.describe())
	}
}

func runWithLimit(a *action) {
	j := a.newJob()
	j.limit = seconds(a.Rand, 5, 30)
	a.run(j)
}

func runWithWait(a *action) {
	j := a.newJob()
	j.wait = pick(a.Rand, []time.Duration{0, seconds(a.Rand, 1, 30)})
	a.run(j)
}

func runWithLicence(a *action) {
	j := a.newJob()
	j.machine, j.licence = pick(a.Rand, a.machines), true
	if j.gpus = a.Int64N(2); j.gpus == 0 {
		j.cpus = 1
	}
	a.run(j)
}

func runWithCPUs(a *action) {
	j := a.newJob()
	j.gpus, j.cpus = a.Int64N(2), 1+a.Int64N(cpus)
	a.run(j)
}

func runOnClaim(a *action) {
	j := a.newJob()
	if j.claim = a.heldClaim(); j.claim != nil {
		j.user, j.machine, j.gpus = j.claim.user, j.claim.machine, 0
		j.limit = pick(a.Rand, []time.Duration{0, 0, seconds(a.Rand, 5, 20)})
		a.run(j)
	}
}

func runNested(a *action) {
	j := a.newJob()
	if j.outer = pickIf(a.Rand, a.jobs, (*labJob).running); j.outer != nil {
		j.user, j.machine, j.gpus, j.length = j.outer.user, j.outer.machine, 1, j.length/4
		a.run(j)
	}
}

func sweep(a *action) {
	template := a.newJob()
	for range 3 + a.IntN(3) {
		j := *template
		j.gpus, j.length = 1, between(a.Rand, time.Second, 10*time.Second)
		a.run(&j)
		a.sleep(between(a.Rand, 0, time.Second))
	}
}

// heldClaim returns a timed claim that is held, and makes one if there is none. It may return nil.
func (a *action) heldClaim() *timedClaim {
	if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		return c
	}
	if c := (&action{a.lab, a.Rand, timedClaimEvent}).claimForAWhile(); c.held() {
		return c
	}
	return nil
}

func (a *action) claimForAWhile() *timedClaim {
	m := a.busyMachine()
	return a.claimBelow(pick(a.Rand, a.people), m, m.name, pick(a.Rand, []time.Duration{0, time.Minute}))
}

// claimBelow makes a timed claim of a GPU. below names the machine, or one of its GPUs.
func (a *action) claimBelow(user *person, m *machine, below string, wait time.Duration) *timedClaim {
	length := seconds(a.Rand, 10, 50)
	c := &timedClaim{name: fmt.Sprint("c", len(a.claims)+1), user: user, machine: m, sent: time.Now()}
	c.request = wire.FindClaim{
		Question: question(map[string]int64{"PGPU": 1}), Name: c.name, ForSeconds: int64(length / time.Second),
		Details: &wire.ConsumerDetails{Login: c.user.name},
	}
	c.request.Question.Below = below
	if wait == 0 {
		var err error
		c.requestID, err = client.NewRequestID()
		must(err)
	}
	a.claims, c.released = append(a.claims, c), c.user.releasing
	a.happens("%s by %s on %s --for %v --wait %v", c.name, c.user.name, c.machine.name, length, wait)
	chosen, err := a.sendClaim(c, wait)
	a.logf("%s: %v, %v", c.name, chosen.Allocations, err)
	c.earliestEnd, c.latestEnd = c.sent.Add(length), time.Now().Add(length)
	if err == nil && len(chosen.Allocations) > 0 {
		c.consumer, c.gpu, c.acknowledged = chosen.Consumer, a.device(chosen.Allocations[0].Name), time.Now()
	}
	return c
}

func (l *lab) sendClaim(c *timedClaim, wait time.Duration) (chosen wire.Chosen, _ error) {
	err := l.command(c.user, func(ctx context.Context, api *client.Client) error {
		if c.requestID != "" {
			ctx = client.WithRequestID(ctx, c.requestID)
		}
		result, err := api.ClaimInTurn(ctx, c.request, wait, nil)
		if err == nil {
			chosen = result.Chosen[0]
		}
		return err
	})
	return chosen, err
}

func repeatRequest(a *action) {
	c := pickIf(a.Rand, a.claims, func(c *timedClaim) bool { return c.consumer != "" && c.requestID != "" })
	if c == nil {
		return
	}
	a.happens("%s", c.name)
	sent := time.Now()
	chosen, err := a.sendClaim(c, 0)
	switch {
	case isRefusal(err) && c.user.barred.since(sent):
	case a.restoredAt.After(c.sent): // the backup may lack the request, which then runs again
		c.latestEnd = later(c.latestEnd, time.Now().Add(time.Duration(c.request.ForSeconds)*time.Second))
	case client.IsRejected(err), err == nil && chosen.Consumer != c.consumer:
		a.fail(durable, "the repeated request for %s got %+v, %v; want consumer %s", c.name, chosen, err, c.consumer)
	}
}

// ownerOrAdmin returns somebody who may change a person's claim.
func (a *action) ownerOrAdmin(owner *person) *person { return pick(a.Rand, []*person{owner, a.admin}) }

func extend(a *action) {
	length := seconds(a.Rand, 3, 40)
	if j := pickIf(a.Rand, a.jobs, func(j *labJob) bool { return j.running() && j.claim == nil }); j != nil && a.IntN(2) == 0 {
		a.extendJob(j, length)
	} else if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		a.happens("%s --for %v", c.name, length)
		c.extended, c.earliestEnd = true, earlier(c.earliestEnd, time.Now().Add(length))
		c.latestEnd = later(c.latestEnd, time.Now().Add(length+commandTimeout))
		a.sendExtension(c.user, c.consumer, length, 0)
	}
}

func (a *action) extendJob(j *labJob, length time.Duration) {
	a.happens("%s --for %v", j, length)
	j.extended, j.shortenedTo = true, earlier(j.shortenedTo, time.Now().Add(length))
	a.sendExtension(j.user, j.consumer, length, lease)
}

func (a *action) sendExtension(owner *person, consumer string, length, lease time.Duration) {
	err := a.command(a.ownerOrAdmin(owner), func(ctx context.Context, c *client.Client) error {
		_, err := c.ExtendHold(ctx, consumer, wire.HoldRequest{ForSeconds: int64(length / time.Second), LeaseSeconds: int64(lease / time.Second)})
		return err
	})
	a.logf("extension: %v", err)
}

// commandTimeout is how long the client tries a request.
const commandTimeout = 30 * time.Second

func release(a *action) {
	if j := pickIf(a.Rand, a.jobs, func(j *labJob) bool { return j.running() && j.claim == nil }); j != nil && a.IntN(3) > 0 {
		a.happens("%s", j)
		a.release(a.ownerOrAdmin(j.user), j.consumer, j, nil)
	} else if c := pickIf(a.Rand, a.claims, (*timedClaim).held); c != nil {
		a.happens("%s", c.name)
		a.release(a.ownerOrAdmin(c.user), c.consumer, nil, c)
	}
}

// release releases the consumer of a job or of a timed claim.
func (l *lab) release(by *person, consumer string, j *labJob, claim *timedClaim) {
	var r *releaseRecord
	if j != nil {
		r = &j.releaseRecord
	} else {
		r = &claim.releaseRecord
	}
	r.released = true
	sent := time.Now()
	err := l.command(by, func(ctx context.Context, c *client.Client) error {
		_, err := c.Release(ctx, consumer)
		return err
	})
	l.logf("release: %v", err)
	if err == nil && (j == nil || j.consumer == consumer) {
		r.releasedAt = sent
	}
}

func cancelWaiter(a *action) {
	j := pickIf(a.Rand, a.jobs, (*labJob).waiting)
	if j == nil {
		return
	}
	a.happens("%s", j)
	j.canceled = true
	err := a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		queue, err := c.Queue(ctx, client.OwnerFilter{})
		if i := slices.IndexFunc(queue.Claims, func(q wire.QueuedClaim) bool { return q.Command == j.name }); i >= 0 {
			_, err = c.CancelWaiting(ctx, queue.Claims[i].ID)
		}
		return err
	})
	a.logf("cancellation: %v", err)
}

func killJob(a *action) {
	j := pickIf(a.Rand, a.jobs, func(j *labJob) bool { return j.running() || j.waiting() && a.IntN(3) == 0 })
	switch how := a.IntN(4); {
	case j == nil:
	case how == 0:
		a.happens("%s: run", j)
		j.interrupt()
	case how == 1 || !j.running():
		a.happens("%s: its supervisor", j)
		j.kill()
	default:
		m := j.machine
		worker := m.startProcess(j.user, j.process.gpus, nil)
		worker.started = j.started
		i := slices.IndexFunc(m.held, func(s *lockSet) bool { return s.job == j })
		if how == 2 && i >= 0 {
			worker.locks = m.held[i]
		}
		a.happens("%s: run and its supervisor; worker %d lives on, with locks: %t", j, worker.pid, worker.locks != nil)
		if j.kill(); worker.locks != nil {
			m.held = append(m.held, worker.locks)
		}
		a.sleep(between(a.Rand, 5*time.Second, 40*time.Second))
		m.endProcess(worker)
	}
}

func strayProgram(a *action) {
	a.compute(pick(a.Rand, a.people), pick(a.Rand, a.busyMachine().gpus), between(a.Rand, 3*time.Second, 40*time.Second))
}

func leftoverProgram(a *action) {
	if a.IntN(2) == 0 {
		a.handOverWithProgram()
	} else if c := a.heldClaim(); c != nil {
		a.compute(c.user, c.gpu, time.Until(c.earliestEnd)+between(a.Rand, 5*time.Second, 60*time.Second))
	}
}

// handOverWithProgram releases a claim whose program runs on, and gives the GPU to somebody else before the
// agent can notice. By chance, that would seldom happen.
func (a *action) handOverWithProgram() {
	m, claims := pick(a.Rand, a.machines), &action{a.lab, a.Rand, timedClaimEvent}
	c := claims.claimBelow(pick(a.Rand, a.people), m, m.name, 0)
	if !c.held() {
		return
	}
	length := between(a.Rand, 20*time.Second, 40*time.Second)
	a.steps++
	a.spawn(func() {
		a.compute(c.user, c.gpu, length)
		a.steps--
	})
	if a.sleep(between(a.Rand, time.Second, 6*time.Second)) {
		a.release(c.user, c.consumer, nil, c)
		claims.claimBelow(pickIf(a.Rand, a.people, func(p *person) bool { return p != c.user }), m, c.gpu.String(), 0)
	}
}

// compute runs a program without "treenode run".
func (a *action) compute(user *person, d *device, length time.Duration) {
	if m := d.machine; m.on && d.works() {
		p := m.startProcess(user, []*device{d}, nil)
		a.happens("process %d of %s on %s for %v", p.pid, user.name, d, length)
		a.sleep(length)
		m.endProcess(p)
	}
}

// watch follows the cluster's changes for a while. It must see them in order, and none twice.
func watch(a *action) {
	length := between(a.Rand, 10*time.Second, 40*time.Second)
	a.happens("for %v", length)
	ctx, cancel := context.WithTimeout(a.ctx, length)
	defer cancel()
	s := a.newSockets(desk)
	defer s.close()
	c := a.connect(s, a.admin.token)
	a.watches++
	a.unlocked(func() {
		var last wire.AuditRecord
		for e, err := range c.Watch(ctx, client.WatchOptions{}) {
			if err != nil || e.Change == nil {
				continue
			}
			if cmp.Or(cmp.Compare(e.Change.Index, last.Index), cmp.Compare(e.Change.Command, last.Command)) <= 0 {
				a.locked(func() { a.fail(durable, "a watch got the change %+v after %+v", *e.Change, last) })
			}
			last = *e.Change
		}
	})
	a.watches--
}

// setting is what an administrator has set, such as a cordon.
type setting struct {
	value   int64 // 0 if it is not set
	pending int   // requests in flight
	// certain is set if the request for value was acknowledged, and no other can have followed it.
	certain bool
	// sent and done are when the latest request was sent, and when the latest one returned.
	sent, done time.Time
}

// set sends a new value of a setting.
func (a *action) set(key string, value int64, send func(context.Context, *client.Client) (wire.Result, error)) {
	s := a.settings[key]
	if s == nil {
		s = &setting{}
		a.settings[key] = s
	}
	alone, sent := s.pending == 0, time.Now()
	s.value, s.certain, s.sent = value, false, sent
	s.pending++
	err := a.command(a.admin, func(ctx context.Context, c *client.Client) error {
		_, err := send(ctx, c)
		return err
	})
	a.logf("%s = %d: %v", key, value, err)
	s.pending, s.done = s.pending-1, time.Now()
	s.certain = err == nil && alone && s.sent.Equal(sent) && s.pending == 0
}

// keep waits while a setting is in force: for d, and half of the time until the other steps are over and
// their effects have been checked.
func (a *action) keep(d time.Duration) {
	if a.sleep(d); a.IntN(2) == 0 {
		return
	}
	a.steps--
	a.kept++
	a.awaitSteps()
	a.kept--
	a.steps++
}

func cordonKey(provider string) string { return "cordon of " + provider }

func limitKey(owner, class string) string { return class + " limit of " + owner }

// cordoned runs f while a provider is cordoned.
func (a *action) cordoned(provider string, f func()) {
	a.set(cordonKey(provider), 1, func(ctx context.Context, c *client.Client) (wire.Result, error) {
		return c.Cordon(ctx, provider, "repair")
	})
	f()
	a.set(cordonKey(provider), 0, func(ctx context.Context, c *client.Client) (wire.Result, error) { return c.Uncordon(ctx, provider) })
}

func cordon(a *action) {
	m, length := a.busyMachine(), between(a.Rand, 5*time.Second, 90*time.Second)
	provider := pick(a.Rand, []string{m.name, pick(a.Rand, m.gpus).String()})
	a.happens("%s for at least %v", provider, length)
	a.cordoned(provider, func() { a.keep(length) })
}

func drain(a *action) {
	m, wait := a.busyMachine(), between(a.Rand, 0, 15*time.Second)
	a.happens("%s --wait %v", m.name, wait)
	a.cordoned(m.name, func() {
		a.sleep(wait)
		var left []wire.Consumer
		_ = a.command(a.admin, func(ctx context.Context, c *client.Client) error { // after an error, nothing is released
			page, err := c.ConsumersOfPage(ctx, client.ConsumerFilter{Below: m.name}, 0, "")
			left = page.Consumers
			return err
		})
		for _, c := range left {
			j, claim := a.holderOf(c)
			a.release(a.admin, c.UUID, j, claim)
		}
		a.sleep(between(a.Rand, 0, 15*time.Second))
	})
}

func limitAmount(a *action) {
	p, limit := pick(a.Rand, a.people), 1+a.Int64N(2)
	if a.IntN(2) == 0 {
		a.limitUser(p, "PGPU", limit)
		return
	}
	a.limit(p.projects[len(p.projects)-1], "PGPU", limit, (*client.Client).SetLimit, (*client.Client).RemoveLimit)
}

func limitDuration(a *action) {
	a.limitUser(pick(a.Rand, a.people), wire.DurationClass, 20+a.Int64N(20))
}

func (a *action) limitUser(p *person, class string, limit int64) {
	a.limit(p.name, class, limit, (*client.Client).SetUserLimit, (*client.Client).RemoveUserLimit)
}

// limit sets a limit for a while.
func (a *action) limit(owner, class string, limit int64,
	set func(*client.Client, context.Context, string, string, int64) (wire.Result, error),
	remove func(*client.Client, context.Context, string, string) (wire.Result, error),
) {
	key, length := limitKey(owner, class), between(a.Rand, 10*time.Second, 90*time.Second)
	a.happens("%s is %d for at least %v", key, limit, length)
	if lowest, ok := a.tightest[key]; !ok || limit < lowest {
		a.tightest[key] = limit
	}
	a.set(key, limit, func(ctx context.Context, c *client.Client) (wire.Result, error) {
		return set(c, ctx, owner, class, limit)
	})
	a.keep(length)
	a.set(key, 0, func(ctx context.Context, c *client.Client) (wire.Result, error) { return remove(c, ctx, owner, class) })
}

func setRatio(a *action) {
	d, ratio := pick(a.Rand, a.busyMachine().gpus), 1+a.IntN(3)
	a.happens("%d for %s", ratio, d)
	d.ratio = max(d.ratio, ratio)
	set := func(ratio int) {
		a.set(ratioKey(d), int64(ratio), func(ctx context.Context, c *client.Client) (wire.Result, error) {
			return c.PutInventories(ctx, d.String(), map[string]wire.Inventory{"PGPU": {Total: 1, MaxUnit: 1, AllocationRatio: float64(ratio)}})
		})
	}
	if set(ratio); ratio > 1 && a.IntN(2) == 0 && a.sleep(between(a.Rand, 5*time.Second, 30*time.Second)) {
		set(ratio - 1)
	}
}

func ratioKey(d *device) string { return "ratio of " + d.String() }

func apply(a *action) {
	a.happens("the licence pool and the machines' aggregates")
	a.logf("apply: %v", a.command(a.admin, a.applyFile))
}

// writeLedger raises the ledger's total. The generation keeps a late request from lowering it.
func (l *lab) writeLedger() {
	l.ledgerSent++
	total, sent := l.ledgerSent, time.Now()
	written := false
	_ = l.command(l.admin, func(ctx context.Context, c *client.Client) error { // only an acknowledged write counts
		p, err := c.Provider(ctx, ledger)
		if err != nil || p.Inventories[ledgerClass].Total >= total {
			return err
		}
		_, err = c.PutInventories(ctx, ledger, map[string]wire.Inventory{ledgerClass: {Total: total}}, client.IfGeneration(p.Generation))
		written = err == nil
		return err
	})
	if written && sent.After(l.restoredAt) {
		l.ledgerStored = max(l.ledgerStored, total)
	}
}

func backUpAndRestore(a *action) {
	var backup bytes.Buffer
	stored, restores, began := a.ledgerStored, a.restoredAt, time.Now()
	if a.command(a.admin, func(ctx context.Context, c *client.Client) error { return c.Backup(ctx, &backup) }) != nil {
		return
	}
	if !a.restoredAt.Equal(restores) {
		stored = 0
	}
	age, downtime := between(a.Rand, 0, 30*time.Second), between(a.Rand, 0, 2*lease)
	a.sleep(age)
	a.maintain(func() {
		if a.accountChanges.since(began) {
			return
		}
		a.restoring = true
		defer func() { a.restoring = false }()
		a.happens("a backup that is %v old, after %v without nodes", age, downtime)
		a.restore(backup.Bytes(), downtime, func() { a.ledgerStored = stored })
	})
}

func addNode(a *action) {
	a.maintain(func() {
		if n := pickIf(a.Rand, a.nodes, func(n *node) bool { return !n.member }); n != nil {
			a.happens("%s", n.name)
			n.member = true
			n.startServer(0)
		}
	})
}

func removeNode(a *action) {
	a.maintain(func() {
		if len(a.members()) < maxNodes {
			return
		}
		n := pick(a.Rand, a.members())
		if a.removals++; a.plan.nodes < maxNodes { // most of the clients' endpoints must stay
			n = a.nodes[maxNodes-1]
		}
		a.happens("%s", n.name)
		for a.sleep(time.Second) {
			err := a.command(a.admin, func(ctx context.Context, c *client.Client) error { return c.RemoveMember(ctx, n.name) })
			if a.logf("removal: %v", err); err == nil || client.CodeOf(err) == wire.CodeMemberNotFound {
				break
			}
		}
		n.member = false
		a.stopNodes([]*node{n}, false)
		must(os.RemoveAll(n.dataDir()))
	})
}

// replaceDirectory cuts the power of one of three nodes, and starts it with other data.
func (a *action) replaceDirectory(n *node, replace func()) {
	a.stopNodes([]*node{n}, true)
	must(os.RemoveAll(n.dataDir()))
	replace()
	a.sleep(between(a.Rand, 0, lease))
	n.startServer(0)
}

func replaceNode(a *action) {
	a.maintain(func() {
		if len(a.members()) == maxNodes {
			n := a.anyNode()
			a.happens("%s", n.name)
			a.replaceDirectory(n, func() {})
		}
	})
}

func oldDirectory(a *action) {
	n, age := pick(a.Rand, a.members()), between(a.Rand, time.Second, 30*time.Second)
	saved, err := os.MkdirTemp(a.dir, "copy")
	must(err)
	a.exclusively(func() {
		a.unlocked(synctest.Wait) // so that nothing is written during the copy
		if n.member {
			must(os.CopyFS(saved, os.DirFS(n.dataDir())))
		}
	})
	taken := time.Now()
	a.sleep(age)
	a.maintain(func() {
		// A directory from before a restore belongs to another cluster.
		if len(a.members()) == maxNodes && taken.After(a.restoredAt) {
			a.happens("%s gets its directory of %v ago", n.name, age)
			a.replaceDirectory(n, func() { must(os.Rename(saved, n.dataDir())) })
		}
	})
}

func (a *action) failGPU(fault func(*device) *outage) {
	d, length := pick(a.Rand, a.busyMachine().gpus), between(a.Rand, 2*time.Second, 40*time.Second)
	a.happens("%s for %v", d, length)
	defer fault(d).begin()()
	for _, p := range d.processes() {
		if p.job == nil { // a job's command hangs instead
			d.machine.endProcess(p)
		}
	}
	a.sleep(length)
}

func slowDriver(a *action) {
	m, length := a.busyMachine(), between(a.Rand, 5*time.Second, 30*time.Second)
	m.driverDelay = between(a.Rand, time.Second, 7*time.Second)
	a.happens("%s takes %v, for %v", m.name, m.driverDelay, length)
	defer m.slow.begin()()
	a.sleep(length)
	delay := m.driverDelay
	m.driverDelay = driverTime
	a.sleep(delay)
}

func (a *action) cutMachine(length time.Duration) {
	m := a.busyMachine()
	a.happens("%s for %v", m.name, length)
	defer m.unreachable.begin()()
	defer a.cut(m.name)()
	if a.sleep(length); time.Since(m.unreachable.began) > longestAbsence {
		for _, j := range filter(a.jobs, func(j *labJob) bool { return j.machine == m && j.waiting() }) {
			j.queued = time.Now().Add(reconnection)
		}
	}
}

func cutMachineForMinutes(a *action) {
	a.cutMachine(pick(a.Rand, []time.Duration{70 * time.Second, 70 * time.Second, 2 * time.Minute, 9 * time.Minute}))
}

func rebootMachine(a *action) {
	m, length := a.busyMachine(), between(a.Rand, time.Second, 3*lease)
	if !m.on {
		return
	}
	a.happens("%s for %v", m.name, length)
	defer m.unreachable.begin()()
	heal := a.cut(m.name)
	m.powerOff()
	alive := a.sleep(length)
	if heal(); !alive {
		return
	}
	m.boot()
	if j := a.newJob(); a.IntN(2) == 0 { // as from a service that starts at boot
		j.machine, j.gpus = m, 1
		a.submit(j)
		a.logf("at boot: %s", j.describe())
	}
}

// anyNode prefers the leader.
func (a *action) anyNode() *node { return pick(a.Rand, append(a.members(), a.leader())) }

func (a *action) cutNode(length time.Duration) {
	n := a.anyNode()
	a.happens("%s for %v", n.name, length)
	defer a.faults.begin()()
	defer a.lossy.begin()()
	defer a.cut(n.name)()
	a.sleep(length)
}

func lossyNetwork(a *action) {
	conditions := simnet.Conditions{MaxDelay: between(a.Rand, 0, 300*time.Millisecond), Loss: a.Float64() * 0.3, Duplicate: a.Float64() * 0.5}
	length := between(a.Rand, 2*time.Second, 15*time.Second)
	a.happens("%+v for %v", conditions, length)
	defer a.faults.begin()()
	defer a.lossy.begin()()
	a.network.SetConditions(conditions)
	a.sleep(length / 2)
	a.network.ResetStreams(a.anyNode().peerAddr())
	a.sleep(length / 2)
	a.network.SetConditions(normalNetwork)
}

func election(a *action) {
	a.maintain(func() {
		if to := pickIf(a.Rand, a.members(), func(n *node) bool { return n != a.leader() }); to != nil {
			a.happens("%s", to.name)
			a.logf("transfer: %v", a.command(a.admin, func(ctx context.Context, c *client.Client) error { return c.TransferLeadership(ctx, to.name) }))
		}
	})
}

func (a *action) restart(all, powerCut bool) {
	a.maintain(func() {
		nodes, length := a.members(), between(a.Rand, 0, 3*lease)
		if !all {
			nodes = []*node{a.anyNode()}
		}
		a.happens("%s for %v", nodeNames(nodes), length)
		a.stopNodes(nodes, powerCut)
		a.sleep(length)
		for _, n := range nodes {
			n.startServer(0)
		}
	})
}

func wrongClock(a *action) {
	n, length := a.anyNode(), between(a.Rand, 5*time.Second, 40*time.Second)
	by := pick(a.Rand, []time.Duration{-time.Hour, -20 * time.Second, 20 * time.Second, time.Hour})
	a.happens("%s is off by %v for %v", n.name, by, length)
	a.wrongClocks++
	n.skew.Add(int64(by))
	a.sleep(length)
	n.skew.Add(-int64(by))
}
