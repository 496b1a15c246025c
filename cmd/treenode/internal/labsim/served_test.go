package labsim

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file checks Served: who may pass a waiter, and that no GPU idles without a reason.

// queueEvents set up what single jobs seldom do by chance. They have a random stream of their own.
var queueEvents = []event{
	{"gap before a large job", 2, 1, gapBeforeLargeJob},
	{"newcomer behind a sweep", 1, 1, newcomerBehindSweep},
	{"nested run behind a large job", 1, 1, nestedBehindLargeJob},
}

func (p *plan) addQueueStep() {
	const stream = 1 << 17
	if r := newRandom(p.seed, stream); r.IntN(2) == 0 {
		p.steps = append(p.steps, step{at: between(r, 0, 3*time.Second), event: pick(r, subset(r, queueEvents)), stream: stream + 1})
	}
}

// sceneJob returns a job for the last of the largest machines, on which few others run.
func (a *action) sceneJob(gpus int64, length, limit time.Duration) *labJob {
	j := a.newJob()
	j.gpus, j.length, j.limit = gpus, length, limit
	for i, m := range a.machines {
		if i == 0 || len(m.gpus) >= len(j.machine.gpus) {
			j.machine = m
		}
	}
	return j
}

func gapBeforeLargeJob(a *action) {
	first := a.sceneJob(1, time.Minute, seconds(a.Rand, 30, 40))
	a.run(first)
	a.sleep(time.Second)
	a.run(a.sceneJob(int64(len(first.machine.gpus)), 5*time.Second, 0))
	a.sleep(4 * time.Second)
	short := a.sceneJob(1, 2*time.Minute, pick(a.Rand, []time.Duration{0, time.Minute, 5 * time.Second, seconds(a.Rand, 5, 35)}))
	a.run(short)
	if a.sleep(2*time.Second) && short.running() {
		a.extendJob(short, seconds(a.Rand, 10, 90))
	}
}

func newcomerBehindSweep(a *action) {
	template := a.sceneJob(1, 6*time.Second, 0)
	for range 4 * len(template.machine.gpus) {
		j := *template
		a.run(&j)
	}
	a.sleep(seconds(a.Rand, 3, 10))
	a.run(a.sceneJob(1, 2*time.Second, 0))
}

func nestedBehindLargeJob(a *action) {
	outer := a.sceneJob(a.Int64N(2), 50*time.Second, 0)
	outer.cpus = 1
	a.run(outer)
	a.sleep(time.Second)
	large := a.sceneJob(int64(len(outer.machine.gpus)), 2*time.Second, 0)
	large.cpus = cpus
	a.run(large)
	if a.sleep(2*time.Second) && outer.running() {
		inner := a.sceneJob(1, 2*time.Second, 0)
		inner.outer, inner.user = outer, outer.user
		a.run(inner)
	}
}

// goesFirst reports whether the lab's order puts j before other.
func (j *labJob) goesFirst(other *labJob) bool {
	if !j.lab.fair || j.user == other.user {
		return j.cameBefore(other)
	}
	return j.waiting() && !j.released && time.Since(j.queued) > rounding && j.user.hasHadLess(j.lab, other.user)
}

// hasHadLess reports whether p has certainly held GPUs for less time than other. A fault makes that
// uncertain, because claims then end and resume unseen.
func (p *person) hasHadLess(l *lab, other *person) bool {
	if l.faults.since(l.start) || slices.ContainsFunc(l.machines, func(m *machine) bool { return m.unreachable.since(l.start) }) {
		return false
	}
	most, least := time.Duration(0), l.observer.worked[other.name]
	for _, j := range l.jobs {
		switch end := time.Now(); {
		case j.user == other:
			least -= time.Duration(j.gpus) * sampleInterval
		case j.user != p:
		case j.killed || j.interrupted: // it may have left a claim behind
			most += time.Duration(j.gpus) * (end.Sub(j.submitted) + rounding)
		case !j.granted.IsZero():
			most += time.Duration(j.gpus) * (earlier(end, j.ended).Sub(j.firstGranted) + rounding)
		}
	}
	for _, c := range l.claims {
		switch c.user {
		case other:
			least -= sampleInterval
		case p:
			most += time.Since(c.sent)
		}
	}
	return most+rounding < least
}

func (j *labJob) mayHaveLongestDuration() bool {
	return j.lab.tightest[limitKey(j.user.name, wire.DurationClass)] > 0
}

// mayBackfillBefore reports whether j may fit a gap that is too short for first.
func (j *labJob) mayBackfillBefore(first *labJob) bool {
	return j.mayHaveLongestDuration() || j.limit > 0 && (first.limit == 0 || first.limit+first.grace > j.limit+j.grace)
}

// wantsOnlyGPUs reports whether a waiter that is present depends on nothing but the GPUs of its machine.
func (j *labJob) wantsOnlyGPUs() bool {
	return j.waiting() && j.gpus > 0 && j.cpus == 0 && !j.licence && !j.limited() && !j.barredSince(time.Now()) && j.refusedAt.IsZero()
}

// machineSample is what a sample shows of a machine whose GPUs are all in service and not shared.
type machineSample struct {
	free     int64
	reserved map[string]int64 // by the ID of the waiting claim
	idle     int64            // free or reserved
	// firstEnd is the earliest declared end of a claim, or the present if one has none.
	firstEnd time.Time
}

func (l *lab) sampleOf(m *machine) (s machineSample, ok bool) {
	s.reserved = map[string]int64{}
	for _, d := range m.gpus {
		entries := l.observer.entries(d)
		if d.ratio > 1 || !d.works() || len(entries) != 1 || entries[0].Reason != "" || entries[0].Unclaimed != nil {
			return s, false
		}
		switch g := entries[0]; g.State {
		case wire.GPUFree:
			s.free, s.idle = s.free+1, s.idle+1
		case wire.GPUReserved:
			s.reserved[g.Reservation.ID]++
			s.idle++
		case wire.GPUClaimed:
			end := time.Now()
			if g.Holder.Until != nil {
				end = end.Add(g.Holder.Until.Sub(l.observer.status.Now))
			}
			s.firstEnd = earlier(s.firstEnd, end)
		default:
			return s, false
		}
	}
	return s, m.unreachable.active+m.slow.active == 0
}

// compareServed checks the idle GPUs of a machine against its waiters.
func (l *lab) compareServed(m *machine) {
	s, ok := l.sampleOf(m)
	waiters := filter(l.jobs, func(j *labJob) bool { return j.machine == m && j.waiting() })
	// A waiter for other resources keeps only some GPUs, for a time that the sample does not show.
	simple := ok && !slices.ContainsFunc(waiters, func(j *labJob) bool { return j.cpus > 0 || j.licence })
	patience := m.lag() + absence
	for _, j := range waiters {
		queue := l.observer.status.Queue.Claims
		at := slices.IndexFunc(queue, func(q wire.QueuedClaim) bool { return q.Command == j.name })
		if !simple || at < 0 || !j.wantsOnlyGPUs() {
			j.reservingSince = time.Time{}
		} else if j.reservingSince.IsZero() || l.faults.since(j.reservingSince) {
			j.reservingSince = time.Now()
		}
		if !ok || at < 0 {
			continue
		}
		if kept := s.reserved[queue[at].ID]; kept > j.gpus {
			l.differs(served, brief, "%s waits for %d GPUs, and %d are reserved for it", j, j.gpus, kept)
		}
		switch fits := s.idle >= j.gpus; {
		case !j.wantsOnlyGPUs():
		case queue[at].Reason == wire.BecauseOutOfService || queue[at].Reason == wire.BecauseLimit || queue[at].Reason == wire.BecauseRoom && fits:
			l.differs(accurate, patience, "%s waits for %s, although %d GPUs are idle and none is out of service", j, queue[at].Reason, s.idle)
		case s.free >= j.gpus:
			l.differs(served, patience, "%s waits, although it fits and delays no reservation", j)
		case simple && s.free > 0:
			l.differs(served, patience, "%s waits for the whole machine, which is not reserved", j)
		case simple && fits && j.limit > 0 && l.timeIsRight() && time.Now().Add(j.limit+j.grace+rounding).Before(s.firstEnd):
			l.differs(served, brief+absence, "%s waits, although it would end before any reservation can start", j)
		case fits && j.outer != nil && j.outer.running() && l.observer.has(j.outer.consumer) && !slices.ContainsFunc(waiters, j.mayWaitFor):
			l.differs(served, patience, "%s waits for a reservation that waits for %s", j, j.outer)
		}
	}
	for _, j := range l.jobs {
		if first := j.passedFirst; j.machine == m && j.running() && first != nil && time.Now().After(j.due) && first.hasReservedSince(j.granted) && !j.othersExtended() {
			l.differs(served, brief, "%s has passed %s, and may delay it", j, first)
		}
	}
}

// mayWaitFor reports whether another waiter can start before the job that j runs in has ended.
func (j *labJob) mayWaitFor(other *labJob) bool {
	return other != j && other.gpus+j.outer.gpus <= int64(len(j.machine.gpus)) && other.cpus+j.outer.cpus <= cpus
}

// hasReservedSince reports whether the waiter must have had its whole machine reserved since before t.
func (j *labJob) hasReservedSince(t time.Time) bool {
	m, t := j.machine, t.Add(-rounding)
	return j.wantsOnlyGPUs() && j.gpus == int64(len(m.gpus)) && !j.reservingSince.IsZero() && j.reservingSince.Before(t) &&
		!j.troubled(t.Add(-reconnection)) && j.lab.timeIsRight() && !j.user.changing.since(t) &&
		!slices.ContainsFunc(j.lab.jobs, func(o *labJob) bool { return o.machine == m && o.refusedAt.After(t.Add(-2*heartbeat)) })
}

// othersExtended reports whether the end of another claim on j's machine may have moved.
func (j *labJob) othersExtended() bool {
	return slices.ContainsFunc(j.lab.jobs, func(o *labJob) bool {
		return o != j && o.machine == j.machine && (o.extended || o.mayHaveLongestDuration())
	}) || slices.ContainsFunc(j.lab.claims, func(c *timedClaim) bool { return c.machine == j.machine && (c.extended || c.latestEnd.IsZero()) })
}

// checkBackfill checks a job that has just got its claim. If it has passed a waiter for the whole machine,
// it must end before that one could start.
func (j *labJob) checkBackfill() {
	l := j.lab
	j.passedFirst = nil
	i := slices.IndexFunc(l.jobs, func(first *labJob) bool {
		return first.machine == j.machine && first.gpus > j.gpus && first.goesFirst(j) && first.hasReservedSince(j.granted)
	})
	stray := slices.ContainsFunc(j.machine.processes, func(p *process) bool { return p.job == nil })
	if i < 0 || stray || j.gpus == 0 || j.outer != nil || j.mayHaveLongestDuration() || j.othersExtended() {
		return
	}
	j.passedFirst, j.due = l.jobs[i], j.granted
	for _, o := range l.jobs {
		if o != j && o.machine == j.machine && o.limit > 0 && o.claim == nil && o.state != lifecycle.Waiting && !o.granted.IsZero() {
			j.due = later(j.due, later(o.granted, o.started).Add(o.limit+o.grace))
		}
	}
	for _, c := range filter(l.claims, func(c *timedClaim) bool { return c.machine == j.machine }) {
		j.due = later(j.due, c.latestEnd)
	}
	l.counts[countBackfilled]++
	// The next samples give the verdict, because they may show that the waiter had just lost its reservation.
	if j.due = j.due.Add(2 * rounding); j.limit == 0 || j.granted.Add(j.limit+j.grace).After(j.due) {
		j.due = j.granted
	}
}
