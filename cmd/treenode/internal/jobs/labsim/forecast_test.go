package labsim

import (
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file compares expected starts with real starts. It keeps a forecast until the first end or start of a claim that the
// forecast expects. If no claim has arrived, left, been extended or ended early by then, exactly the predicted claims must
// start. Later starts are compared with later forecasts, so that the cluster's delays do not add up.

const (
	// endError is how far from its declared end a claim may end, and still count as punctual.
	endError = time.Second
	// forecastMargin is how far apart two times must be for the cluster's delays not to change their order.
	forecastMargin = 2 * atOnce
	// turnTime is what each GPU adds to a score for the rest of a round.
	turnTime = 10 * time.Minute
)

// forecast is the queue of one sample.
type forecast struct {
	taken time.Time
	entry *entry
	// starts has each waiting claim's expected start, or never.
	starts map[*request]tree.Time
	// next is the earliest expected start or declared end. due is the same moment in real time.
	next tree.Time
	due  time.Time
	// tooClose is the result of isClose. Such a forecast is only counted, and is not judged.
	tooClose bool
}

func expectedStart(q wire.QueuedClaim) tree.Time {
	if q.ExpectedStart == nil {
		return never
	}
	return tree.Time(q.ExpectedStart.UnixMicro())
}

// compareForecast checks the order of the current sample's expected starts, and follows the kept forecast.
func (l *lab) compareForecast() {
	o := &l.observer
	var latest tree.Time
	for _, q := range o.status.Queue.Claims {
		if start := expectedStart(q); start < latest {
			l.differs(accurate, l.queueLag(), "%s is listed after a claim that is expected to start later", l.queuedRequest(q))
		} else if start != never {
			latest = start
		}
	}
	if f := o.forecast; f != nil && !f.isUndisturbed(l) {
		o.forecast = nil
	}
	if f := o.forecast; f != nil && time.Since(f.due) > atOnce+l.driftSince(f.taken) {
		f.compareStarts(l)
		o.forecast = nil
	}
	if o.forecast == nil {
		o.forecast = l.newForecast()
	} else if o.forecast.tooClose {
		if next := l.newForecast(); next != nil && !next.tooClose {
			o.forecast = next
		}
	}
}

// newForecast returns the forecast of the current sample. It returns nil if there is no next step, or if something may
// disturb that step.
func (l *lab) newForecast() *forecast {
	s := &l.observer.sample
	o := queueState{s.entry.facts, l, tree.Time(s.status.Now.UnixMicro())}
	f := &forecast{taken: l.observer.lastAt, entry: s.entry, starts: map[*request]tree.Time{}, next: never}
	for _, q := range s.status.Queue.Claims {
		if q.Cause == wire.WaitingForTurn {
			return nil
		}
		f.starts[l.queuedRequest(q)] = expectedStart(q)
		f.next = min(f.next, expectedStart(q))
	}
	for _, c := range o.claims {
		if c.end != 0 {
			f.next = min(f.next, c.end)
		}
	}
	// The forecast may be half a second older than the sample, and the queue's state newer than the sample's.
	settled := !l.journal.anySince(f.taken.Add(-time.Second), func(b *facts) bool { return !sameFacts(b, o.facts) })
	if len(f.starts) == 0 || f.next == never || f.next < after(o.now, endError+clockError) || !settled {
		return nil
	}
	f.due = time.Now().Add(elapsed(o.now, f.next))
	if !f.isUndisturbed(l) {
		return nil
	}
	f.tooClose = f.isClose(queueState{o.facts, l, f.next})
	return f
}

func sameHardware(a, b *facts) bool {
	return slices.Equal(a.inventories, b.inventories) && maps.Equal(a.settings, b.settings) && slices.Equal(a.admins, b.admins)
}

func sameClaim(a, b *storedClaim) bool {
	return a.end == b.end && a.hold.Lease == b.hold.Lease && a.user == b.user && a.project == b.project && maps.Equal(a.amounts, b.amounts)
}

func sameFacts(a, b *facts) bool {
	return sameHardware(a, b) && maps.EqualFunc(a.claims, b.claims, sameClaim)
}

// isClose reports whether a delay of the cluster could change what the queue decides at the forecast's next time.
func (f *forecast) isClose(o queueState) bool {
	near := func(a, b tree.Time) bool { return a != never && b != never && elapsed(a, b).Abs() < forecastMargin }
	ending := 0
	for _, c := range o.claims {
		if near(c.end, f.next) {
			ending++
		}
	}
	if ending > 1 || (ending == 1 && f.hasCloseScores(o.lab)) {
		return true
	}
	for r, start := range f.starts {
		if start != f.next && near(start, f.next) {
			return true
		}
		// Whether it may backfill depends on the ends of running claims, and of those that start with it.
		for _, c := range o.claims {
			if near(o.endOf(r), c.end) {
				return true
			}
		}
		for other, otherStart := range f.starts {
			if other == r || otherStart != f.next || maps.Equal(r.needs(), other.needs()) {
				continue
			}
			// Both ends are late by the same delay, but a job moves its end when its command starts.
			if o.endOf(r) != never && (o.endOf(r) == o.endOf(other) || (other.job != nil && near(o.endOf(r), o.endOf(other)))) {
				return true
			}
		}
	}
	return false
}

// hasCloseScores reports whether the fair order of two waiting claims changes around f.next. It also considers the scores
// that result if one of the two has had some turns.
func (f *forecast) hasCloseScores(l *lab) bool {
	const maxTurns = 8
	lead := func(a, b *request, d time.Duration) int64 {
		at := after(f.next, d)
		return f.entry.state.GPUTime(b.user.name, at) - f.entry.state.GPUTime(a.user.name, at)
	}
	for a := range f.starts {
		for b := range f.starts {
			before, later := lead(a, b, -forecastMargin), lead(a, b, forecastMargin)
			for turns := range int64(maxTurns) {
				if added := turns * turnTime.Microseconds(); l.fair && (before > added) != (later > added) {
					return true
				}
			}
		}
	}
	return false
}

// isUndisturbed reports whether all has happened so far as the forecast supposes.
func (f *forecast) isUndisturbed(l *lab) bool {
	since := f.taken.Add(-time.Second)
	if !l.servesSince().Before(since) || !l.timeSteadySince(since) || f.entry.epoch != l.epoch {
		return false
	}
	if o := (queueState{f.entry.facts, l, f.entry.logTime}); slices.ContainsFunc(l.machines, o.withholds) || o.stoppingUntil() != 0 {
		return false // the queue may offer those GPUs earlier than the forecast assumes
	}
	for _, r := range l.allRequests() {
		if !f.isAsSupposed(r, since) {
			return false
		}
	}
	for _, e := range l.journal.since(f.taken) {
		if !sameHardware(e.facts, f.entry.facts) || !f.claimsAreAsSupposed(l, e) {
			return false
		}
	}
	return true
}

// isAsSupposed reports whether r has behaved as the forecast assumes. A request in the forecast must have waited until it
// got its claim. Any other request must have stayed out of the queue.
func (f *forecast) isAsSupposed(r *request, since time.Time) bool {
	if r.returning() {
		return false
	}
	if _, waited := f.starts[r]; !waited {
		wasAsking := r.ended.After(since) && (r.job == nil || r.job.started.IsZero())
		return !r.asking && !wasAsking && r.submitted.Before(since) && r.lastGranted.Before(since)
	}
	if !r.connectedSince().Before(since) || !r.queued.Before(since) || !r.returned.Before(since) || r.user.unsettled() {
		return false
	}
	if r.lastGranted.After(f.taken) { // a job that checks its GPUs may yet refuse them
		return r.job == nil || !r.job.checking()
	}
	return r.present()
}

// claimsAreAsSupposed reports whether e has the claims that the forecast assumes. Each earlier claim must be unchanged, or
// have ended punctually. Each new claim must belong to a request in the forecast.
func (f *forecast) claimsAreAsSupposed(l *lab, e *entry) bool {
	for id, old := range f.entry.claims {
		switch c := e.claims[id]; {
		case c == nil && (old.end != f.next || e.applied.Before(f.due.Add(-endError))):
			return false
		case c != nil && !sameClaim(old, c):
			return false
		}
	}
	for id, c := range e.claims {
		if _, waited := f.starts[l.requestNamed(c.label)]; f.entry.claims[id] == nil && !waited {
			return false
		}
	}
	return true
}

// compareStarts checks who has started, once the forecast's next time is over.
func (f *forecast) compareStarts(l *lab) {
	punctual := l.journal.since(f.due.Add(endError))[0]
	for id, c := range f.entry.claims {
		if c.end == f.next && punctual.claims[id] != nil {
			return
		}
	}
	now := l.journal.latest()
	for r := range f.starts {
		// One that has started may have ended early, or moved its end.
		if r.lastGranted.After(f.taken) {
			if c := r.claimIn(now.facts); c == nil || elapsed(c.end, r.grants[len(r.grants)-1].end).Abs() > atOnce {
				return
			}
		}
	}
	if slices.Contains(slices.Collect(maps.Values(f.starts)), f.next) {
		l.judges(subjectForecast, !f.tooClose)
	}
	if l.excused(excuseCloseTimes, f.tooClose) {
		return
	}
	tied, drift := l.excused(excuseTiedScores, f.hasCloseScores(l)), l.driftSince(f.taken)
	for r, start := range f.starts {
		started := r.lastGranted.After(f.taken)
		switch {
		case start != f.next && tied: // the order of the next round depends on microseconds
		case start != f.next && started && r.lastGranted.Before(f.due.Add(atOnce-drift)):
			l.fail(accurate, "%s has started %v after a forecast that expected no start of it for %v", r, r.lastGranted.Sub(f.taken), f.due.Sub(f.taken)+forecastMargin)
		case start != f.next:
		case !started:
			l.fail(accurate, "%s was expected to start %v ago, and still waits, although nobody has arrived, extended or ended early", r, time.Since(f.due))
		case r.lastGranted.Before(f.due.Add(-endError - clockError - drift)):
			l.fail(accurate, "%s has started %v before it was expected to, although nobody has left or ended early", r, f.due.Sub(r.lastGranted))
		default:
			l.counts[countForecasts]++
		}
	}
}

var forecastEvent = event{"line of timed claims", 1, 1, lineOfTimedClaims}

// forecastSeed selects the seventh of the histories that begin with forecastEvent.
const forecastSeed = 4

// addForecastScene begins some histories with a scene that nothing disturbs at first, and delays their other steps.
func (p *plan) addForecastScene() {
	if p.seed%seedCycle != forecastSeed {
		return
	}
	for i := range p.steps {
		p.steps[i].at += 45 * time.Second
	}
	p.steps = append(p.steps, step{event: &forecastEvent, stream: 1<<18 + 1})
}

// lineOfTimedClaims queues claims of several sizes for one machine. Unlike jobs, they end exactly when they have said.
func lineOfTimedClaims(a *action) {
	for i, seconds := range a.Perm(6) {
		c := a.newClaim(pick(a.Rand, a.people), a.sceneMachine())
		c.gpus = pick(a.Rand, []int64{1, a.wholeMachine(), 1 + a.Int64N(a.wholeMachine())})
		if i == 0 {
			c.gpus = a.wholeMachine()
		}
		c.limit, c.wait = time.Duration(8+seconds)*time.Second, 2*time.Minute
		claims := &action{a.lab, newRandom(a.seed, a.Uint64()), timedClaimEvent}
		a.background(func() { claims.claim(c) })
		a.sleep(between(a.Rand, 100*time.Millisecond, 400*time.Millisecond))
	}
}
