package labsim

import (
	"context"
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

// scoreOf returns what a claim that has just been held for a time adds to a score.
func scoreOf(claim *storedClaim, held time.Duration) time.Duration {
	hours := float64(claim.amount(gpuClass)) * meanLife * -math.Expm1(-held.Hours()/meanLife)
	return time.Duration(hours * float64(time.Hour))
}

// checkScores computes the scores of a new entry, and compares them with the store's.
func (l *lab) checkScores(c *change) {
	before, after := c.before, c.after
	after.scores = map[string]time.Duration{}
	for user, score := range before.scores {
		after.scores[user] = time.Duration(float64(score) * math.Exp(-elapsed(before.logTime, after.logTime).Hours()/meanLife))
	}
	for _, claim := range before.claims {
		since := before.logTime
		if !before.upgraded { // the scores begin with the claims that exist at the upgrade
			since = claim.created
		}
		if after.upgraded {
			after.scores[claim.user] += scoreOf(claim, elapsed(since, after.logTime))
		}
	}
	// The time without the claim counts too.
	unclaimed := map[string]time.Duration{}
	for _, id := range c.resumed {
		if expired, ok := before.state.ExpiredClaim(mustParse(id)); ok && after.claims[id] != nil {
			unclaimed[expired.User] += scoreOf(after.claims[id], elapsed(expired.Expired, after.logTime))
		}
	}
	for _, p := range l.people {
		got, claimed := time.Duration(after.state.GPUTime(p.name, after.logTime))*time.Microsecond, after.scores[p.name]
		after.scores[p.name] = got
		is := func(want time.Duration) bool { return (got - want).Abs() <= time.Millisecond }
		switch want := claimed + unclaimed[p.name]; {
		case is(want), c.setsTime: // the manual does not say what a correction of the time does to scores
		case is(claimed):
			l.fail(served, wrongScoreAfterResume, p.name, got, want)
		default:
			l.fail(served, "%s has a score of %v at index %d, want %v", p.name, got, after.index, want)
		}
	}
}

const wrongScoreAfterResume = "%s has a score of %v after a job has resumed, want %v"

func mustParse(id string) tree.UUID {
	parsed, ok := tree.ParseUUID(id)
	if !ok {
		panic("no UUID: " + id)
	}
	return parsed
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
	if !l.timeSteadySince(l.start) {
		return
	}
	l.counts[countHours]++
	for _, p := range l.people {
		var got time.Duration
		if i := slices.IndexFunc(hours.Sums, func(s wire.HoursSum) bool { return s.User == p.name }); i >= 0 {
			got = time.Duration(hours.Sums[i].Hours * float64(time.Hour))
		}
		least, most := l.hoursOf(p, hours)
		l.counts[countLeastHours] += int(least / time.Millisecond)
		l.counts[countMostHours] += int(most / time.Millisecond)
		if got < least-clockError || got > most+clockError {
			besideRecord := pickFirst(l.jobs, func(j *labJob) bool { return got > most && j.user == p && j.leftUnusedRecord() })
			l.fail(accurate, wrongHours, p.name, got.Round(time.Millisecond), least, most, l.jobOnAnothersClaim(p), besideRecord)
		}
	}
}

const wrongHours = "%s has %v of GPU time, want from %v to %v (on another's claim: %v; beside an unused record: %v)"

// jobOnAnothersClaim returns a job that a person has started on somebody else's claim, or that somebody else has
// started on theirs, or nil.
func (l *lab) jobOnAnothersClaim(p *person) *labJob {
	return pickFirst(l.jobs, func(j *labJob) bool {
		return j.claim != nil && !j.started.IsZero() && j.claim.user != j.user && (j.user == p || j.claim.user == p)
	})
}

// hoursOf returns the bounds of a person's GPU time. They differ only by the gaps of the audit, and by the
// time for which a job had no claim.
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
		// Of a claim that began or ended in a gap, the audit may know nothing.
		if !s.restored && inGaps(from, from.Add(time.Microsecond))+inGaps(to.Add(-time.Microsecond), to) == 0 {
			least += gpuTime(to.Sub(from) - inGaps(from, to))
		}
		most += gpuTime(to.Sub(from))
		// The time without the claim counts if the job resumes, and otherwise while the agent reports the job.
		var certain, possible time.Time
		if next := slices.IndexFunc(l.journal.periods[i+1:], func(o *period) bool { return o.claim.id == s.claim.id }); next >= 0 {
			possible = time.UnixMicro(int64(l.journal.periods[i+1+next].from))
			if l.journal.periods[i+1+next].resumed {
				certain = possible
			}
		} else if j := r.job; j != nil && j.consumer == s.claim.id {
			certain, possible = j.reported, j.mayBeReported
		}
		if certain.After(to) && inGaps(to, certain) == 0 && !l.restoredAt.After(from) {
			least += gpuTime(certain.Sub(to))
		}
		most += gpuTime(later(to, possible).Sub(to))
	}
	return least, most
}
