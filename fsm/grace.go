package fsm

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Clients cannot extend a timed hold during an outage, so holds get a grace period after one: as long
// as the outage lasted, up to maxGrace.
//
// An outage is a gap in log time. An idle cluster has gaps too, so the leader writes an empty entry
// every few seconds while a hold is within maxGrace of its end (NeedsHeartbeat), and only that part of
// a gap counts. The result is never longer than the real outage. Every node computes it from the same
// entries, so elections neither reset nor extend it. A leader of an older version writes no such
// entries, so its idle time counts as an outage.
//
// No command's result depends on the grace period: it only determines when the leader proposes the end
// of a hold. It is therefore not in digests. Before tree.RulesHolders it is not in snapshots either, so a
// node that starts from one taken during a grace period ends holds at their normal time.

// In microseconds.
const (
	maxGrace = 5 * 60 * 1_000_000
	// minOutage is the shortest outage that counts. An election is shorter.
	minOutage = 5_000_000
	// heartbeatAfter is the age of the newest entry at which a heartbeat is due. maxIdleGap is the
	// longest resulting gap, since the leader checks once a second.
	heartbeatAfter = 2_000_000
	maxIdleGap     = heartbeatAfter + 1_000_000
	// jobHeartbeatAfter is like heartbeatAfter, while jobs use GPUs; see tree.State.HasGPUJobs. A job that dies
	// in an outage gets up to that much GPU time for free.
	jobHeartbeatAfter = 20_000_000
)

// grace is the extra time after one outage.
type grace struct {
	from, until tree.Time
	// revision is the state's revision during the outage.
	revision uint64
}

// covers reports whether the hold's end was set before the outage was over. New allocations also
// raise a hold's revision, but an end that is set later lies after from.
func (g grace) covers(h tree.Hold) bool { return h.Revision <= g.revision || h.Until <= g.from }

// GraceUntil returns the time until which a timed hold is kept beyond its own end because of an
// outage, or 0 if it gets no extra time.
func (v *View) GraceUntil(h tree.Hold) tree.Time {
	if h.Lease != 0 || h.Until == 0 {
		return 0
	}
	for _, g := range v.graces {
		if h.Until < g.until && g.covers(h) {
			return g.until
		}
	}
	return 0
}

// NeedsHeartbeat reports whether the leader must write an entry now, so that idle time is not
// mistaken for an outage. It must do so before it ends a timed hold.
func (v *View) NeedsHeartbeat(now tree.Time) bool {
	if now-v.logTime >= jobHeartbeatAfter && v.Tree.HasGPUJobs() {
		return true
	}
	return now-v.logTime >= heartbeatAfter && v.gapNearExpiry(now) > 0
}

// gapNearExpiry returns for how long, between the newest entry and now, some timed hold was within
// maxGrace of its end or past it.
func (v *View) gapNearExpiry(now tree.Time) tree.Time {
	since := now
	for _, h := range v.Tree.Holds(tree.UUID{}) {
		if h.Lease == 0 {
			since = min(since, h.Until-maxGrace)
		}
	}
	return now - max(since, v.logTime)
}

// gracesAt returns the grace periods after an entry with the given time, sorted by descending end. An
// earlier one is kept only if it ends after the new one, so all began within maxGrace and the list is
// short. If the time was resumed from the clocks, the whole gap counts: they may be wrong by that much, so
// a hold that looks almost over needs the same protection as one that looks overdue.
func (v *View) gracesAt(now tree.Time, resumed bool) []grace {
	if now-v.logTime < maxIdleGap+minOutage { // most entries can skip the scan of all holds
		return v.graces
	}
	outage := now - v.logTime - maxIdleGap
	if !resumed {
		outage = v.gapNearExpiry(now) - maxIdleGap
	}
	if outage < minOutage {
		return v.graces
	}
	latest := grace{from: now, until: now + min(outage, maxGrace), revision: v.Tree.Revision()}
	longer := slices.DeleteFunc(slices.Clone(v.graces), func(g grace) bool { return g.until <= latest.until })
	return append(longer, latest)
}
