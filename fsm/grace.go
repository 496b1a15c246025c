package fsm

import "github.com/treenode/treenode/fsm/tree"

// Nobody can extend a timed hold during an outage, so holds get extra time after one: as long
// as the outage lasted, and graceMax at most.
//
// An outage is a gap in the log's time. An idle cluster has gaps too, so the leader writes an
// empty entry every few seconds while a hold is within graceMax of its end (NeedsHeartbeat),
// and only that part of a gap counts. The result is never longer than the real outage. Every
// node computes it from the same entries, so it survives elections, and they add nothing to it.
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

// grace is the extra time after the last outage.
type grace struct {
	until tree.Time
	// revision is the state's during the outage. Holds made or extended later get no extra time.
	revision uint64
}

// GraceUntil returns the time until which a timed hold is kept beyond its own end because of an
// outage, or 0 if it gets no extra time.
func (v *View) GraceUntil(h tree.Hold) tree.Time {
	if h.Lease != 0 || h.Until == 0 || h.Revision > v.grace.revision || h.Until >= v.grace.until {
		return 0
	}
	return v.grace.until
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

// graceAt returns the grace after an entry with the given time.
func (v *View) graceAt(now tree.Time) grace {
	if now-v.logTime < quietMax+outageMin { // spares most entries the pass over all holds
		return v.grace
	}
	outage := v.silentFor(now) - quietMax
	if outage < outageMin {
		return v.grace
	}
	return grace{until: max(v.grace.until, now+min(outage, graceMax)), revision: v.Tree.Revision()}
}
