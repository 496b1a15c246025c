package fsm

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// Nobody can extend a timed hold during an outage, so holds get extra time after one: as long
// as the outage lasted, and graceMax at most.
//
// An outage is a gap in the log's time. An idle cluster has gaps too, so the leader writes an
// empty entry every few seconds while a hold is within graceMax of its end (NeedsHeartbeat),
// and only that part of a gap counts. The result is never longer than the real outage. Every
// node computes it from the same entries, so it survives elections, and they add nothing to it.
// A leader of an older version writes no such entries, so its idle time counts as an outage.
//
// No command's result depends on the grace: it only tells the leader when to propose the end of
// a hold. It is therefore not in snapshots or digests. A node that starts from a snapshot taken
// during a grace ends holds at their own time.

// In microseconds.
const (
	graceMax = 5 * 60 * 1_000_000
	// outageMin is the shortest outage that counts. An election is shorter.
	outageMin = 5_000_000
	// heartbeatAfter is the age of the newest entry at which a heartbeat is due, and quietMax
	// the longest gap that this leaves, since the leader checks once a second.
	heartbeatAfter = 2_000_000
	quietMax       = heartbeatAfter + 1_000_000
)

// grace is the extra time after one outage.
type grace struct {
	from, until tree.Time
	// revision is the state's during the outage.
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
	return now-v.logTime >= heartbeatAfter && v.silentFor(now) > 0
}

// silentFor returns how much of the time from the newest entry to now a timed hold was within
// graceMax of its end, or past it.
func (v *View) silentFor(now tree.Time) tree.Time {
	since := now
	for _, h := range v.Tree.Holds(tree.UUID{}) {
		if h.Lease == 0 {
			since = min(since, h.Until-graceMax)
		}
	}
	return now - max(since, v.logTime)
}

// gracesAt returns the graces after an entry with the given time, the one that ends last first.
// An earlier outage's grace is kept only if it ends after the new one, so all of them began
// within graceMax, and there are few.
func (v *View) gracesAt(now tree.Time) []grace {
	if now-v.logTime < quietMax+outageMin { // spares most entries the pass over all holds
		return v.graces
	}
	outage := v.silentFor(now) - quietMax
	if outage < outageMin {
		return v.graces
	}
	latest := grace{from: now, until: now + min(outage, graceMax), revision: v.Tree.Revision()}
	longer := slices.DeleteFunc(slices.Clone(v.graces), func(g grace) bool { return g.until <= latest.until })
	return append(longer, latest)
}
