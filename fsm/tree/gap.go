package tree

import (
	"fmt"
	"iter"
	"slices"
)

// From RulesHolders on, the state remembers the recent gaps in the log's time. While a job may use a GPU, the
// leader writes often enough that every gap is an outage; see State.HasGPUJobs. The gaps let GPU time leave
// out an outage from which a job did not return, and the part of one that was only a wrong clock.
//
// They change without a transaction, so they are not part of a digest.

const (
	// minGap is the shortest gap that is recorded, unless all voters have restarted.
	minGap = 30 * second
	// maxGaps and maxGapAge limit the gaps. The log's time can be corrected for an hour.
	maxGaps   = 16
	maxGapAge = 60 * 60 * second
)

// A gap is the time between two consecutive log entries.
type gap struct {
	from, until Time
	// restart is set if until was taken from the clocks, and so may be corrected.
	restart bool
	// gpuTimes are the GPU times with only the changes that date from before until. The table is never
	// written in place, because states share it.
	gpuTimes table[string, *GPUTimeRecord]
	// returned are the consumers whose jobs have been seen since; see SetLastSeen. States share it too.
	returned table[UUID, struct{}]
}

// AfterGap returns the state for a log entry at until, if the previous entry was at from. restart says that
// all voters have restarted in between. It returns s if that is not worth recording.
func (s *State) AfterGap(from, until Time, restart bool) *State {
	long := until-from >= minGap
	if (!long && !restart) || s.rules < RulesHolders || s.gpuTimes.len() == 0 {
		return s
	}
	gaps := slices.DeleteFunc(slices.Clone(s.gaps), func(g gap) bool { return from-g.until > maxGapAge })
	if len(gaps) == maxGaps {
		oldest := max(0, slices.IndexFunc(gaps, func(g gap) bool { return !g.restart }))
		gaps = slices.Delete(gaps, oldest, oldest+1)
	}
	gaps = append(gaps, gap{from: from, until: until, restart: restart, gpuTimes: s.gpuTimes, returned: newTable[UUID, struct{}](SearchUUID)})
	next := *s
	next.gaps = gaps
	return &next
}

// HasGPUJobs reports whether a job may be using a GPU: on a leased claim, or without its claim. The leader
// must then write an entry at least every 30 seconds. It is false before RulesHolders.
func (s *State) HasGPUJobs() bool {
	if s.rules < RulesHolders {
		return false
	}
	for id, h := range s.Holds(UUID{}) {
		if h.Lease == 0 { // there may be very many rests
			continue
		}
		if c, _ := s.consumer(id); c.gpus() > 0 {
			return true
		}
	}
	return slices.ContainsFunc(s.runningUnclaimed(), func(r *ExpiredClaim) bool { return r.gpus() > 0 })
}

// outageSince returns the start of the first outage in the time that is not counted yet for a record's job.
func (t *tables) outageSince(r *ExpiredClaim) (from Time, ok bool) {
	i := slices.IndexFunc(t.gaps, func(g gap) bool { return g.until > r.Counted })
	if i < 0 || r.gpus() == 0 {
		return 0, false
	}
	return t.gaps[i].from, true
}

// addEarlierGPUs applies a change that dates from before the end of some gaps to their GPU times.
func (t *tables) addEarlierGPUs(user string, gpus int64, since Time) {
	if !slices.ContainsFunc(t.gaps, func(g gap) bool { return since < g.until }) {
		return
	}
	t.gaps = slices.Clone(t.gaps)
	for i := range t.gaps {
		g := &t.gaps[i]
		if r, ok := g.gpuTimes.get(user); ok && since < g.until {
			next := r.plus(gpus, since)
			next.Held = max(next.Held, 0)
			g.gpuTimes.set(user, &next)
			g.gpuTimes.edit = nil
		}
	}
}

// shiftGPUTimes corrects the GPU times and the gaps.
func (s Shift) shiftGPUTimes(d *draft) {
	var wrong *gap // the one that ended at the first wrong time
	if i := slices.IndexFunc(d.base.gaps, func(g gap) bool { return g.until == s.Since }); i >= 0 {
		wrong = &d.base.gaps[i]
	}
	d.gpuTimes = s.shiftedGPUTimes(d.gpuTimes, wrong)
	if d.rules >= RulesHolders {
		d.backdateGPUTimes()
	}
	d.gaps = slices.Clone(d.gaps)
	for i := range d.gaps {
		g := &d.gaps[i]
		if g.until > s.Since {
			g.from = s.Apply(g.from)
			g.gpuTimes = s.shiftedGPUTimes(g.gpuTimes, wrong)
		}
		g.until = min(s.Apply(g.until), d.at) // like the start of the wrong times, by which it is found
	}
}

// backdateGPUTimes moves the records that lie in the future to now, because they would not count until then. A
// correction can go back a few seconds further than the wrong times.
func (d *draft) backdateGPUTimes() {
	shifted := d.gpuTimes
	shifted.ascend("", func(user string, r *GPUTimeRecord) bool {
		if r.At > d.at {
			next := *r
			next.At = d.at
			d.gpuTimes.set(user, &next)
		}
		return true
	})
}

// shiftedGPUTimes returns a corrected copy of a table. A record that was written at a wrong time includes the
// gap before that time, which had the wrong length. wrong is that gap, or nil if it is unknown.
func (s Shift) shiftedGPUTimes(old table[string, *GPUTimeRecord], wrong *gap) table[string, *GPUTimeRecord] {
	shifted := old
	old.ascend("", func(user string, r *GPUTimeRecord) bool {
		if r.At < s.Since {
			return true
		}
		next := *r
		next.At = s.Apply(r.At)
		if wrong != nil {
			if before, ok := wrong.gpuTimes.get(user); ok {
				next.add(-decayed(before.usedAt(s.Since), r.At-s.Since))
				next.add(decayed(before.usedAt(s.Since+s.By), r.At-s.Since))
			}
		}
		shifted.set(user, &next)
		return true
	})
	shifted.edit = nil
	return shifted
}

// GapRecord is a gap in the log's time, in a snapshot.
type GapRecord struct {
	From, Until Time
	Restart     bool
	// GPUTimes are sorted by user.
	GPUTimes []GPUTimeRecord
	// Returned are the consumers whose jobs have been seen since, in order.
	Returned []UUID
}

// GapRecords iterates over the recent gaps, oldest first.
func (s *State) GapRecords() iter.Seq[GapRecord] {
	return func(yield func(GapRecord) bool) {
		for _, g := range s.gaps {
			record := GapRecord{From: g.from, Until: g.until, Restart: g.restart}
			g.gpuTimes.ascend("", func(_ string, r *GPUTimeRecord) bool {
				record.GPUTimes = append(record.GPUTimes, *r)
				return true
			})
			g.returned.ascend(UUID{}, func(consumer UUID, _ struct{}) bool {
				record.Returned = append(record.Returned, consumer)
				return true
			})
			if !yield(record) {
				return
			}
		}
	}
}

// AddGap adds the next gap.
func (b *Builder) AddGap(r GapRecord) {
	g := gap{from: r.From, until: r.Until, restart: r.Restart, gpuTimes: newTable[string, *GPUTimeRecord](searchOrdered)}
	for i, t := range r.GPUTimes {
		sorted := i == 0 || r.GPUTimes[i-1].User < t.User
		if !sorted || t.Used < 0 || t.Held < 0 {
			b.fail("a gap has an invalid GPU time: %+v", t)
		}
		g.gpuTimes.set(t.User, &t)
	}
	g.gpuTimes.edit = nil
	g.returned = newTable[UUID, struct{}](SearchUUID)
	for _, consumer := range r.Returned {
		g.returned.set(consumer, struct{}{})
	}
	g.returned.edit = nil
	b.s.gaps = append(b.s.gaps, g)
}

func (s *State) checkGaps() error {
	if n := len(s.gaps); n > maxGaps || (n > 0 && s.rules < RulesHolders) {
		return fmt.Errorf("the state has %d gaps, more than its rules allow", n)
	}
	return nil
}
