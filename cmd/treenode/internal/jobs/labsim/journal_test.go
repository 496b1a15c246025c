package labsim

import (
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
)

// This file records every state that a node applies, and checks each against the one before it. So the
// other checks know what was in force at any time, also during faults.

// journal is the record of one history.
type journal struct {
	// entries are in the order in which they were first applied, across restores.
	entries []*entry
	byIndex map[position]*entry
	// claims has the latest version of every claim that there ever was, and released when each was released.
	claims   map[string]*storedClaim
	released map[string]time.Time
	// periods are the periods for which claims have held GPUs.
	periods []*period
}

// position identifies a state. epoch counts the restores before it.
type position struct {
	epoch int
	index uint64
}

// entry is a log entry with the state after it.
type entry struct {
	position
	*facts
	term    uint64
	state   *tree.State
	sum     [sha256.Size]byte
	applied time.Time // by the first node
	logTime tree.Time
	// restarts is set if it is the first entry after all nodes were off.
	restarts bool
	// changed are the numbers of the commands that a watch must report.
	changed []int
	// scores has each user's recent GPU time.
	scores map[string]time.Duration
}

func (j *journal) latest() *entry { return j.entries[len(j.entries)-1] }

// at returns the entry whose state a node shows at an index, or nil if the cluster has none yet.
func (j *journal) at(p position) *entry {
	for _, e := range slices.Backward(j.entries) {
		if e.epoch == p.epoch && e.index <= p.index {
			return e
		}
	}
	return nil
}

// since returns the entries whose states were current at some time from t on.
func (j *journal) since(t time.Time) []*entry {
	first := len(j.entries) - 1
	for first > 0 && !j.entries[first].applied.Before(t) {
		first--
	}
	return j.entries[first:]
}

// anySince reports whether any state from t on satisfies ok.
func (j *journal) anySince(t time.Time, ok func(*facts) bool) bool {
	return slices.ContainsFunc(j.since(t), func(e *entry) bool { return ok(e.facts) })
}

// rollBack records that the cluster continues from a backup.
func (l *lab) rollBack(backup position) {
	restored := *l.journal.at(backup)
	restored.position, restored.applied, restored.changed = position{epoch: l.epoch}, time.Now(), nil
	restored.restarts = false
	l.recordPeriods(l.journal.latest(), &restored, nil)
	l.journal.entries = append(l.journal.entries, &restored)
}

// record is a node's cluster.Config.EntryHook.
func (l *lab) record(n *node, epoch int, applied feed.Entry, view *fsm.View) {
	j := &l.journal
	e := &entry{position: position{epoch, applied.Index}, term: applied.Term, state: view.Tree, sum: sha256.Sum256(applied.Data), applied: time.Now(), logTime: view.LogTime()}
	if first := j.byIndex[e.position]; first != nil {
		if first.sum != e.sum || first.state.Revision() != e.state.Revision() {
			l.fail(durable, "%s has applied another entry or got another state at index %d than an earlier node", n.name, e.index)
		}
		return
	}
	previous := j.latest()
	if e.index < previous.index {
		l.fail(durable, "%s has applied a new entry at index %d, although the log had reached %d", n.name, e.index, previous.index)
	}
	e.facts = previous.facts
	if e.state != previous.state {
		e.facts = readFacts(e.state)
	}
	c := readChange(previous, e, applied)
	j.entries, j.byIndex[e.position] = append(j.entries, e), e
	if c.setsTime || time.Until(l.realTime(e.logTime)) > atOnce { // its leader may have been too brief for findLeader
		l.leadership.jumpedAt = time.Now()
	}
	l.recordPeriods(previous, e, c.resumed)
	l.checkScores(c)
	l.checkOutages(c)
	if e.facts != previous.facts {
		l.checkChange(c)
	}
}

// change is what one entry did.
type change struct {
	before, after *entry
	setsTime      bool
	// These are the consumers that its accepted commands named.
	resumed, released, ended, unused []string
	// canceled are the IDs of the jobs that the entry canceled.
	canceled []string
	// releasesUser is set if the entry removed a user with their claims.
	releasesUser bool
	// unclaimed are its changes of the kind tree.ChangedUnclaimed.
	unclaimed []tree.Change
}

func readChange(before, after *entry, applied feed.Entry) *change {
	decoded, err := fsm.DecodeEntry(applied.Data)
	must(err)
	c := &change{before: before, after: after, setsTime: decoded.Kind == fsm.KindSetTime}
	after.restarts = decoded.Kind == fsm.KindResume
	for i, encoded := range decoded.Commands {
		result := applied.Results[i]
		if result.Refused != nil || result.Replayed {
			continue
		}
		for range result.Touched.Changes() {
			after.changed = append(after.changed, i)
			break
		}
		c.unclaimed = append(c.unclaimed, result.Touched.Unclaimed()...)
		command, err := fsm.DecodeCommand(encoded)
		must(err)
		for _, op := range command.Txn.Ops {
			c.addOp(op)
		}
	}
	return c
}

func (c *change) addOp(op tree.Op) {
	switch op := op.(type) {
	case tree.Resume:
		c.resumed = append(c.resumed, op.Consumer.String())
	case tree.Release:
		for _, id := range op.Consumers {
			c.released = append(c.released, id.String())
		}
	case tree.EndHolds:
		for _, h := range op.Holds {
			if h.Revision != 0 {
				c.ended = append(c.ended, h.Consumer.String())
			}
		}
	case tree.MarkUnused:
		c.unused = append(c.unused, op.Consumer.String())
	case tree.CancelJobs:
		for _, id := range op.Jobs {
			c.canceled = append(c.canceled, id.String())
		}
		for _, claim := range op.Claims {
			c.canceled = append(c.canceled, tree.JobOf(claim.Consumer).String())
		}
	case tree.RemoveUser:
		c.releasesUser = c.releasesUser || op.Release
	}
}

// cancels reports whether the entry has canceled the job of a consumer.
func (c *change) cancels(consumer string) bool {
	return slices.Contains(c.canceled, jobid.Of(consumer))
}

// justBefore returns the state before the entry, plus the claims that the entry granted before the given claim.
func (c *change) justBefore(claim *storedClaim) *entry {
	e := *c.before
	for id, other := range c.after.claims {
		if c.before.claims[id] == nil && other.hold.Fence < claim.hold.Fence {
			e.facts = e.edited(id, other)
		}
	}
	return &e
}

// checkChange checks the claims that an entry has made, changed or removed.
func (l *lab) checkChange(c *change) {
	before, after := c.before, c.after
	for _, m := range l.machines {
		host := slot{m.name, cpuClass}
		connected := later(later(m.unreachable.last(), l.reconnectedSince()), m.firstReading)
		if m.unreachable.began.Before(l.restoredAt) && m.unreachable.since(l.restoredAt) { // its first heartbeat is for the earlier cluster
			connected = connected.Add(heartbeat)
		}
		if after.inventory(host).silent && !before.inventory(host).silent && time.Since(connected) > heartbeat {
			l.fail(accurate, "%s has fallen silent, although its agent was connected", m.name)
		}
		switch away := m.unreachable; {
		case after.inventory(host).silent && !before.inventory(host).silent:
			m.silentSince = time.Now()
		case before.inventory(host).silent && !after.inventory(host).silent && m.silentSince.After(l.restoredAt):
			// Its first heartbeat came after the outage in which it fell silent.
			i := slices.IndexFunc(away.past, func(p [2]time.Time) bool { return p[0].Before(m.silentSince) && p[1].After(m.silentSince) })
			if i >= 0 && time.Since(away.past[i][1]) < silence-atOnce {
				l.fail(undisturbed, "%s is back in service %v after its outage, want %v", m.name, time.Since(away.past[i][1]), silence)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(before.claims)) {
		if after.claims[id] == nil {
			l.checkRemoval(c, before.claims[id])
		}
	}
	for id, expired := range before.expired {
		if r := l.requestNamed(l.journal.claims[id].label); r != nil && expired.reported {
			r.job.mayBeReported = time.Now()
		}
		if after.expired[id] == nil && after.claims[id] == nil && (c.releasesUser || slices.Contains(c.released, id) || c.cancels(id)) {
			l.journal.released[id] = time.Now()
		}
	}
	// Record all grants first, because the check of one grant needs to know the entry's other grants.
	ids := slices.Sorted(maps.Keys(after.claims))
	for _, id := range ids {
		claim := after.claims[id]
		if r := l.requestNamed(claim.label); r != nil && before.claims[id] == nil {
			l.logf("index %d: %s gets %v", after.index, r, claim.amounts)
			r.grants, r.lastGranted = append(r.grants, claim), time.Now()
		}
	}
	for _, id := range ids {
		old, claim := before.claims[id], after.claims[id]
		again := l.journal.claims[id] != nil
		l.journal.claims[id] = claim
		switch r := l.requestNamed(claim.label); {
		case r == nil: // a claim of seats
			l.checkCapacity(c, claim)
		case old == nil:
			l.checkGrant(c, r, claim, again)
		case claim.hold.Until != old.hold.Until && !c.setsTime:
			l.checkDuration(c, r, claim, old.hold.Until)
			l.checkExtension(c, r, old, claim)
		}
	}
}

// checkRemoval checks that a claim has ended for a reason.
func (l *lab) checkRemoval(c *change, claim *storedClaim) {
	r := l.requestNamed(claim.label)
	released := slices.Contains(c.released, claim.id) || c.releasesUser && !slices.Contains(c.ended, claim.id)
	if released || c.cancels(claim.id) || c.before.state.CanceledBy(mustParse(claim.id)) != "" {
		l.journal.released[claim.id] = time.Now()
	}
	if r == nil {
		return
	}
	if r.job != nil && !released && !c.cancels(claim.id) && c.before.state.CanceledBy(mustParse(claim.id)) != "" {
		r.job.expiredCanceled = true
		r.job.missedRestore = l.restoredAt.After(later(r.job.confirmed, r.job.granted))
	} else if r.job != nil && released {
		r.job.expiredCanceled, r.job.missedRestore = false, false
	}
	l.logf("index %d: the claim of %s ends, released: %t", c.after.index, r, released)
	// A new waiter refuses the claim that its predecessor got. If the new waiter then dies, only this release shows the refusal.
	if released && !r.released && r.isAway() && r.job.supervisor == nil {
		r.refused = time.Now()
	}
	for s := range claim.amounts {
		if d := l.device(s.provider); d != nil && c.before.inventory(s).capacity == 1 {
			d.endedFence = max(d.endedFence, claim.hold.Fence)
		}
	}
	switch j := r.job; {
	case released && !r.released && (j == nil || j.running() && j.consumer == claim.id):
		l.fail(undisturbed, "the claim of %s was released, although nobody with the right has asked for that", r)
	case released:
	case c.cancels(claim.id) && j.submission != nil && !j.submission.hasRecord(): // the cluster releases the claim of a job without a record
	case j == nil:
		end, _ := r.ends.bounds(time.Now(), l.restoredAt)
		if l.judges(subjectTimedClaim, l.timeSteadySince(r.submitted)) && time.Until(end) > clockError+l.driftSince(r.submitted) {
			l.fail(durable, "%s has ended %v before its end", r, time.Until(end))
		}
		l.checkExtraTime(c, r, claim)
	case j.hung() && c.before.claims[claim.id].end != 0 && elapsed(claim.end, c.after.logTime) > stopAllowance+lease-j.grace-atOnce:
		j.wasOverdue = true
	case j.consumer != claim.id:
	case time.Since(j.renewed) < lease:
		l.fail(undisturbed, "the lease of %s has run out %v after a renewal", j, time.Since(j.renewed))
	case j.running() && !j.lost && !j.mayMissRenewals():
		l.fail(undisturbed, "the lease of %s has run out without an outage", j)
	}
}

// checkExtraTime checks that a timed claim which has ended has had its extra time after an outage. The leader
// measures the outage between two entries, and takes some seconds off for the time in which it was idle.
func (l *lab) checkExtraTime(c *change, r *request, claim *storedClaim) {
	entries := l.journal.since(r.submitted)
	for i, e := range entries[1:] {
		before := entries[i]
		extra, old := min(maxExtraTime, elapsed(before.logTime, e.logTime)-poll), before.claims[claim.id]
		promised := extra > poll && e.epoch == before.epoch && before.index != 0 && e.epoch == c.after.epoch
		if promised && old != nil && old.hold == claim.hold && elapsed(e.logTime, c.after.logTime) < extra && l.timeSteadySince(r.submitted) {
			l.fail(durable, "%s has ended %v after an outage of %v, without its extra time", r, elapsed(e.logTime, c.after.logTime), extra+poll)
		}
	}
}

// checkCapacity checks that no claim has grown beyond a capacity. A capacity may be lowered under a claim.
func (l *lab) checkCapacity(c *change, claim *storedClaim) {
	old := c.before.claims[claim.id]
	for s, amount := range claim.amounts {
		if old != nil && old.amounts[s] >= amount {
			continue
		}
		capacity := max(c.before.inventory(s).capacity, c.after.inventory(s).capacity)
		if used := c.after.used(s, everyClaim); used > capacity {
			l.fail(exclusive, "%s is claimed %d times at index %d, although its capacity is %d", s.provider, used, c.after.index, capacity)
		}
	}
}

// checkGrant checks a claim that has just been made. again is set if the consumer has had one before. The
// commands of an entry are not told apart, so a setting counts only if it holds before and after it.
func (l *lab) checkGrant(c *change, r *request, claim *storedClaim, again bool) {
	l.checkCapacity(c, claim)
	for class, want := range r.resources() {
		if got := claim.amount(class); got != want {
			l.fail(exclusive, "%s has got %d of %s, want %d", r, got, class, want)
		}
	}
	if slices.Contains(c.resumed, claim.id) {
		if at, ok := l.journal.released[claim.id]; ok && at.After(l.restoredAt) {
			l.fail(durable, "%s has resumed a claim that was released", r)
		}
		return
	}
	if r.job != nil {
		r.job.checkNotReleased()
	}
	// A new claim has the end that the job last knew, so a later one may be lost.
	for _, end := range r.ends {
		if again && r.job != nil && end.acknowledged.After(r.job.confirmed) && end != r.ends[0] {
			end.acknowledged = time.Time{}
		}
	}
	namesProviders := again || r.named != nil
	for s := range claim.amounts {
		before, after := c.before.inventory(s), c.after.inventory(s)
		switch {
		case r.needs()[pool{after.root, s.class}] == 0:
			l.fail(exclusive, "%s has got %s, which is not on its machine", r, s.provider)
		case !namesProviders && !l.journal.anySince(l.chosenSince(r), func(b *facts) bool { return b.inventory(s).inService() }):
			l.fail(accurate, "%s has got %s, which is out of service: %+v", r, s.provider, after)
		case before.operatorCordon && after.operatorCordon && claim.user != "" && !slices.Contains(c.before.admins, claim.user):
			l.fail(authorized, "%s has got %s, which an operator has cordoned", r, s.provider)
		}
		l.checkQuotas(c, r, claim, s.class)
	}
	l.checkDuration(c, r, claim, 0)
	if !again {
		l.checkTurn(c, r, claim)
		l.checkPassing(c, r, claim)
	}
}

// chosenSince returns the earliest time at which the search can have chosen a claim that is granted now.
func (l *lab) chosenSince(r *request) time.Time {
	if recently := time.Now().Add(-clockError); l.respondsSince().Before(recently) {
		return recently
	}
	return r.submitted
}

// checkQuotas checks the limits on one class of a new claim. Only a job that resumes may exceed them.
func (l *lab) checkQuotas(c *change, r *request, claim *storedClaim, class string) {
	counted := c.after.facts
	for _, id := range c.resumed {
		counted = counted.edited(id, nil)
	}
	earlier := c.before.quotas(claim.user, claim.project, class)
	for _, q := range counted.quotas(claim.user, claim.project, class) {
		l.counts[countLimited]++
		unchanged := slices.ContainsFunc(earlier, func(old quota) bool { return old.owner == q.owner && old.limit == q.limit })
		if l.judges(subjectLimit, !l.excused(excuseSameEntry, !unchanged)) && q.used > q.limit {
			l.fail(accurate, "%s has got its claim, so that %s holds %d of %s; the limit is %d", r, q.owner, q.used, class, q.limit)
		}
	}
}

// checkDuration checks a new or later end against the user's longest duration. was is the end before, or 0.
func (l *lab) checkDuration(c *change, r *request, claim *storedClaim, was tree.Time) {
	longest := c.after.longest(claim.user)
	if longest == 0 || longest != c.before.longest(claim.user) || was != 0 && claim.hold.Until != 0 && claim.hold.Until <= was {
		return
	}
	if claim.hold.Until == 0 || elapsed(claim.created, claim.hold.Until) > longest+time.Second { // ends are whole seconds
		l.fail(accurate, "%s may last until %v after its start (0 is for ever), although the longest duration is %v",
			r, max(0, elapsed(claim.created, claim.hold.Until)), longest)
	}
}
