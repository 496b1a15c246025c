package labsim

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// This file checks GPU time: the scores of the fair order, and the GPU-hours.

// period is a period for which a claim has held GPUs, in the cluster's time. to is 0 while it lasts.
type period struct {
	claim    *storedClaim
	from, to tree.Time
	// lastSeen is set if it counts only until then, because of an outage.
	lastSeen tree.Time
	// restored is set if it began with a restore, and so in a gap of the audit.
	restored bool
	resumed  bool
}

// lastPeriod returns the latest period of a consumer, or nil.
func (j *journal) lastPeriod(id string) *period {
	for _, s := range slices.Backward(j.periods) {
		if s.claim.id == id {
			return s
		}
	}
	return nil
}

// recordPeriods begins and ends the periods of the claims that differ between two entries.
func (l *lab) recordPeriods(before, after *entry, resumed []string) {
	j, now := &l.journal, max(before.logTime, after.logTime)
	for id, c := range before.claims {
		if after.claims[id] == nil && c.amount(gpuClass) > 0 {
			j.lastPeriod(id).to = now
		}
	}
	for id, c := range after.claims {
		if before.claims[id] == nil && c.amount(gpuClass) > 0 {
			j.periods = append(j.periods, &period{claim: c, from: now, restored: after.epoch != before.epoch, resumed: slices.Contains(resumed, id)})
		}
	}
}

// meanLife is in hours. Scores fade by half in a week.
const meanLife = 7 * 24 / math.Ln2

// scoreOf returns what a claim adds to a score at the time now, if it was held between two earlier times.
func scoreOf(claim *storedClaim, from, until, now tree.Time) time.Duration {
	fade := func(t tree.Time) float64 { return math.Expm1(-elapsed(t, now).Hours() / meanLife) }
	hours := float64(claim.amount(gpuClass)) * meanLife * (fade(until) - fade(from))
	return time.Duration(hours * float64(time.Hour))
}

// runningScore returns what a user's jobs that run without their claims after the entry add to the score at the
// time now.
func (e *entry) runningScore(user string, now tree.Time) (sum time.Duration) {
	if e.state == nil {
		return 0
	}
	for r := range e.state.ExpiredClaims() {
		if r.User == user {
			sum += scoreOf(e.expired[r.Consumer.String()], r.Counted, e.state.RunsUntil(&r, e.logTime), now)
		}
	}
	return sum
}

// unclaimedScore returns what an entry's changes add to a user's GPU-hours besides the time of claims, as a score.
func (l *lab) unclaimedScore(c *change, user string) (sum time.Duration) {
	var from tree.Time
	now := c.after.logTime
	for _, v := range c.unclaimed {
		claim := l.journal.claims[v.Consumer.String()]
		if claim == nil || c.ownerOf(claim) != user {
			continue
		}
		switch v.Field {
		case "from":
			from = parseTime(v.After)
		case "until":
			sum += scoreOf(claim, from, parseTime(v.After), now)
		case "last_seen":
			sum -= scoreOf(claim, parseTime(v.After), now, now)
		}
	}
	return sum
}

// ownerOf returns whose a claim or its record was before the entry.
func (c *change) ownerOf(claim *storedClaim) string {
	return cmp.Or(c.before.claims[claim.id], c.before.expired[claim.id], claim).user
}

func parseTime(text string) tree.Time {
	t, err := time.Parse(time.RFC3339, text)
	must(err)
	return tree.Time(t.UnixMicro())
}

// checkScores computes the scores of a new entry, and compares them with the store's. Except for refused claims, the scores
// must count the same use as the GPU-hours. checkHours compares the GPU-hours with what has really run.
func (l *lab) checkScores(c *change) {
	before, after := c.before, c.after
	after.scores = map[string]time.Duration{}
	for user, score := range before.scores {
		after.scores[user] = time.Duration(float64(score) * math.Exp(-elapsed(before.logTime, after.logTime).Hours()/meanLife))
	}
	for _, claim := range before.claims {
		after.scores[claim.user] += scoreOf(claim, before.logTime, after.logTime, after.logTime)
		if c.waives(claim) {
			after.scores[claim.user] -= scoreOf(claim, claim.created, after.logTime, after.logTime)
		}
	}
	for _, p := range l.people {
		got := time.Duration(after.state.GPUTime(p.name, after.logTime)) * time.Microsecond
		want := after.scores[p.name] + l.unclaimedScore(c, p.name)
		want += after.runningScore(p.name, after.logTime) - before.runningScore(p.name, after.logTime)
		after.scores[p.name] = got
		if (got-want).Abs() > time.Millisecond && !c.setsTime {
			l.fail(served, "%s has a score of %v at index %d, want %v", p.name, got, after.index, want)
		}
	}
}

// waives reports whether the entry has given back a refused claim without adding it to a score. Such a claim is at most two
// minutes old, and has not lasted through an outage.
func (c *change) waives(claim *storedClaim) bool {
	if !slices.Contains(c.unused, claim.id) || elapsed(claim.created, c.after.logTime) > 2*time.Minute {
		return false
	}
	stored, _ := c.before.state.FindConsumer(mustParse(claim.id))
	return stored.UpdatedAt() == claim.created && c.before.state.BeforeOutage(stored.UUID()) == 0
}

func mustParse(id string) tree.UUID {
	parsed, ok := tree.ParseUUID(id)
	if !ok {
		panic("no UUID: " + id)
	}
	return parsed
}

// minOutage is the shortest time between two log entries that counts as an outage, unless all nodes have restarted.
const minOutage = 30 * time.Second

// outageBefore returns the entry before the i-th if an outage lies between the two, or nil.
func (j *journal) outageBefore(i int) *entry {
	before, e := j.entries[i-1], j.entries[i]
	if before.state != nil && (e.restarts || elapsed(before.logTime, e.logTime) >= minOutage) {
		return before
	}
	return nil
}

// checkOutages checks how far the claims count that an entry has ended, by expiry or release. An outage counts only
// for a job that has returned from it.
func (l *lab) checkOutages(c *change) {
	for _, v := range c.unclaimed {
		if v.Field == "last_seen" {
			l.journal.lastPeriod(v.Consumer.String()).lastSeen = parseTime(v.After)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.before.claims)) {
		claim := c.before.claims[id]
		if c.after.claims[id] != nil || claim.amount(gpuClass) == 0 {
			continue
		}
		if r := l.requestNamed(claim.label); r != nil && l.timeSteadySince(r.submitted) && r.submitted.After(l.restoredAt) {
			l.checkOutage(c, r, claim, l.journal.lastPeriod(id).lastSeen)
		}
	}
}

func (l *lab) checkOutage(c *change, r *request, claim *storedClaim, lastSeen tree.Time) {
	before, back := l.journal.lastOutage(claim)
	j := r.job
	switch {
	case lastSeen != 0 && before == nil:
		l.fail(accurate, "%s counts only until %v before its end, although there was no outage", r, elapsed(lastSeen, c.after.logTime))
	case before == nil || j == nil:
	case lastSeen != 0:
		margin := time.Duration(0)
		if back.term != c.after.term { // a leader that is being replaced accepts renewals that it can no longer record
			margin = atOnce
		}
		if returned := j.renewed.Sub(back.applied); j.consumer == claim.id && returned > margin {
			l.fail(accurate, "%s is not charged for an outage, although it has renewed its lease %v after it", j, returned)
		}
		if slices.Contains(c.released, claim.id) && !r.released && !j.started.IsZero() {
			l.fail(accurate, "%s is not charged for an outage, although it has released its claim after it", j)
		}
	case j.lostPower && back.applied.Sub(j.ended) > commandTimeout && before.claims[claim.id].user == claim.user:
		l.fail(accurate, "%s is charged for an outage of %v, in which it has died", j, elapsed(before.logTime, back.logTime))
	}
}

// lastOutage returns the entries around the latest outage in the life of a claim, or nil.
func (j *journal) lastOutage(claim *storedClaim) (before, after *entry) {
	for i := len(j.entries) - 1; i > 0; i-- {
		if held := j.entries[i-1].claims[claim.id]; held == nil || held.hold.Fence != claim.hold.Fence {
			break
		}
		if before := j.outageBefore(i); before != nil {
			return before, j.entries[i]
		}
	}
	return nil, nil
}

// certainlyCounted returns up to when a job without its claim certainly counts. The API still shows it after an
// outage, but it counts only until the last entry before that, unless its agent has reported it again.
func (l *lab) certainlyCounted(j *labJob) time.Time {
	entries := l.journal.entries
	for i := 1; i < len(entries); i++ {
		before := l.journal.outageBefore(i)
		if before == nil || before.expired[j.consumer] == nil {
			continue
		}
		reportedAgain := slices.ContainsFunc(entries[i:], func(e *entry) bool {
			r, ok := e.state.ExpiredClaim(mustParse(j.consumer))
			return ok && r.Counted >= entries[i].logTime
		})
		if !reportedAgain && !j.reported.IsZero() {
			return earlier(j.reported, time.UnixMicro(int64(before.logTime)))
		}
	}
	return j.reported
}

// checkHours compares each user's GPU-hours with the time for which they had claims, or ran jobs without.
func (l *lab) checkHours() {
	var hours wire.UsageHours
	n := l.members()[0]
	err := l.command(l.admin, func(ctx context.Context, c *client.Client) (err error) {
		hours, err = c.UsageHours(ctx, client.HoursQuery{By: []string{wire.ByUser}})
		return err
	}, n)
	if l.ctx.Err() != nil {
		return
	}
	l.logf("GPU-hours of %s: %+v, %v", n.name, hours, err)
	if err != nil {
		l.fail(accurate, "the GPU-hours cannot be read: %v", err)
	}
	if !l.judges(subjectHours, l.timeSteadySince(l.start)) {
		return
	}
	l.excused(excuseAuditGap, len(hours.Gaps) > 0)
	for _, p := range l.people {
		var got time.Duration
		if i := slices.IndexFunc(hours.Sums, func(s wire.HoursSum) bool { return s.User == p.name }); i >= 0 {
			got = time.Duration(hours.Sums[i].Hours * float64(time.Hour))
		}
		least, most := l.hoursOf(p, hours)
		l.counts[countLeastHours] += int(least / time.Millisecond)
		l.counts[countMostHours] += int(most / time.Millisecond)
		if got < least-clockError || got > most+clockError {
			l.fail(accurate, wrongHours, p.name, got.Round(time.Millisecond), least, most, l.jobOnAnothersClaim(p))
		}
	}
}

const wrongHours = "%s has %v of GPU time, want from %v to %v (on another's claim: %v)"

// jobOnAnothersClaim returns a job that a person has started on somebody else's claim, or that somebody else has
// started on theirs, or nil.
func (l *lab) jobOnAnothersClaim(p *person) *labJob {
	return pickFirst(l.jobs, func(j *labJob) bool {
		return j.claim != nil && !j.started.IsZero() && j.claim.user != j.user && (j.user == p || j.claim.user == p)
	})
}

// hoursOf returns the bounds of a person's GPU time. They differ only by the gaps of the audit, by small jumps of
// time, and by the time for which a job had no claim.
func (l *lab) hoursOf(p *person, hours wire.UsageHours) (least, most time.Duration) {
	inGaps := func(from, to time.Time) (sum time.Duration) {
		for _, gap := range append([]wire.HoursGap{{To: hours.Since}}, hours.Gaps...) {
			sum += max(0, earlier(gap.To, to).Sub(later(gap.From, from)))
		}
		return sum
	}
	for i, s := range l.journal.periods {
		r := l.requestNamed(s.claim.label)
		if r.user != p {
			continue
		}
		gpuTime := func(d time.Duration) time.Duration { return time.Duration(s.claim.amount(gpuClass)) * d }
		from, to := time.UnixMicro(int64(s.from)), hours.Until
		if s.to != 0 {
			to = time.UnixMicro(int64(s.to))
		}
		counted := to
		if s.lastSeen != 0 {
			counted = later(from, time.UnixMicro(int64(s.lastSeen)))
		}
		// Of a claim that began or ended in a gap, the audit may know nothing.
		known := !s.restored && inGaps(from, from.Add(time.Microsecond))+inGaps(to.Add(-time.Microsecond), to) == 0
		if known {
			least += gpuTime(counted.Sub(from) - inGaps(from, counted))
		}
		if inGaps(counted, to) > 0 || !known {
			counted = to
		}
		most += gpuTime(counted.Sub(from))
		// The audit has each entry's stamp, which is behind the log's time just after a jump backwards.
		drift := gpuTime(l.driftAround(from) + l.driftAround(to))
		least, most = least-drift, most+drift
		// The time without the claim counts if the job resumes, and otherwise while the agent reports the job.
		var certain, possible time.Time
		if next := slices.IndexFunc(l.journal.periods[i+1:], func(o *period) bool { return o.claim.id == s.claim.id }); next >= 0 {
			possible = time.UnixMicro(int64(l.journal.periods[i+1+next].from))
			if l.journal.periods[i+1+next].resumed {
				certain = possible
			}
		} else if j := r.job; j != nil && j.consumer == s.claim.id {
			certain, possible = l.certainlyCounted(j), j.mayBeReported
			if j.restored() && inGaps(j.started, j.ended) > 0 { // a job that runs through the gap of a restore counts in full
				possible = later(possible, j.ended)
			}
			// Both times come from the real clock, so allow for the drift of the cluster's time.
			certain, possible = certain.Add(-l.driftSince(l.start)), possible.Add(l.driftSince(l.start))
		}
		if certain.After(to) && inGaps(to, certain) == 0 && !l.restoredAt.After(from) {
			least += gpuTime(certain.Sub(counted))
		}
		if !possible.Before(to.Add(-atOnce)) { // possible may come from the real clock
			most += gpuTime(later(to, possible).Sub(counted))
		}
	}
	return least, most
}
