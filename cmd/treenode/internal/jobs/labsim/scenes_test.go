package labsim

import (
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// This file sets up what single events seldom do by chance. A scene only acts; the usual checks judge it.

// scenes has the scenes, of which each history plays one early and one late.
var scenes = []event{
	{"gap before a large job", 3, 1, gapBeforeLargeJob},
	{"newcomer behind a sweep", 1, 1, newcomerBehindSweep},
	{"nested run behind a large job", 1, 1, nestedBehindLargeJob},
	{"large job behind a cordon", 1, 1, largeJobBehindCordon},
	{"rush under a limit", 5, 1, rushUnderLimit},
	{"rush under a longest duration", 2, 1, rushUnderDuration},
	{"rush for licences", 3, 1, rushForLicences},
	{"rush for CPUs", 1, 1, rushForCPUs},
	{"rush for shared GPUs", 1, 1, rushForSharedGPUs},
	{"queue at a busy GPU", 1, 1, queueAtBusyGPU},
	{"rejection that is not heard", 1, 1, unheardRejection},
}

// lastScenes come after the other events.
var lastScenes = []event{
	{"jobs on a claim", 1, 1, jobsOnClaim},
	{"absence across an election", 1, 1, absenceAcrossElection},
}

var (
	backfillEvent   = event{"extension of a backfill", 1, 1, extendBackfill}
	lostCPUsEvent   = event{"CPUs of a job without its claim", 1, 1, lostCPUs}
	longOutageEvent = event{"long outage", 1, 1, longOutage}
	upgradeEvent    = event{"upgrade", 1, 1, upgrade}
)

// A seventh of the histories each have a long outage, an upgrade, and the extension of a backfill. Seeds take turns,
// so that every run has its share.
const seedCycle, longOutageSeed, upgradeSeed, backfillSeed = 7, 0, 3, 5

// Another seventh has a job that loses the claim of its CPUs.
const lostCPUsSeed = 2

func (p *plan) addScenes() {
	const stream = 1 << 17
	r := newRandom(p.seed, stream)
	enabled, end := subset(r, scenes), p.steps[len(p.steps)-1].at
	p.steps = append(p.steps,
		step{at: between(r, 0, 3*time.Second), event: pick(r, enabled), stream: stream + 1},
		step{at: end + between(r, 0, 10*time.Second), event: pick(r, enabled), stream: stream + 2})
	if r.IntN(2) == 0 {
		p.steps = append(p.steps, step{at: end + 15*time.Second, event: pick(r, subset(r, lastScenes)), stream: stream + 4})
	}
	switch p.seed % seedCycle {
	case longOutageSeed:
		p.steps = append(p.steps, step{at: between(r, 0, end+time.Second), event: &longOutageEvent, stream: stream + 3})
	case lostCPUsSeed:
		p.steps = append(p.steps, step{at: between(r, 0, 3*time.Second), event: &lostCPUsEvent, stream: stream + 3})
	case upgradeSeed:
		p.steps = append(p.steps, step{event: &upgradeEvent, stream: stream + 3, needed: true})
	}
}

// firstScenes need an idle machine. They are keyed by the seed's place in seedCycle.
var firstScenes = map[uint64]*event{
	0:            {"claim beyond a limit", 1, 1, claimBeyondLimit},
	2:            {"release before the start", 1, 1, releaseBeforeStart},
	backfillSeed: &backfillEvent,
	6:            {"extension under a job", 1, 1, extendUnderJob},
}

// addFirstScene begins some histories with one of firstScenes, and delays their other steps.
func (p *plan) addFirstScene() {
	scene := firstScenes[p.seed%seedCycle]
	if scene == nil {
		return
	}
	for i := range p.steps {
		p.steps[i].at += 3 * time.Second
	}
	p.steps = append(p.steps, step{event: scene, stream: 1 << 18})
}

// sceneMachine returns the last machine, which is the largest and on which few other jobs run.
func (a *action) sceneMachine() *machine { return a.machines[len(a.machines)-1] }

func (a *action) sceneJob(gpus int64, length, limit time.Duration) *labJob {
	j := a.newJob()
	j.machine, j.gpus, j.length, j.limit = a.sceneMachine(), gpus, length, limit
	return j
}

func (a *action) wholeMachine() int64 { return int64(len(a.sceneMachine().gpus)) }

// claimBeside makes a timed claim while the scene goes on.
func (a *action) claimBeside(user *person, m *machine) {
	claims := &action{a.lab, newRandom(a.seed, a.Uint64()), timedClaimEvent}
	a.background(func() { claims.claimOn(user, m) })
}

// rush submits several short jobs, which adjust sets up.
func (a *action) rush(adjust func(*labJob)) {
	for range 5 + a.IntN(4) {
		j := a.sceneJob(1, between(a.Rand, 4*time.Second, 15*time.Second), pick(a.Rand, []time.Duration{0, 0, seconds(a.Rand, 5, 30)}))
		if a.IntN(8) == 0 {
			j.wait = pick(a.Rand, []time.Duration{0, seconds(a.Rand, 1, 10)})
		}
		adjust(j)
		a.run(j)
		a.sleep(between(a.Rand, 100*time.Millisecond, 1500*time.Millisecond))
	}
}

func gapBeforeLargeJob(a *action) {
	first := a.sceneJob(1, time.Minute, seconds(a.Rand, 20, 35))
	a.run(first)
	a.sleep(time.Second)
	a.run(a.sceneJob(a.wholeMachine(), 5*time.Second, 0))
	a.sleep(seconds(a.Rand, 1, 4))
	for range 3 {
		short := a.sceneJob(1, 30*time.Second, pick(a.Rand, []time.Duration{0, 5 * time.Second, seconds(a.Rand, 5, 35), seconds(a.Rand, 5, 35)}))
		if a.IntN(3) == 0 {
			a.claimBeside(short.user, short.machine)
		} else {
			a.run(short)
		}
		if a.sleep(time.Second) && short.running() && a.IntN(2) == 0 {
			a.extend(&short.request, short.consumer, seconds(a.Rand, 10, 60))
		}
	}
}

func newcomerBehindSweep(a *action) {
	template := a.sceneJob(1, 6*time.Second, 0)
	for range 3 * a.wholeMachine() {
		j := *template
		a.run(&j)
		a.sleep(100 * time.Millisecond)
	}
	a.sleep(seconds(a.Rand, 3, 10))
	a.run(a.sceneJob(1, 2*time.Second, 0))
}

func nestedBehindLargeJob(a *action) {
	outer := a.sceneJob(a.Int64N(2), 30*time.Second, 0)
	outer.cpus = 1
	a.run(outer)
	a.sleep(time.Second)
	large := a.sceneJob(a.wholeMachine(), 2*time.Second, 0)
	large.cpus = cpus
	a.run(large)
	for range 2 {
		if a.sleep(2*time.Second) && outer.running() {
			inner := a.sceneJob(pick(a.Rand, []int64{1, 1, a.wholeMachine()}), 2*time.Second, 0)
			inner.outer, inner.user = outer, outer.user
			a.run(inner)
		}
	}
}

func largeJobBehindCordon(a *action) {
	m := a.sceneMachine()
	key := a.cordonOf(pick(a.Rand, []string{m.name, m.gpus[0].String(), m.gpus[0].String()}))
	a.happens("%s", key)
	_ = a.set(key, 1)
	defer a.set(key, 0)
	a.run(a.sceneJob(a.wholeMachine(), 5*time.Second, 0))
	a.claimBeside(pick(a.Rand, a.people), m)
	a.rush(func(*labJob) {})
	a.sleep(seconds(a.Rand, 0, 8))
}

// rushUnderLimit lets a few people claim more than a limit allows, on all machines.
func rushUnderLimit(a *action) {
	user, class := pick(a.Rand, a.people), pick(a.Rand, []string{gpuClass, gpuClass, gpuClass, cpuClass, licenceClass})
	limit := 1 + a.Int64N(3)
	if class == licenceClass {
		limit = 1
	}
	own, project, every := a.userLimit(user.name, class), a.projectLimit(user.projects[len(user.projects)-1], class), a.userLimit(wire.EveryUser, class)
	for i, key := range pick(a.Rand, [][]string{{own}, {project}, {project}, {every}, {every, own}, {own, project}}) {
		a.happens("%s is %d", key, limit+int64(i))
		_ = a.set(key, limit+int64(i))
		defer a.set(key, 0)
	}
	a.rush(func(j *labJob) {
		j.user = pick(a.Rand, []*person{user, user, j.user})
		j.machine = pick(a.Rand, append([]*machine{j.machine, j.machine}, a.machines...))
		j.licence = class == licenceClass
		if class == cpuClass {
			j.gpus, j.cpus = a.Int64N(2), 1+a.Int64N(limit)
		} else if a.IntN(3) == 0 {
			j.gpus = min(2, int64(len(j.machine.gpus)))
		}
		if a.IntN(3) == 0 {
			a.claimBeside(user, j.machine)
		}
	})
	a.sleep(seconds(a.Rand, 5, 25))
}

// claimBeyondLimit names more GPUs than a project may hold. Only the store checks the limit, because
// the claim needs no search and nobody waits.
func claimBeyondLimit(a *action) {
	user, m := pick(a.Rand, a.people), a.sceneMachine()
	if len(m.gpus) < 2 {
		return
	}
	key := a.projectLimit(user.account().project, gpuClass)
	_ = a.set(key, 1)
	defer a.set(key, 0)
	c := a.newClaim(user, m)
	c.gpus, c.named = 2, m.gpus[:2]
	a.claim(c)
}

func rushUnderDuration(a *action) {
	user, longest := pick(a.Rand, a.people), 15+a.Int64N(20)
	key := a.userLimit(pick(a.Rand, []string{user.name, wire.EveryUser}), wire.DurationClass)
	a.happens("%s is %d", key, longest)
	_ = a.set(key, longest)
	defer a.set(key, 0)
	a.claimBeside(user, a.busyMachine())
	a.rush(func(j *labJob) {
		j.user, j.length = pick(a.Rand, []*person{user, user, j.user}), pick(a.Rand, []time.Duration{j.length, time.Minute})
		j.machine = pick(a.Rand, append([]*machine{j.machine}, a.machines...))
		j.hangs = a.IntN(5) == 0
	})
	for range 3 {
		extend(a)
		a.sleep(seconds(a.Rand, 1, 10))
	}
}

func rushForLicences(a *action) {
	a.rush(func(j *labJob) {
		j.machine, j.licence = pick(a.Rand, a.machines), a.IntN(5) > 0
		if a.IntN(2) == 0 {
			j.gpus, j.cpus = 0, 1
		}
	})
}

func rushForCPUs(a *action) {
	a.rush(func(j *labJob) {
		j.gpus = a.Int64N(2)
		j.cpus = 1 - j.gpus + a.Int64N(cpus)
	})
}

// lostCPUs takes the claim from a job for whose CPUs others wait.
func lostCPUs(a *action) {
	first := a.sceneJob(a.Int64N(2), time.Minute, 0)
	first.cpus = cpus - a.Int64N(2)
	a.run(first)
	for _, amount := range []int64{2, 1} {
		a.sleep(time.Second)
		j := a.sceneJob(a.Int64N(2), 10*time.Second, 0)
		j.cpus = amount
		a.run(j)
	}
	a.sleep(time.Second)
	switch {
	case !hasOwnClaim(first):
	case a.IntN(2) == 0:
		a.release(a.admin, &first.request, first.consumer)
	default:
		a.cutMachine(first.machine, lease+seconds(a.Rand, 2, 6))
	}
}

func rushForSharedGPUs(a *action) {
	for _, d := range a.sceneMachine().gpus[:1+a.IntN(2)] {
		_ = a.set(a.ratioOf(d), 2)
	}
	a.rush(func(j *labJob) { j.gpus = pick(a.Rand, []int64{1, 1, 2, a.wholeMachine()}) })
}

// queueAtBusyGPU lets the first waiting claim get a GPU on which a program has started unnoticed.
func queueAtBusyGPU(a *action) {
	first := a.sceneJob(a.wholeMachine(), 6*time.Second, 0)
	a.run(first)
	for range 3 {
		a.sleep(time.Second)
		a.run(a.sceneJob(a.wholeMachine(), 2*time.Second, 0))
	}
	a.run(a.sceneJob(1, 2*time.Second, 0))
	a.compute(first.user, first.machine.gpus[0], seconds(a.Rand, 5, 20))
}

// unheardRejection sets and removes a limit that a waiting claim exceeds, while its machine is cut off.
func unheardRejection(a *action) {
	a.run(a.sceneJob(1, time.Minute, 0))
	a.sleep(time.Second)
	first := a.sceneJob(a.wholeMachine(), 2*time.Second, 0)
	a.run(first)
	a.sleep(time.Second)
	a.run(a.sceneJob(a.wholeMachine(), 2*time.Second, 0))
	a.sleep(time.Second)
	a.background(func() {
		key := a.userLimit(first.user.name, gpuClass)
		_ = a.set(key, zeroLimit)
		a.sleep(2 * time.Second)
		_ = a.set(key, 0)
	})
	a.cutMachine(first.machine, between(a.Rand, 2*lease, 3*lease))
}

// sceneClaim makes a timed claim of one GPU.
func (a *action) sceneClaim(user *person, length, wait time.Duration) *timedClaim {
	c := a.newClaim(user, a.sceneMachine())
	c.limit, c.wait = length, wait
	return (&action{a.lab, a.Rand, timedClaimEvent}).claim(c)
}

// jobsOnClaim runs jobs in turn on one claim, of which the last meets its end.
func jobsOnClaim(a *action) {
	if a.IntN(2) == 0 {
		for _, d := range a.sceneMachine().gpus {
			_ = a.set(a.ratioOf(d), 2)
		}
	}
	c := a.sceneClaim(pick(a.Rand, a.people), seconds(a.Rand, 30, 45), 30*time.Second)
	for _, limit := range []time.Duration{seconds(a.Rand, 3, 8), pick(a.Rand, []time.Duration{0, time.Minute})} {
		if j := a.sceneJob(0, time.Minute, limit); c.held() {
			j.user, j.claim, j.hangs = c.user, c, false
			a.run(j)
			a.sleep(time.Second)
		}
	}
	if a.sleep(seconds(a.Rand, 10, 20)) && c.held() && a.IntN(2) == 0 {
		a.extend(&c.request, c.consumer, seconds(a.Rand, 3, 30))
	}
	for c.held() && a.sleep(time.Second) { //nolint:revive // the condition waits
	}
}

// extendBackfill lets a job or a timed claim fill a gap, and then asks for more time.
func extendBackfill(a *action) {
	a.sceneClaim(pick(a.Rand, a.people), 25*time.Second, 0)
	large := a.sceneJob(a.wholeMachine(), 2*time.Second, 0) // its user's later claims are behind it in either order
	a.run(large)
	a.sleep(time.Second)
	var r *request
	var consumer string
	if a.IntN(2) == 0 {
		c := a.sceneClaim(large.user, seconds(a.Rand, 5, 25), 2*time.Second)
		r, consumer = &c.request, c.consumer
	} else {
		j := a.sceneJob(1, time.Minute, seconds(a.Rand, 3, 15))
		j.user = large.user
		a.run(j)
		a.sleep(time.Second)
		r, consumer = &j.request, j.consumer
	}
	if consumer != "" {
		a.extend(r, consumer, seconds(a.Rand, 15, 50))
	}
}

// absenceAcrossElection keeps a waiting claim away until well after a new leader has formed the queue.
func absenceAcrossElection(a *action) {
	a.run(a.sceneJob(a.wholeMachine(), time.Minute, 0))
	for _, m := range []*machine{a.sceneMachine(), a.sceneMachine(), a.machines[0], a.machines[0]} {
		a.sleep(500 * time.Millisecond)
		j := a.sceneJob(int64(len(m.gpus)), 45*time.Second, 0)
		j.machine = m
		a.run(j)
	}
	a.background(func() { a.maintain(func() { a.restart([]*node{a.leader()}, false, 0) }) })
	a.cutMachine(a.sceneMachine(), between(a.Rand, 25*time.Second, 35*time.Second))
}

// fillSceneMachine leaves a timed claim, a job and some waiting claims in flight.
func (a *action) fillSceneMachine(length time.Duration) {
	a.sceneClaim(pick(a.Rand, a.people), 80*time.Second, 0)
	a.run(a.sceneJob(1, length, pick(a.Rand, []time.Duration{0, length.Truncate(time.Second)})))
	for range 2 {
		a.sleep(500 * time.Millisecond)
		a.run(a.sceneJob(a.wholeMachine(), 3*time.Second, pick(a.Rand, []time.Duration{0, 10 * time.Second})))
	}
	a.sleep(500 * time.Millisecond)
	a.run(a.sceneJob(1, 3*time.Second, 5*time.Second))
	a.sleep(time.Second)
}

// longOutage cuts off a machine or stops all nodes, for nearly as long as a waiting claim keeps its place.
func longOutage(a *action) {
	length := between(a.Rand, 5*time.Minute, longestAbsence-30*time.Second)
	a.fillSceneMachine(length + time.Minute)
	a.met[metLongOutage] = a.inFlight()["job"] || a.inFlight()["queued"]
	switch a.IntN(5) {
	case 0, 1:
		a.cutMachine(a.sceneMachine(), length)
	case 2:
		a.maintain(func() { a.restart(a.members(), a.IntN(2) == 0, length) })
	default:
		a.maintain(func() { a.blackout(a.sceneMachine(), length) })
	}
}

// blackout cuts the power of all nodes and, a second later, of a machine. Sometimes an administrator then releases
// the claims of the dead jobs, before their leases run out.
func (a *action) blackout(m *machine, length time.Duration) {
	a.background(func() {
		if !a.sleep(time.Second) || !m.on {
			return
		}
		defer m.unreachable.begin()()
		heal := a.cut(m.name)
		m.powerOff()
		alive := a.sleep(length)
		heal()
		if alive {
			m.boot()
		}
	})
	a.restart(a.members(), true, length)
	if a.IntN(2) == 0 {
		return
	}
	for _, j := range a.jobs {
		if j.machine == m && j.lostPower && j.claim == nil && a.journal.latest().claims[j.consumer] != nil {
			a.release(a.admin, &j.request, j.consumer)
		}
	}
}

// upgrade restarts the nodes one by one, as a rolling upgrade does.
func upgrade(a *action) {
	a.fillSceneMachine(80 * time.Second)
	a.sleep(between(a.Rand, 0, 15*time.Second))
	if a.IntN(4) == 0 {
		a.releaseCutOff()
	}
	a.maintain(func() {
		for _, n := range a.members() {
			a.restart([]*node{n}, false, between(a.Rand, 0, 2*time.Second))
			a.awaitHealthy()
			met := a.inFlight()
			a.met[metUpgrade] = a.met[metUpgrade] || (met["job"] && met["queued"] && met["claim"])
		}
	})
}
