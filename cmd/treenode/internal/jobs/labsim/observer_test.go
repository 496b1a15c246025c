package labsim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file compares what the API shows with what the machines and people know.

const (
	sampleInterval = time.Second
	// settingsEvery is how many samples share one reading of the limits and the ledger.
	settingsEvery = 4
	// maxElection limits the time without a sample while a majority is up, on a network without losses.
	maxElection = 30 * time.Second
)

// observer is the state of the comparisons.
type observer struct {
	sample
	samples int
	lastAt  time.Time // when the latest sample was taken
	// differences has when each difference was first seen. seen has those of the latest sample.
	differences map[difference]time.Time
	seen        map[difference]bool
	// forecast is that of an earlier sample which has yet to come true, or nil.
	forecast *forecast
}

// difference identifies a check and its subject. It stays the same while the details change.
type difference struct{ format, subject string }

// sample is one reading of the API.
type sample struct {
	status    wire.Status
	consumers []wire.Consumer
	unclaimed []wire.Unclaimed
	jobs      map[string]wire.Job
	// entry has the state that status shows.
	entry *entry
	// These are read less often. traits is nil if they were not.
	limits     []wire.Limit
	userLimits []wire.UserLimit
	traits     []string
}

func (s *sample) read(ctx context.Context, c *client.Client, settings bool) (err error) {
	ctx, cancel := context.WithTimeout(client.WithConsistency(ctx, wire.Linearizable), 2*time.Second)
	defer cancel()
	if s.status, err = c.Status(ctx, client.StatusFilter{}); err != nil {
		return err
	}
	if s.status.LeaderError != "" {
		return errors.New(s.status.LeaderError)
	}
	s.status.Queue.Claims = filter(s.status.Queue.Claims, func(q wire.QueuedClaim) bool { return q.Resources[seatClass] == 0 })
	ctx = client.WithConsistency(ctx, wire.Session)
	if s.unclaimed, err = c.ListUnclaimed(ctx, ""); err != nil {
		return err
	}
	if s.jobs, err = readJobs(ctx, c); err != nil {
		return err
	}
	page, err := c.ConsumersOfPage(ctx, client.ConsumerFilter{}, 0, "")
	s.consumers = slices.DeleteFunc(page.Consumers, isSeat)
	if err != nil || !settings {
		return err
	}
	for limit, err := range c.Limits(ctx, "") {
		if err != nil {
			return err
		}
		s.limits = append(s.limits, limit)
	}
	if s.userLimits, err = c.UserLimits(ctx, ""); err != nil {
		return err
	}
	s.traits, err = c.Traits(ctx)
	return err
}

// observe takes a sample from the leader every second, until the history ends.
func (l *lab) observe() {
	o := &l.observer
	o.differences = map[difference]time.Time{}
	s := l.newSockets(desk)
	defer func() { s.close() }()
	var c *client.Client
	var from *node
	for expected := time.Now(); l.sleep(sampleInterval); {
		l.findLeader()
		if !l.hasMajority() || l.lossy.active > 0 {
			expected = time.Now()
		}
		if time.Since(expected) > maxElection {
			l.fail(durable, "a majority is up, but the cluster has not responded for %v", maxElection)
		}
		leader := l.leadership.node
		if leader == nil {
			continue
		}
		if leader != from {
			s.close()
			s = l.newSockets(desk)
			c, from = l.connect(s, l.admin.token, leader), leader
		}
		if err := l.takeSample(c); err != nil {
			l.logf("observer: %v", err)
			from = nil // the cluster may have been replaced
		} else {
			expected = time.Now()
		}
	}
}

// hasMajority reports whether most members run, and can be reached. A node that has lost its directory does not
// vote until it has been rebuilt, so during maintenance it takes all of them.
func (l *lab) hasMajority() bool {
	up := filter(l.members(), (*node).reachable)
	return len(up) == len(l.members()) || 2*len(up) > len(l.members()) && len(l.maintenance) == 0
}

func (l *lab) takeSample(c *client.Client) (err error) {
	o, start, epoch := &l.observer, time.Now(), l.epoch
	var next sample
	l.unlocked(func() { err = next.read(l.ctx, c, o.samples%settingsEvery == 0) })
	if err != nil || l.epoch != epoch {
		return err
	}
	l.findLeader()
	next.entry = l.journal.at(position{epoch, next.status.Index})
	o.sample, o.seen, o.lastAt = next, map[difference]bool{}, start
	o.samples++
	l.compare()
	return nil
}

// awaitAgreement waits for a sample without differences. Each difference ends or fails the history.
func (l *lab) awaitAgreement() {
	o, start := &l.observer, time.Now()
	for l.sleep(sampleInterval) && (o.lastAt.Before(start) || len(o.differences) > 0) { //nolint:revive // the condition waits
	}
}

// differs reports a difference in the current sample. The promise is broken if all samples have it for longer
// than the allowance. The first argument is the subject.
func (l *lab) differs(p promise, a allowance, format string, args ...any) {
	o, d := &l.observer, difference{format, subjectOf(args)}
	o.seen[d] = true
	if _, ok := o.differences[d]; !ok {
		o.differences[d] = time.Now()
	}
	l.excused(excuseLossy, time.Since(o.differences[d]) > a.length && l.lossy.since(o.differences[d]))
	if time.Since(later(o.differences[d], a.from)) > a.length {
		l.fail(p, format+", for more than %v", append(args, a.length.Round(time.Second))...)
		delete(o.seen, d) // if it is a known fault, the history goes on
	}
}

func (l *lab) compare() {
	o := &l.observer
	if o.traits != nil {
		l.checkLedger(o.traits, o.lastAt)
		l.compareLimits()
	}
	l.compareSettings()
	l.compareClaims()
	l.compareOwners()
	l.compareQueue()
	l.compareServed()
	l.compareForecast()
	for _, m := range l.machines {
		l.compareMachine(m)
	}
	for _, j := range l.jobs {
		l.compareJob(j)
		l.compareRecord(j)
	}
	for d := range o.differences {
		if !o.seen[d] {
			delete(o.differences, d)
		}
	}
}

// compareLimits checks what the lists of limits say is held.
func (l *lab) compareLimits() {
	o := &l.observer
	compare := func(user, project, class string, limit, used int64) {
		shown := func(q quota) bool { return q.limit == limit && q.used == used }
		if class == wire.DurationClass || user == wire.EveryUser {
			return
		}
		if !l.journal.anySince(o.lastAt, func(b *facts) bool { return slices.ContainsFunc(b.quotas(user, project, class), shown) }) {
			l.fail(accurate, "%s is shown with %d of %d %s, want %+v", user+project, used, limit, class, o.entry.quotas(user, project, class))
		}
	}
	for _, limit := range o.limits {
		compare("", limit.Project, limit.ResourceClass, limit.Limit, limit.Used)
	}
	for _, limit := range o.userLimits {
		compare(limit.User, "", limit.ResourceClass, limit.Limit, limit.Used)
	}
}

func isFree(g wire.GPUStatus) bool { return g.State == wire.GPUFree }

// entries returns what the status shows for a GPU.
func (s *sample) entries(d *device) (entries []wire.GPUStatus) {
	for _, host := range s.status.Hosts {
		entries = append(entries, filter(host.GPUs, func(g wire.GPUStatus) bool { return g.Name == d.String() })...)
	}
	return entries
}

// holderOf returns the job or the timed claim that made a consumer.
func (l *lab) holderOf(c wire.Consumer) *request {
	return l.requestNamed(l.journal.claims[c.UUID].label)
}

func queuedName(q wire.QueuedClaim) string { return labelOf(q.Name, q.Command) }

func (l *lab) queuedRequest(q wire.QueuedClaim) *request { return l.requestNamed(queuedName(q)) }

func (s *sample) has(consumer string) bool {
	return slices.ContainsFunc(s.consumers, func(c wire.Consumer) bool { return c.UUID == consumer })
}

// compareClaims checks that claims last no longer than they should. The journal checks that they last no shorter.
func (l *lab) compareClaims() {
	for _, c := range l.observer.consumers {
		r := l.holderOf(c)
		switch j := r.job; {
		case r.releasedAt.After(l.restoredAt) && r.submitted.After(l.restoredAt) && (j == nil || j.consumer == c.UUID):
			l.differs(durable, l.storeLag(), "%s has its claim, although the release was acknowledged", r)
		case j == nil:
			l.compareTimedClaim(r)
		case j.submission != nil && j.submission.isLeftBehind(c.UUID):
			l.compareLeftBehind(j.submission, c.UUID)
		case !j.alive():
			l.compareDeadJob(j, c.UUID)
		case j.consumer != "" && j.consumer != c.UUID, j.asking:
			l.differs(freed, allowance{j.connectedSince(), lease + 5*time.Second}, "%s has a claim that it does not use, %s", j, c.UUID)
		case j.state == lifecycle.Offering && !j.submission.waiter.exited && !j.barredSince(j.granted):
			l.differs(freed, allowance{j.machine.connectedSince(), maxUnusedClaim + j.submission.deliveryTime()}, "%s is kept by %s, which does not start", c.UUID, j)
		}
	}
}

func (l *lab) compareTimedClaim(r *request) {
	_, end := r.ends.bounds(time.Now(), l.restoredAt)
	if time.Now().Before(end) || !l.timeSteadySince(r.submitted) || l.mayBeKeptForJob(r, end) {
		return
	}
	// The extra time is at most the length of the outage. The leader measures that from its last log entry,
	// which it writes every few seconds. After a restore, that entry is the backup's last.
	lag := l.storeLag()
	lag.length += l.driftSince(r.submitted)
	if r.mayHaveExtraTime() {
		lag.length += min(maxExtraTime, l.leadership.absent.lengthSince(r.submitted)+poll)
	}
	if l.restoredAt.After(r.submitted) {
		lag.length += min(maxExtraTime, l.restoredAt.Sub(r.submitted))
	}
	l.differs(freed, lag, "%s exists after its end", r)
}

func (l *lab) compareDeadJob(j *labJob, consumer string) {
	lag := allowance{l.respondsSince(), lease + 5*time.Second}
	switch {
	case !j.killed && j.consumer == consumer && j.connectedSince().Before(j.ended.Add(-lease)) && !j.barredSince(j.submitted) && !j.restored():
		lag = l.storeLag() // it has released the claim itself
	case !j.lostPower:
		// The kernel delivers the job's last renewal when its node is reachable again. That matters while
		// the lease lasts, which a new leader has started anew.
		expiry := later(j.ended, lag.from).Add(lease + 5*time.Second)
		lag.from = later(lag.from, earlier(j.machine.cutOffUntil(j.ended), expiry))
	}
	l.differs(freed, lag, "%s is dead, and still has its claim", j)
}

// compareQueue checks that the queue has the waiting claims that are present, in their order, and no others.
func (l *lab) compareQueue() {
	o := &l.observer
	all, queue := l.allRequests(), o.status.Queue.Claims
	place := func(r *request) int {
		return slices.IndexFunc(queue, func(q wire.QueuedClaim) bool { return queuedName(q) == r.name })
	}
	for _, r := range all {
		l.compareWait(r)
		cutOff := r.job != nil && r.machine.unreachable.active > 0
		switch at := place(r); {
		case at >= 0 && cutOff:
			l.differs(placeKept, allowance{later(l.respondsSince(), r.machine.unreachable.began), poll + absence + sweepError}, "%s has no connection, and is still in the queue", r)
		case l.excused(excuseQueuedTwice, r.mayBeQueuedTwice()):
		case at >= 0 && r.isAway() && r.job.submission.replacing:
			lag := allowance{later(l.respondsSince(), r.job.submission.departed), poll + absence + sweepError}
			l.differs(placeKept, lag, "%s has no waiter, and is still in the queue", r)
		case at >= 0 && !r.alive():
			lag := allowance{l.respondsSince(), absence + sweepError}
			// The end of its connection may not have arrived, or only at a node that has forwarded the request.
			if r.connectedSince().After(r.ended) || len(l.members()) > 1 {
				lag.length += poll
			}
			l.differs(placeKept, lag, "%s is dead, and still in the queue", r)
		case !r.waiting() || cutOff || r.barredSince(time.Now()) || r.claimIn(o.entry.facts) != nil:
		case at < 0:
			l.differs(placeKept, allowance{r.connectedSince(), atOnce}, "%s waits, but is not in the queue", r)
		default:
			for _, first := range all {
				if first.waiting() && place(first) > at && o.listsByRank(queue[at], queue[place(first)]) {
					l.compareOrder(r, first)
				}
			}
		}
	}
}

// compareOrder checks two waiting claims that are listed by their rank.
func (l *lab) compareOrder(ahead, behind *request) {
	wrong := behind.goesFirst(ahead, l.observer.entry)
	unknown := l.excused(excuseUnknownOrder, !wrong && !ahead.goesFirst(behind, l.observer.entry))
	if l.judges(subjectOrder, !unknown && !behind.mayHaveLostPlace() && !behind.mayBeQueuedTwice()) && wrong {
		l.differs(placeKept, l.storeLag(), "%s is ahead of %s, which should go first", ahead, behind)
	}
}

// listsByRank reports whether two waiting claims must be listed by their present rank. Claims with an expected start are
// sorted by that start instead.
func (s *sample) listsByRank(a, b wire.QueuedClaim) bool {
	unknown := func(q wire.QueuedClaim) bool { return q.ExpectedStart == nil && q.Cause != wire.WaitingForTurn }
	return unknown(a) && unknown(b) && !s.status.Queue.Incomplete
}

// mayHaveLostPlace reports whether a waiting claim has been away for longer than it keeps its place.
func (r *request) mayHaveLostPlace() bool {
	return r.job != nil && r.machine.unreachable.lengthSince(r.queued)+r.lab.leadership.absent.lengthSince(r.queued) > longestAbsence
}

// compareWait checks that a wait ends with --wait, and with a cancellation.
func (l *lab) compareWait(r *request) {
	if !r.alive() || r.job != nil && !r.job.started.IsZero() {
		return
	}
	if r.wait >= 0 && time.Since(r.waitBegan()) > r.wait && l.judges(subjectWaitOver, !l.excused(excuseLeftByWaiter, r.isOverForWaiter())) {
		// In an outage, the last request ends with the client's timeout. And a job checks the GPUs that it has got.
		lastRequest := later(later(r.waitBegan().Add(r.wait), r.heard), l.leadership.absent.ended)
		from := later(earlier(r.connectedSince(), lastRequest.Add(commandTimeout)), r.machine.slow.last())
		if r.awaySince(r.submitted) { // the next waiter tries once more
			from = later(from, earlier(r.connectedSince(), r.job.submission.away.last().Add(commandTimeout)))
		}
		if r.isSubmitted() && !r.job.submission.inDoubtSince.IsZero() { // only the store can tell whether the job has started
			s := r.job.submission
			from = later(from, later(s.inDoubtSince.Add(offerTimeout), s.hasAccessSince().Add(maxResumption)))
		}
		lag := allowance{from, atOnce}
		if l.servesSince().After(r.submitted) { // a request that is repeated may wait for one more poll
			lag.length += poll
		}
		l.differs(undisturbed, lag, "%s still waits after its --wait", r)
	}
	if r.outer != nil && r.present() && r.job.mustSeeDeadlock() {
		l.differs(undisturbed, allowance{r.connectedSince(), poll + atOnce}, "%s waits for %s, in which it runs", r, r.outer)
	}
	// A waiting claim with a rejected token hears nothing.
	if !r.canceledAt.IsZero() && !l.leadership.absent.since(r.canceledAt) && !r.barredSince(time.Now()) {
		l.differs(durable, allowance{r.connectedSince(), atOnce}, "%s still waits, although its cancellation was acknowledged", r)
	}
}

// commandTimeout is how long the client tries a request.
const commandTimeout = 30 * time.Second

// compareMachine checks what status says about a machine.
func (l *lab) compareMachine(m *machine) {
	o := &l.observer
	for _, host := range o.status.Hosts {
		for _, g := range host.GPUs {
			if host.Name == m.name && l.device(g.Name) == nil {
				l.differs(exclusive, m.lag(), "%s has a provider %s that is none of its GPUs", m.name, g.Name)
			}
		}
	}
	for _, d := range m.gpus {
		l.compareGPU(d, o.entries(d))
	}
	if host := o.entry.inventory(slot{m.name, cpuClass}); m.unreachable.active > 0 && host.watched && !host.silent {
		l.differs(accurate, allowance{later(l.servesSince(), m.unreachable.began), 3*heartbeat + heartbeatSlack + atOnce}, "%s has missed three heartbeats, and is not silent", m.name)
	}
}

// holders returns everybody whom the status shows on a GPU.
func holders(entries []wire.GPUStatus) (claims, unclaimed []wire.StatusHolder) {
	for _, g := range entries {
		if g.State == wire.GPUClaimed {
			claims = append(claims, *g.Holder)
		} else if g.Holder != nil {
			unclaimed = append(unclaimed, *g.Holder)
		}
		unclaimed = append(unclaimed, g.Others()...)
	}
	return claims, unclaimed
}

func (l *lab) compareGPU(d *device, entries []wire.GPUStatus) {
	m, processes := d.machine, d.processes()
	claims, unclaimed := holders(entries)
	free := slices.ContainsFunc(entries, isFree)
	for _, g := range entries {
		if r := g.Reservation; r != nil && r.Stopping {
			if l.observer.entry.inventory(slot{d.String(), gpuClass}).stoppingUntil == 0 {
				l.differs(accurate, l.queueLag(), "%s is shown as kept for a released job, but none is listed", d)
			}
		} else if r != nil && !slices.ContainsFunc(l.observer.status.Queue.Claims, func(q wire.QueuedClaim) bool { return q.ID == r.ID }) {
			l.differs(accurate, l.queueLag(), "%s is shown as reserved for %s, which is not in the queue", d, r.ID)
		}
	}
	inventory := l.observer.entry.inventory(slot{d.String(), gpuClass})
	if free && (!inventory.inService() || l.observer.entry.used(inventory.slot, everyClaim) >= inventory.capacity) {
		l.fail(accurate, "%s is shown as free, but cannot be claimed: %+v", d, inventory)
	}
	if !d.works() {
		if free {
			l.differs(accurate, m.lag(), "%s does not work, but is shown as free", d)
		}
		if slices.ContainsFunc(entries, func(g wire.GPUStatus) bool { return g.State == wire.GPUClaimed && g.Reason == "" }) {
			l.differs(accurate, m.lag(), "%s does not work, but its claim is shown without a reason", d)
		}
		if inventory.broken {
			l.differs(served, m.lag(), "%s can recover, but is published as unusable, so no job waits for it", d)
		}
		return
	}
	if len(entries) == 0 {
		l.differs(accurate, m.lag(), "%s is not shown", d)
	}
	for _, p := range processes {
		shown := slices.ContainsFunc(slices.Concat(claims, unclaimed), func(h wire.StatusHolder) bool { return h.User == p.user.name })
		// The agent takes a program that starts during a claim for that claim's. It compares two clocks.
		attributed := (p.job == nil || !m.locks) && slices.ContainsFunc(claims, func(h wire.StatusHolder) bool {
			return h.Since.Before(p.started.Add(max(0, l.leadership.offset) + atOnce))
		})
		if !shown && !attributed {
			l.differs(accurate, m.lag(), "process %d of %s (job %v) runs on %s, which is shown as %s", p.pid, p.user.name, p.job, d, states(entries))
		}
	}
	for _, h := range unclaimed {
		if !slices.ContainsFunc(processes, func(p *osProcess) bool { return h.User == "" || p.user.name == h.User }) {
			l.differs(accurate, m.lag(), "%s is shown as used by process %d of %s, who runs nothing there", d, h.PID, h.User)
		}
	}
	if len(processes)+len(claims) == 0 && len(entries) > 0 && !free && entries[0].State != wire.GPUReserved && !inventory.operatorCordon {
		lag := m.lag()
		lag.from = later(lag.from, d.refused.Add(atOnce)) // as in wasRefused
		if inventory.silent {
			lag.from = later(m.unreachable.last(), l.reconnectedSince())
			lag.length += silence
		}
		l.differs(freed, lag, "%s is idle, but it is shown as %s: %s", d, states(entries), entries[0].Reason)
	}
}

func states(entries []wire.GPUStatus) string {
	var all []string
	for _, g := range entries {
		all = append(all, g.State)
	}
	return strings.Join(slices.Compact(all), " and ")
}

// compareJob checks a job against the store.
func (l *lab) compareJob(j *labJob) {
	o, m := &l.observer, j.machine
	if !j.running() {
		return
	}
	// A job notices a change of its claim with the next renewal.
	renewal := allowance{j.connectedSince(), lease/3 + atOnce}
	if j.holder().releasedAt.After(l.restoredAt) && !j.lost {
		l.differs(durable, renewal, "%s runs on, although its release was acknowledged", j)
	}
	l.compareEnd(j, renewal)
	l.compareShownEnd(j)
	if o.has(j.consumer) {
		return
	}
	expired := o.entry.expired[j.consumer]
	if expired != nil && m.unreachable.active == 0 && slices.ContainsFunc(o.unclaimed, func(u wire.Unclaimed) bool { return u.Holder.Consumer == j.consumer && !u.Unconfirmed }) {
		j.reported = o.lastAt.Add(-heartbeat) // the report is that old at most
	}
	visible := m.locks || slices.ContainsFunc(j.process.gpus, (*device).works) // to the agent; see docs/operating/gpus.md
	if visible && !o.drainWaitsFor(j) {
		l.differs(accurate, m.lag(), "%s runs, but drain would not wait for it", j)
	}
	// Limits count claims, so the job must get its claim back if there is room for it.
	if expired != nil && o.entry.hasRoomFor(expired) && j.state == lifecycle.Running {
		l.differs(accurate, m.lag(), "%s runs without its claim, although nobody else has its resources", j)
	}
	if expired == nil && j.claim == nil && !j.wasReleased() && !j.restored() && j.state == lifecycle.Running {
		l.differs(accurate, l.storeLag(), "%s runs without its claim, and the store has no record of it", j)
	}
}

// compareEnd checks that a running job stops in time: by its --for and its extensions, and by the store's end.
func (l *lab) compareEnd(j *labJob, renewal allowance) {
	now, steady := time.Now(), l.timeSteadySince(j.holder().submitted)
	renewal.length += j.drift()
	lag := allowance{length: atOnce + j.drift()}
	if len(j.ends) > 1 {
		lag = renewal
	}
	if len(j.grants) > 1 || j.restored() { // it has sent its end again, as a duration
		lag.length += maxRenewal
	}
	// A job that has not heard the store's end yet takes a jump backwards for an extension; see docs/operating/clocks.md.
	ownClock := len(j.ends) == 1 && (j.knowsEnd || j.claim != nil || l.leadership.behindAt.Before(j.submitted))
	if l.leadership.mayHaveGainedOutage(j.granted) {
		lag.length += l.leadership.absent.lengthSince(j.granted)
	}
	if _, end := j.limitBounds(); !end.IsZero() && l.judges(subjectLateStop, steady || ownClock) && now.After(end) && j.stopped.IsZero() {
		l.differs(accurate, lag, "%s runs beyond its --for", j)
	}
	c := l.observer.entry.claims[j.consumer]
	switch {
	case c == nil || c.end == 0 || c.hold.Until == 0 || !steady: // the simulation itself stops an inner job
	case j.claim != nil && j.claim.mayHaveExtraTime():
	case now.After(l.realTime(c.hold.Until)) && j.stopped.IsZero():
		if !j.mayLackItsEnd(c) {
			l.differs(accurate, renewal, "%s has no SIGTERM after the end of its claim", j)
		}
	case j.hung():
		if due := l.overdueAt(c); !due.IsZero() && now.After(due) {
			// After all nodes were off, a claim that seems to be over gets extra time: the clocks may be wrong.
			lag := allowance{l.respondsSince(), atOnce + j.drift()}
			if l.restartedSince(now.Add(-maxExtraTime - atOnce)) {
				lag.length += maxExtraTime
			}
			lag.length += l.uncertainty(l.realTime(c.created))
			l.differs(freed, lag, "%s does not stop, and still has its claim", j)
		}
	case j.submission != nil && j.limit > 0 && j.started.Sub(l.realTime(c.created)) > j.limit: // the job's offer took longer than its --for
	case c.hold.Backfill && c.hold.Grace > 0 && len(j.holder().ends) == 1 && now.After(l.latestDeclaredEnd(c)):
		l.differs(served, allowance{j.connectedSince(), atOnce + j.drift()}, "%s got in by backfill, and runs beyond its declared end", j)
	}
	if j.claim != nil && c == nil && !j.restored() && j.stopped.IsZero() {
		l.differs(accurate, renewal, "%s runs on, although the claim in its --claim has ended", j)
	}
}

// latestDeclaredEnd returns the latest declared end that a claim has had with its present expiry. A longest duration
// that is set later can come too late for the job's grace period.
func (l *lab) latestDeclaredEnd(c *storedClaim) time.Time {
	end := c.end
	for _, e := range l.journal.since(l.realTime(c.created)) {
		if earlier := e.claims[c.id]; earlier != nil && earlier.hold.Until == c.hold.Until {
			end = max(end, earlier.end)
		}
	}
	return l.realTime(end)
}

// mayLackItsEnd reports whether a job's claim has its first end, because the job's token could not record the end
// that counts from its start. See docs/operating/users.md.
func (j *labJob) mayLackItsEnd(c *storedClaim) bool {
	if j.claim != nil || j.limit == 0 || c.hold.Until != j.grants[len(j.grants)-1].hold.Until {
		return false
	}
	return j.barredAtStart()
}

// barredAtStart reports whether the job's token may have been unable to record its start.
func (j *labJob) barredAtStart() bool {
	barred := &j.user.barred
	return barred.lengthSince(j.granted) > barred.lengthSince(j.started.Add(atOnce))
}

// overdueAt returns when the cluster must end a claim whose job does not stop, or the zero time.
func (l *lab) overdueAt(c *storedClaim) time.Time {
	var due time.Time
	if c.hold.Backfill {
		due = l.realTime(c.hold.Until).Add(time.Duration(c.hold.Grace) * time.Second)
	}
	if longest := l.journal.latest().longest(c.user); longest > 0 {
		due = earlier(due, later(l.realTime(c.hold.Until), l.realTime(c.created).Add(longest)))
	}
	if due.IsZero() || c.hold.Until == 0 {
		return time.Time{}
	}
	return due.Add(stopAllowance + lease)
}

// is reports whether something that runs without a claim is the job.
func (j *labJob) is(u wire.Unclaimed) bool {
	byPID := u.Holder.PID == int64(j.pid) || j.running() && u.Holder.PID == int64(j.process.pid)
	return u.Host == j.machine.name && (byPID || j.consumer != "" && u.Holder.Consumer == j.consumer)
}

// drainWaitsFor reports whether "treenode drain" would wait for a job without a claim, or for something on one of its
// GPUs that the job counts as.
func (o *observer) drainWaitsFor(j *labJob) bool {
	occupied := func(d *device) bool {
		claims, unclaimed := holders(o.entries(d))
		listed := slices.ContainsFunc(o.entries(d), func(g wire.GPUStatus) bool {
			return slices.ContainsFunc(o.unclaimed, func(u wire.Unclaimed) bool { return slices.Contains(u.Providers, g.Provider) })
		})
		return len(claims) > 0 || len(unclaimed) > 0 && listed
	}
	return slices.ContainsFunc(o.unclaimed, j.is) || slices.ContainsFunc(j.process.gpus, occupied)
}
