package labsim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file checks the guarantee Served, as docs/reference/job-behaviour.md defines it. No resource may stay idle if a
// waiting claim could have it, and no claim may overtake a waiting claim without the right to do so. The checks do not
// schedule. They require only what holds whichever devices the queue picks. So the first check assumes that other claims
// reserve all that they may, and the second assumes that they reserve only what they must.

// queueState is one state of the cluster, as a waiting claim sees it.
type queueState struct {
	*facts
	lab *lab
	now tree.Time
}

// offered reports whether the queue certainly offers the free part of an inventory. The queue withholds a refused GPU for
// up to two heartbeats, and the GPU of a released job for up to one lease.
func (o queueState) offered(s inventory) bool {
	return s.inService() && !o.wasRefused(s) && s.stoppingUntil < o.now
}

// wasRefused reports whether a job has lately refused a GPU or CPUs, or may be refusing them now.
func (o queueState) wasRefused(s inventory) bool {
	if m := pickFirst(o.lab.machines, func(m *machine) bool { return m.name == s.root }); m != nil && s.class == cpuClass {
		refusing := slices.ContainsFunc(o.lab.jobs, func(j *labJob) bool { return j.alive() && j.lacksCPUs == m })
		return refusing || time.Since(m.cpusRefused) < twoHeartbeats+atOnce
	}
	d := o.lab.device(s.provider)
	return d != nil && (time.Since(d.refused) < twoHeartbeats+atOnce || slices.ContainsFunc(o.lab.jobs, func(j *labJob) bool {
		return j.alive() && j.checking() && j.checked.After(j.granted) && j.grants[len(j.grants)-1].amounts[s.slot] > 0
	}))
}

// fits reports whether r fits beside the claims that count.
func (o queueState) fits(r *request, usable func(inventory) bool, counts func(*storedClaim) bool) bool {
	return slices.ContainsFunc(r.places(), func(m *machine) bool { return o.fitsOn(m, r, usable, counts) })
}

func (o queueState) fitsOn(m *machine, r *request, usable func(inventory) bool, counts func(*storedClaim) bool) bool {
	for p, amount := range r.needsOn(m) {
		if o.room(p, usable, counts) < amount {
			return false
		}
	}
	return true
}

// unschedulable reports whether r would not fit even after all claims, and all processes without a claim, have ended. Such
// a request reserves nothing.
func (o queueState) unschedulable(r *request) bool { return !o.fits(r, inventory.planned, noClaim) }

// certainEnd returns a claim's declared end, or never.
func (o queueState) certainEnd(c *storedClaim) tree.Time { return max(o.now, cmp.Or(c.end, never)) }

// backfillEnd returns a claim's declared end. A job without a declared end is assumed to continue for as long as it has
// already run, up to an hour.
func (o queueState) backfillEnd(c *storedClaim) tree.Time {
	if c.end == 0 {
		return after(o.now, min(time.Hour, max(0, elapsed(c.created, o.now))))
	}
	return max(o.now, c.end)
}

// startOf returns when r fits, if each claim lasts until endOf.
func (o queueState) startOf(r *request, usable func(inventory) bool, endOf func(*storedClaim) tree.Time) tree.Time {
	times := []tree.Time{o.now}
	for _, c := range o.claims {
		times = append(times, endOf(c))
	}
	slices.Sort(times)
	for _, t := range times {
		if o.fits(r, usable, func(c *storedClaim) bool { return endOf(c) > t }) {
			return t
		}
	}
	return never
}

// earliestStart returns when backfill expects r to have room and to be within its limits. It ignores processes without a claim.
func (o queueState) earliestStart(r *request) tree.Time {
	start := o.startOf(r, inventory.planned, o.backfillEnd)
	for q, amount := range o.quotasOf(r) {
		usedAt := func(t tree.Time) (sum int64) {
			for _, c := range o.claims {
				if q.covers(c.user, c.project) && o.backfillEnd(c) > t {
					sum += c.amount(q.class)
				}
			}
			return sum
		}
		for _, c := range o.claims {
			if end := o.backfillEnd(c); usedAt(end-1)+amount > q.limit {
				start = max(start, end)
			}
		}
	}
	return start
}

// endOf returns the declared end of r if it starts now.
func (o queueState) endOf(r *request) tree.Time {
	length := r.limit
	if length > 0 {
		length += r.grace
	}
	if longest := o.longest(r.user.name); r.job != nil && longest > 0 && (length == 0 || length > longest) {
		length = longest
	}
	if length == 0 {
		return never
	}
	return after(o.now, length)
}

// owner returns the user and the project that a request claims for. An administrator's claims have no project.
func (o queueState) owner(r *request) (user, project string) {
	if slices.Contains(o.admins, r.user.name) {
		return r.user.name, ""
	}
	return r.user.name, r.user.account().project
}

// quotasOf returns the limits of a request, with what it needs of each.
func (o queueState) quotasOf(r *request) map[quota]int64 {
	user, project := o.owner(r)
	needs := map[quota]int64{}
	for class, amount := range r.resources() {
		for _, q := range o.quotas(user, project, class) {
			needs[q] = amount
		}
	}
	return needs
}

// exceeds reports whether a limit that satisfies ok leaves no room for r.
func (o queueState) exceeds(r *request, ok func(quota) bool) bool {
	for q, amount := range o.quotasOf(r) {
		if ok(q) && q.used+amount > q.limit {
			return true
		}
	}
	return false
}

func anyQuota(quota) bool    { return true }
func userQuota(q quota) bool { return q.ofUser }

// withinLimits reports whether r is within its limits, whatever is set aside for the requests ahead.
func (o queueState) withinLimits(r *request, ahead []*request) bool {
	for q, amount := range o.quotasOf(r) {
		if q.used+amount+o.setAside(q, ahead) > q.limit {
			return false
		}
	}
	return true
}

// setAside returns the most of a limit that is kept for some requests. A user at their own limit does not
// hold up their project.
func (o queueState) setAside(q quota, ahead []*request) (sum int64) {
	for _, r := range ahead {
		switch {
		case r.user.unsettled():
			sum += r.resources()[q.class]
		case r.returning():
			sum += o.quotasOf(r)[q]
		case o.unschedulable(r), o.aboveLimit(r), !q.ofUser && o.exceeds(r, userQuota):
		default:
			sum += o.quotasOf(r)[q]
		}
	}
	return sum
}

// returning reports whether the queue may still keep a refused claim for r, even if r is not in the queue. It is
// also true while r avoids what it has refused.
func (r *request) returning() bool {
	revokes := r.job != nil && r.job.state == lifecycle.Offering && r.alive() && !r.isAway() && !r.refused.Before(r.job.granted)
	return time.Since(r.refused) < poll+atOnce || revokes || r.mayAvoid() || r.changesWaiter() || r.mayBeQueuedTwice()
}

// unsettled reports whether the queue may still apply an earlier version of the person's account to their waiting claims.
func (p *person) unsettled() bool { return p.changing.since(time.Now().Add(-poll - absence)) }

// mayReserve reports whether first may keep something from r, which is behind it.
func (o queueState) mayReserve(first, r *request) bool {
	switch {
	case first.returning():
		return true
	case o.unschedulable(first), (o.exceeds(first, anyQuota) || o.aboveLimit(first)) && !first.user.unsettled():
		return false
	case r.outer != nil && !o.fits(first, inventory.planned, r.isInside):
		return false
	}
	backfills := o.endOf(r) != never && after(o.endOf(r), time.Second) < o.startOf(first, inventory.planned, o.backfillEnd)
	return !backfills
}

// isInside reports whether a claim is that of the job in which r runs.
func (r *request) isInside(c *storedClaim) bool { return r.outer != nil && c.id == r.outer.consumer }

// mayKeepLimit reports whether first may keep a part of a limit from r, which is behind it.
func (o queueState) mayKeepLimit(first, r *request) bool {
	if o.endOf(r) == never || r.outer != nil || first.returning() || first.user.unsettled() {
		return true
	}
	return after(o.endOf(r), time.Second) >= o.earliestStart(first)
}

// mustStart reports whether r fits and is within its limits, whatever the requests ahead reserve.
func (o queueState) mustStart(r *request, ahead []*request) bool {
	return o.withinLimits(r, filter(ahead, func(first *request) bool { return o.mayKeepLimit(first, r) })) && o.hasRoom(r, ahead)
}

// hasRoom reports whether r fits on one of its machines, whatever the requests ahead reserve.
func (o queueState) hasRoom(r *request, ahead []*request) bool {
	ahead = filter(ahead, func(first *request) bool { return o.mayReserve(first, r) })
	return slices.ContainsFunc(r.places(), func(m *machine) bool { return o.fitsBehind(r.needsOn(m), ahead) })
}

// fitsBehind reports whether there is room for needs, whatever the requests in ahead reserve.
func (o queueState) fitsBehind(needs map[pool]int64, ahead []*request) bool {
	for p, amount := range needs {
		var reserved, rivals int64
		for _, first := range ahead {
			reserved += first.needs()[p]
			rivals += min(1, first.needs()[p])
		}
		// Each request in ahead reserves at most one share of a GPU.
		hasShare := func(s inventory) bool { return o.offered(s) && s.capacity-o.used(s.slot, everyClaim) > rivals }
		if o.room(p, o.offered, everyClaim)-reserved < amount && (p.class != gpuClass || o.room(p, hasShare, everyClaim) < amount) {
			return false
		}
	}
	return true
}

// competes reports whether two requests need the same pool.
func (r *request) competes(other *request) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(r.needs())), func(p pool) bool { return other.needs()[p] > 0 })
}

// present reports whether a waiting claim is certainly in the queue.
func (r *request) present() bool {
	l, now := r.lab, time.Now()
	lastFault := later(l.respondsSince(), l.lastNodeCut)
	if r.job != nil {
		lastFault = later(lastFault, r.machine.unreachable.last())
	}
	// The first response after an absence only tells the client to ask again.
	connected := r.heard.After(later(lastFault, r.refused)) && now.Sub(r.heard) < poll+clockError && now.Sub(r.returned) > clockError
	if r.awaySince(r.heard.Add(-clockError)) || r.mayBeQueuedTwice() {
		return false
	}
	ending := r.wait >= 0 && now.Sub(r.submitted) > r.wait-atOnce
	return r.waiting() && connected && !ending && !r.mayAvoid() && !r.user.unsettled() && !r.barredSince(r.heard) && r.claimIn(l.journal.latest().facts) == nil
}

// compareServed checks each waiting claim of a sample against those that may be ahead of it.
func (l *lab) compareServed() {
	s := &l.observer.sample
	o := queueState{s.entry.facts, l, tree.Time(s.status.Now.UnixMicro())}
	for _, q := range s.status.Queue.Claims {
		r := l.queuedRequest(q)
		l.excused(excuseAvoids, r.mayAvoid())
		l.excused(excuseNewAccount, r.user.unsettled())
		if !r.waiting() || !l.judges(subjectWaitingClaim, r.present()) {
			continue
		}
		ahead := filter(l.allRequests(), func(first *request) bool { return first != r && first.returning() })
		for _, other := range s.status.Queue.Claims {
			if first := l.queuedRequest(other); other.ID != q.ID && !first.returning() && o.mayRankBefore(other, q) {
				ahead = append(ahead, first)
			}
		}
		l.counts[countWaits]++
		l.compareStart(o, r, q, ahead)
		l.compareReason(o, r, q, ahead)
		l.compareReservation(o, r, q, ahead)
	}
}

// logQueue adds the waiting claims of the latest sample to the trace, in order, with what is kept for each.
func (l *lab) logQueue() {
	status := l.observer.status
	kept := map[string][]string{}
	for _, host := range status.Hosts {
		for _, g := range host.GPUs {
			if g.Reservation != nil {
				kept[g.Reservation.ID] = append(kept[g.Reservation.ID], g.Name)
			}
		}
	}
	for _, q := range status.Queue.Claims {
		r := l.queuedRequest(q)
		l.logf("queue: %d. %s of %s in %s waits for %s: %v below %q, --for %v --grace %v; it reserves %q, and the free GPUs %q are kept for it",
			q.Position, r, q.User, q.Project, q.Reason, q.Resources, q.Below, r.limit, r.grace, q.Machine, kept[q.ID])
	}
	for _, p := range status.Pools {
		l.logf("queue: %s has %d %s, of which %d are claimed and %d are kept", p.Name, p.Capacity, p.ResourceClass, p.Used, p.Reserved)
	}
}

// mayRankBefore reports whether a round may look at one listed waiting claim before another. The list itself is in the order
// of the forecast.
func (o queueState) mayRankBefore(a, b wire.QueuedClaim) bool {
	mayCountAsEarlier := a.Since.Before(b.Since) || (b.RecentGPUHours != nil && o.lab.queuedRequest(b).mayBeDeferred())
	switch {
	case b.RecentGPUHours == nil || b.Resources[gpuClass] == 0:
		return mayCountAsEarlier
	case a.Resources[gpuClass] == 0:
		return true
	case a.User != b.User && o.mayHaveHadTurn(o.lab.queuedRequest(b)):
		return true
	case *a.RecentGPUHours == *b.RecentGPUHours:
		return mayCountAsEarlier
	}
	return *a.RecentGPUHours < *b.RecentGPUHours
}

// mayHaveHadTurn reports whether the current round may have given GPUs to another request of r's user. A round goes on
// for two seconds if it has to wait for a client. It also goes on counting a claim that r has refused.
func (o queueState) mayHaveHadTurn(r *request) bool {
	if r.waiting() && time.Since(r.lastGranted) < atOnce+sweepError+clockError {
		return true
	}
	return slices.ContainsFunc(o.lab.allRequests(), func(other *request) bool {
		if other == r || other.gpus == 0 || r.user != other.user {
			return false
		}
		mayBeQueued := other.asking || other.lingers()
		return time.Since(other.lastGranted) < atOnce+sweepError+clockError || (mayBeQueued && o.fits(other, inventory.inService, everyClaim))
	})
}

// meets reports whether two requests need the same pool or the same limit.
func (o queueState) meets(a, b *request) bool {
	limits := o.quotasOf(b)
	for q := range o.quotasOf(a) {
		if limits[q] > 0 {
			return true
		}
	}
	return a.competes(b) || a.user.unsettled() || b.user.unsettled()
}

// compareStart checks that a waiting claim has to wait: it can neither start now, nor be rejected because it never fits.
func (l *lab) compareStart(o queueState, r *request, q wire.QueuedClaim, ahead []*request) {
	plain := *r
	plain.limit, plain.outer = 0, nil
	switch {
	case o.aboveLimit(r) && r.isSubmitted() && (r.job.submission.recorded || o.aboveDuration(r)):
		l.counts[countAboveLimit]++
	case o.neverFits(r):
		l.differs(accurate, l.queueLag(), "%s waits, although it can never start", r)
	case o.mustStart(&plain, ahead):
		l.differs(served, l.queueLag(), "%s waits for %s, although it fits and delays no reservation", r, q.Reason)
	case o.mustStart(r, ahead):
		l.differs(served, l.queueLag(), "%s waits for %s, although it may use what is reserved", r, q.Reason)
	}
}

// compareReason checks the reason that is given for a wait.
func (l *lab) compareReason(o queueState, r *request, q wire.QueuedClaim, ahead []*request) {
	inService, limited := o.fits(r, o.offered, noClaim), o.exceeds(r, anyQuota)
	if limited {
		l.met[metLimit] = true
	}
	if r.licence && o.room(licencePool, inventory.inService, everyClaim) == 0 {
		l.met[metLicence] = true
	}
	// Several reasons can be true at once. One is wrong if it is none of them.
	var wrong bool
	switch q.Reason {
	case wire.BecauseOutOfService:
		wrong = inService && !slices.ContainsFunc(r.places(), o.withholds)
	case wire.BecauseLimit:
		wrong = o.withinLimits(r, ahead)
	case wire.BecauseAboveLimit:
		wrong = !o.aboveLimit(r)
	case wire.BecauseRoom:
		// Room that is kept for a waiting claim without an open request counts as taken.
		kept := slices.ContainsFunc(ahead, func(first *request) bool { return first.competes(r) && (!first.present() || first.returning()) })
		wrong = limited || !o.fits(r, inventory.inService, noClaim) || o.fits(r, o.offered, everyClaim) && !kept
	default:
		wrong = !slices.ContainsFunc(ahead, r.competes)
		for q := range o.quotasOf(r) {
			wrong = wrong && o.setAside(q, ahead) == 0
		}
	}
	if wrong || (o.aboveLimit(r) && q.Reason != wire.BecauseAboveLimit) {
		l.differs(accurate, l.queueLag(), "%s waits for %s, which is not the reason", r, q.Reason)
	}
}

// withholds reports whether the queue may withhold a GPU of a machine.
func (o queueState) withholds(m *machine) bool {
	return slices.ContainsFunc(o.inventories, func(s inventory) bool { return s.root == m.name && o.wasRefused(s) })
}

// compareReservation checks what is shown as reserved for a waiting claim, and its expected start.
func (l *lab) compareReservation(o queueState, r *request, q wire.QueuedClaim, ahead []*request) {
	var kept, free int64
	// The queue may choose any machine that is large enough, so each must leave something free.
	leavesFree := true
	for _, m := range r.places() {
		keptHere, freeHere := o.reservedAndFree(m, q.ID)
		kept, free = kept+keptHere, free+freeHere
		leavesFree = leavesFree && (freeHere > 0 || !o.fitsOn(m, r, inventory.planned, noClaim))
	}
	if kept > r.gpus {
		l.differs(served, l.queueLag(), "%s waits for %d GPUs, and %d are reserved for it", r, r.gpus, kept)
	}
	l.compareExpectedStart(o, r, q, ahead)
	if slices.ContainsFunc(ahead, r.competes) || !o.reserves(r, ahead) {
		return
	}
	if kept < r.gpus && leavesFree {
		l.differs(served, l.queueLag(), "%s is first in line, and has %d of its %d GPUs reserved while %d are free", r, kept, r.gpus, free)
	}
}

// reservedAndFree counts a machine's GPUs that are shown as reserved for a waiting claim, and as free.
func (o queueState) reservedAndFree(m *machine, id string) (kept, free int64) {
	for _, d := range m.gpus {
		for _, g := range o.lab.observer.entries(d) {
			if g.Reservation != nil && g.Reservation.ID == id {
				kept += g.Count
			}
			if s := o.inventory(slot{g.Name, gpuClass}); isFree(g) && s.capacity == 1 && o.offered(s) {
				free++
			}
		}
	}
	return kept, free
}

// compareExpectedStart checks that a waiting claim is not expected to start before the declared ends leave room for it. If
// no other claim can come first, the claim must not be expected later either.
func (l *lab) compareExpectedStart(o queueState, r *request, q wire.QueuedClaim, ahead []*request) {
	got, want := expectedStart(q), o.startOf(r, inventory.inService, o.certainEnd)
	if got != never && (want == never || elapsed(got, want) > time.Second) {
		l.differs(accurate, l.queueLag(), "%s is expected at %v, before there is room for it", r, q.ExpectedStart)
	}
	rivals := slices.Clone(ahead)
	for _, other := range l.observer.status.Queue.Claims {
		if l.fair && other.ID != q.ID { // the scores may put the other claim first by then
			rivals = append(rivals, l.queuedRequest(other))
		}
	}
	if slices.ContainsFunc(rivals, func(other *request) bool { return o.meets(r, other) }) || !o.reserves(r, ahead) || r.outer != nil || r.meetsNested() {
		return
	}
	// The forecast also waits for withheld GPUs and for stopping jobs.
	if slices.ContainsFunc(r.places(), o.withholds) || o.stoppingUntil() > o.now {
		return
	}
	if want != never && want > after(o.now, atOnce) && (got == never || elapsed(want, got) > time.Second) {
		l.differs(accurate, l.queueLag(), "%s is first in line, and is expected at %v; want in %v", r, q.ExpectedStart, elapsed(o.now, want))
	}
}

// meetsNested reports whether a nested job waits inside one that r competes with. That job's declared end then
// guarantees nothing.
func (r *request) meetsNested() bool {
	return slices.ContainsFunc(r.lab.jobs, func(j *labJob) bool {
		// The queue keeps a waiting claim for a while after its client has gone.
		queued := slices.ContainsFunc(r.lab.observer.status.Queue.Claims, func(q wire.QueuedClaim) bool { return queuedName(q) == j.name })
		return j.outer != nil && (j.asking || queued) && r.competes(j.outer.holder())
	})
}

// reserves reports whether a waiting claim that finds no room certainly has a reservation, or waits behind a reservation of
// the same size.
func (o queueState) reserves(r *request, ahead []*request) bool {
	return !o.unschedulable(r) && !o.aboveLimit(r) && o.withinLimits(r, ahead) && !o.meetsStuckJob(r)
}

// meetsStuckJob reports whether r could use what a job holds a minute after its end. The queue does not wait for such a job.
func (o queueState) meetsStuckJob(r *request) bool {
	return slices.ContainsFunc(o.lab.jobs, func(j *labJob) bool {
		c := j.claimIn(o.facts)
		return j.hung() && c != nil && c.end != 0 && elapsed(c.end, o.now) > time.Minute-atOnce && r.competes(j.holder())
	})
}

// stoppingUntil returns until when the queue may wait for released jobs, or 0.
func (o queueState) stoppingUntil() (until tree.Time) {
	for _, s := range o.inventories {
		until = max(until, s.stoppingUntil)
	}
	return until
}

func (r *request) isSubmitted() bool { return r.job != nil && r.job.submission != nil }

// mayBeDeferred reports whether r is a submitted job that the fair order may put behind a later request of its user.
func (r *request) mayBeDeferred() bool {
	return r.lab.fair && r.isSubmitted() && slices.ContainsFunc(r.lab.allRequests(), func(other *request) bool {
		mayBeQueued := other.asking || other.lingers() || time.Since(other.lastGranted) < atOnce+sweepError+clockError
		return other.user == r.user && !other.isSubmitted() && mayBeQueued
	})
}

// cameBefore reports whether r must have the earlier ticket.
func (r *request) cameBefore(other *request) bool {
	l := r.lab
	if r.queued.IsZero() || !r.queued.Before(other.submitted) {
		return false
	}
	// Only a new leader goes by the times in the tickets.
	steady := !l.leadership.absent.since(r.queued) || (l.timeSteadySince(r.queued) && other.submitted.Sub(r.queued) > l.driftSince(r.queued))
	// The release of a claim that a dead waiter has left behind uses up the job's ticket.
	usedUp := l.excused(excuseTicketUsedUp, r.released && r.awaySince(r.submitted))
	return steady && !usedUp
}

// goesFirst reports whether the lab's order certainly puts r before other, in the state of an entry.
func (r *request) goesFirst(other *request, e *entry) bool {
	l := r.lab
	if !l.fair {
		return r.cameBefore(other)
	}
	if r.user == other.user && (r.gpus == 0) == (other.gpus == 0) {
		if r.isSubmitted() == other.isSubmitted() {
			return r.cameBefore(other)
		}
		return other.isSubmitted() && !r.queued.IsZero() && time.Since(r.queued) > atOnce
	}
	cameBefore := r.cameBefore(other) && !r.mayBeDeferred()
	if r.gpus == 0 {
		return cameBefore
	}
	if other.gpus == 0 { // it passes r while a later claim of a lighter user does
		passes := func(g *request) bool {
			mayBeQueued := g.asking || g.lingers() || time.Since(g.lastGranted) < atOnce+sweepError+clockError
			return g != r && g.gpus > 0 && mayBeQueued && (!g.cameBefore(other) || g.mayBeDeferred()) && !r.goesFirst(g, e)
		}
		return cameBefore && !slices.ContainsFunc(l.allRequests(), passes)
	}
	if l.excused(excuseSameRound, queueState{e.facts, l, e.logTime}.mayHaveHadTurn(r)) {
		return false
	}
	// The queue reads the scores for each round, which is at least every half second.
	now := max(e.logTime, tree.Time(time.Now().Add(l.leadership.offset).UnixMicro()))
	most := e.state.GPUTime(r.user.name, after(now, time.Second))
	least := e.state.GPUTime(other.user.name, after(now, -time.Second))
	if most == 0 && e.state.GPUTime(other.user.name, after(now, time.Second)) == 0 {
		return cameBefore
	}
	return most+time.Second.Microseconds() < least
}

// lingers reports whether the queue may still keep a waiting claim whose client has gone.
func (r *request) lingers() bool {
	if r.isAway() && r.job.submission.mayKeepRequestSince(r.job.submission.departed) {
		return true
	}
	goneWaiting := !r.alive() && (len(r.grants) == 0 || !r.refused.IsZero() || r.heard.After(r.lastGranted))
	return goneWaiting && (time.Since(r.ended) < poll+absence+atOnce || r.connectedSince().After(time.Now().Add(-absence)))
}

// mayBeAhead returns the requests that may be before r in the queue, except one.
func (l *lab) mayBeAhead(r, except *request, e *entry) []*request {
	return filter(l.allRequests(), func(other *request) bool {
		served := other.claimIn(e.facts) != nil && !other.asking
		return other != r && other != except && (other.returning() || (other.asking || other.lingers()) && !served && !r.goesFirst(other, e))
	})
}

// bypasses reports whether r may take what the queue has reserved.
func (r *request) bypasses() bool {
	return r.job == nil && r.wait == 0 && (r.user.account().role != roleUser || r.user.unsettled())
}

// waitedAtElection reports whether a claim that still waits was certainly in the queue when the latest leader was elected.
func (l *lab) waitedAtElection() bool {
	elected := l.leadership.electedAt
	return slices.ContainsFunc(l.allRequests(), func(r *request) bool {
		// A leader forgets a client that has not returned during its pause.
		recent := elected.Sub(r.blocked) < rebuild && r.firstBlocked.Before(elected)
		return recent && r.waiting() && r.lastGranted.IsZero() && !r.awaySince(r.firstBlocked)
	})
}

// checkTurn checks a claim that the queue has granted. The queue must already have formed, the claim must have no withheld
// GPU, and the claim must last for at least the job's --for.
func (l *lab) checkTurn(c *change, r *request, claim *storedClaim) {
	if got := elapsed(claim.created, claim.hold.Until); r.job != nil && got < r.limit-time.Second && claim.hold.Until != 0 {
		l.fail(undisturbed, "%s has got a claim for %v, want its --for of %v", r, got, r.limit)
	}
	s := &l.leadership
	if r.wait == 0 || r.bypasses() {
		return
	}
	mayEnd := r.wait > 0 && time.Since(r.submitted) > r.wait-atOnce
	newLeader := s.elected == position{l.epoch, c.after.term} && s.electedAt.After(l.start)
	if formed := time.Since(s.electedAt); newLeader && !mayEnd && formed < rebuild-time.Second && l.waitedAtElection() {
		if r.outer != nil {
			l.fail(placeKept, "%s bypasses the queue as a nested job, %v after an election", r, formed)
		} else {
			l.fail(placeKept, "%s is served %v after an election, before the other waiting claims had to be back", r, formed)
		}
	}
	for slot := range claim.amounts {
		d := l.device(slot.provider)
		if d != nil && c.before.inventory(slot).capacity == 1 {
			l.checkStopped(r, d)
		}
		if d == nil || time.Since(d.refused) > heartbeat || l.reconnectedSince().After(d.refused.Add(-atOnce)) || d.machine.unreachable.since(d.refused.Add(-lease)) {
			continue
		}
		// A cordon takes the place of the refusal, and an operator can lift it.
		cordoned := func(b *facts) bool { return b.inventory(slot).operatorCordon || b.inventory(slot).agentCordon }
		if l.journal.anySince(d.refused, cordoned) {
			continue
		}
		remain := filter(d.blockers, func(p *osProcess) bool { return p.job == nil && slices.Contains(d.processes(), p) })
		if len(remain) > 0 && len(remain) == len(d.blockers) {
			l.fail(served, "%s has got %s, which a job has refused %v ago and which is still in use", r, d, time.Since(d.refused))
		}
	}
}

// checkStopped checks that the queue has not given r the GPU of a released job that is still running and connected.
func (l *lab) checkStopped(r *request, d *device) {
	for _, p := range d.processes() {
		j := p.job
		if j == nil || j.claim != nil || !l.timeSteadySince(j.submitted) || j.restored() {
			continue
		}
		if j.hung() && time.Since(j.stopped) > j.grace { // the cluster has already waited before it ended the job's claim
			continue
		}
		released := l.journal.released[j.consumer]
		if time.Since(released) < lease/2-l.driftSince(released) && released.Sub(j.renewed) < lease/3 {
			l.fail(served, "%s has got %s, on which %s still runs, %v after its release", r, d, j, time.Since(released))
		}
	}
}

// checkPassing checks that a new claim takes nothing from a waiting claim that goes first.
func (l *lab) checkPassing(c *change, r *request, claim *storedClaim) {
	if r.bypasses() {
		return
	}
	if slices.ContainsFunc(l.mayBeAhead(r, nil, c.before), (*request).waiting) {
		l.judges(subjectPassing, false) // the subject has occurred, but is not judged yet
	}
	if !l.servesSince().Before(time.Now()) {
		return
	}
	// The queue has chosen a moment ago, in one of the states that had room for the claim.
	states := filter(append(slices.Clone(l.journal.since(time.Now().Add(-clockError))), c.justBefore(claim)), func(e *entry) bool {
		o := queueState{e.facts, l, c.after.logTime}
		fits := r.named != nil || o.fits(r, inventory.inService, everyClaim) // a named GPU need not be in service
		return e != c.after && e.hasRoomFor(claim) && fits && !o.exceeds(r, anyQuota)
	})
	for _, first := range filter(l.allRequests(), (*request).present) {
		neverFits := func(b *facts) bool { return queueState{b, l, c.after.logTime}.neverFits(first) }
		if l.journal.anySince(time.Now().Add(-clockError), neverFits) { // its rejection may be on its way
			continue
		}
		harms, backfills := 0, 0
		for _, e := range states {
			if first == r || !first.goesFirst(r, e) || first.claimIn(e.facts) != nil {
				continue
			}
			l.judges(subjectPassing, true)
			o := queueState{e.facts, l, c.after.logTime}
			switch o.judgePassing(r, claim, first, l.mayBeAhead(first, r, e)) {
			case delays:
				harms++
			case endsInTime:
				backfills++
			case takesNothing:
			}
		}
		l.counts[countBackfilled] += min(1, backfills)
		if harms > 0 && harms == len(states) {
			l.fail(served, "%s has passed %s, and may delay it", r, first)
		}
	}
}

// checkExtension checks that a claim which got in by backfill is not extended so far that it delays a waiting claim.
func (l *lab) checkExtension(c *change, r *request, old, claim *storedClaim) {
	if !old.hold.Backfill || old.end == 0 || claim.end <= old.end || !l.servesSince().Before(time.Now()) {
		return
	}
	for _, first := range filter(l.allRequests(), (*request).present) {
		delayed := func(e *entry) bool {
			o := queueState{e.edited(claim.id, nil), l, c.after.logTime}
			ahead := l.mayBeAhead(first, r, e)
			return e == c.after || o.takesFrom(claim, first, ahead) && o.reserves(first, ahead) && claim.end > after(max(old.end, o.latestStart(first, ahead)), time.Second)
		}
		states := l.journal.since(time.Now().Add(-clockError))
		if first.queued.Before(time.Now().Add(-clockError)) && len(filter(states, delayed)) == len(states) {
			l.fail(served, "%s got in by backfill, and is extended so that it may delay %s", r, first)
		}
	}
}

// passing is what a claim does to a waiting claim that goes first.
type passing int

const (
	takesNothing passing = iota // or nothing that is certainly kept for the waiting claim
	endsInTime
	delays
)

// judgePassing judges how r's claim affects first. The state o does not include that claim. ahead has the requests that may
// be ahead of first.
func (o queueState) judgePassing(r *request, claim *storedClaim, first *request, ahead []*request) passing {
	if r.outer != nil && o.mayWaitForNested(first, ahead) {
		return takesNothing
	}
	// Only claims that go through the queue share a limit in its order.
	takesQuota := r.named == nil && o.takesQuota(claim, first, ahead)
	if takesQuota && (!claim.hold.Backfill || o.endOf(r) > after(o.latestStartUnderLimit(first, ahead), clockError)) {
		return delays
	}
	switch {
	case takesQuota && !o.takesFrom(claim, first, ahead):
		return endsInTime
	case !o.takesFrom(claim, first, ahead) || !o.reserves(first, ahead):
		return takesNothing
	case o.endOf(r) <= after(o.latestStart(first, ahead), clockError):
		return endsInTime
	}
	return delays
}

// mayWaitForNested reports whether first, or a request that it waits behind, may be unable to start before
// a job ends in which another one waits.
func (o queueState) mayWaitForNested(first *request, ahead []*request) bool {
	isOuter := func(c *storedClaim) bool {
		return slices.ContainsFunc(o.lab.jobs, func(j *labJob) bool { return j.isInside(c) })
	}
	return len(ahead) > 0 || len(o.quotasOf(first)) > 0 || !o.fits(first, o.offered, isOuter)
}

// takesFrom reports whether claim increases first's shortfall in some pool, whichever machine the queue has chosen for first.
// A machine with room need not be that one, because the room may be reserved for the requests in ahead.
func (o queueState) takesFrom(claim *storedClaim, first *request, ahead []*request) bool {
	with := queueState{o.edited(claim.id, claim), o.lab, o.now}
	if o.hasRoom(first, ahead) {
		return !with.fits(first, inventory.inService, everyClaim)
	}
	takesOn := func(m *machine) bool {
		for p, amount := range first.needsOn(m) {
			if left := with.room(p, inventory.inService, everyClaim); left < amount && left < o.room(p, inventory.inService, everyClaim) {
				return true
			}
		}
		return false
	}
	spares := func(m *machine) bool { return o.fitsOn(m, first, inventory.planned, noClaim) && !takesOn(m) }
	return slices.ContainsFunc(first.places(), takesOn) && !o.lab.excused(excuseAnyMachine, slices.ContainsFunc(first.places(), spares))
}

// takesQuota reports whether a claim uses the part of a limit that is kept for first.
func (o queueState) takesQuota(claim *storedClaim, first *request, ahead []*request) bool {
	if !o.fits(first, o.offered, noClaim) || o.neverFits(first) {
		return false
	}
	// A waiting claim that is behind other reservations, and has nothing reserved, holds up nobody.
	protected := o.exceeds(first, anyQuota) || !slices.ContainsFunc(ahead, first.competes) && o.reserves(first, ahead)
	mayBeAtUserLimit := false
	for q, amount := range o.quotasOf(first) {
		mayBeAtUserLimit = mayBeAtUserLimit || q.ofUser && q.used+amount+o.setAside(q, ahead) > q.limit
	}
	for q, amount := range o.quotasOf(first) {
		taken := claim.amount(q.class)
		if protected && (q.ofUser || !mayBeAtUserLimit) && q.covers(claim.user, claim.project) && taken > 0 && q.used+taken+amount > q.limit {
			// Of a user's waiting claims for the same resources, only the first is looked at.
			return !slices.ContainsFunc(ahead, func(other *request) bool { return other.user == first.user && maps.Equal(other.needs(), first.needs()) })
		}
	}
	return false
}

// neverFits reports whether r is too large for its machine or a limit.
func (o queueState) neverFits(r *request) bool {
	return o.aboveLimit(r) || !o.fits(r, inventory.works, noClaim)
}

// aboveLimit reports whether r exceeds a limit all by itself.
func (o queueState) aboveLimit(r *request) bool {
	for q, amount := range o.quotasOf(r) {
		if amount > q.limit {
			return true
		}
	}
	return o.aboveDuration(r)
}

// aboveDuration reports whether the queue knows that r needs more than its user's longest duration.
func (o queueState) aboveDuration(r *request) bool {
	user, _ := o.owner(r)
	longest := o.longest(user)
	return longest > 0 && r.limit > longest
}

// mayBeRefused reports whether r may have lacked room or a limit, at some time from t on.
func (r *request) mayBeRefused(t time.Time) bool {
	l := r.lab
	return r.user.unsettled() || slices.ContainsFunc(l.journal.since(t), func(e *entry) bool {
		o := queueState{e.facts, l, e.logTime}
		if r.bypasses() {
			return !o.mustStart(r, nil)
		}
		// Without a wait, a request has no place of its own, and its end is not looked at.
		unqueued := *r
		unqueued.queued, unqueued.limit, unqueued.outer = time.Time{}, 0, nil
		return !o.mustStart(&unqueued, nil) || l.excused(excuseUnqueued, !o.mustStart(&unqueued, l.mayBeAhead(&unqueued, r, e)))
	})
}
