package fsm

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// After all voters have restarted, the log's time resumes at their clocks, which may be wrong. A
// KindResume entry marks that point. If the clocks are then corrected, a KindSetTime entry moves the
// log's time by the error, together with the times recorded since the mark.
//
// A KindSetTime entry contains all that its result depends on. The marks only help the leader to write
// one, so, like grace periods, they are not in digests, and in snapshots only from tree.RulesHolders on.

const (
	// TimeTolerance is the largest difference from the clocks that is not worth an entry.
	TimeTolerance tree.Time = 5_000_000
	// maxResumes limits View.resumes.
	maxResumes = 16
)

// resume is a point at which the log's time was taken from the clocks.
type resume struct {
	// at is the time that was taken, and step how far ahead of the previous entry it was.
	at, step tree.Time
	// since and revision select what depends on it, as in tree.Shift.
	since    tree.Time
	revision uint64
	// confirmed is set once the time was advanced afterwards, which shows that step was not too long.
	confirmed bool
}

// EncodeResume returns a KindResume entry.
func EncodeResume(at tree.Time) []byte {
	c := &codec{}
	c.entry(&Entry{Kind: KindResume, At: at})
	return c.buf
}

// EncodeSetTime returns a KindSetTime entry. at is the corrected time.
func EncodeSetTime(at tree.Time, s tree.Shift) []byte {
	c := &codec{}
	c.entry(&Entry{Kind: KindSetTime, At: at, Shift: s})
	return c.buf
}

// TimeSet describes a KindSetTime entry that was applied.
type TimeSet struct {
	Index uint64
	// At is the corrected time, and By the correction.
	At, By tree.Time

	revision uint64
}

// LastTimeSet returns the newest KindSetTime entry that was applied since the last snapshot was loaded,
// or zero.
func (v *View) LastTimeSet() TimeSet { return v.timeSet }

// JustResumed reports whether the time was taken from the clocks so recently that they may still be
// corrected, and was then far enough ahead of the log to make claims look overdue.
func (v *View) JustResumed(now tree.Time) bool {
	return slices.ContainsFunc(v.resumes, func(r resume) bool { return now < r.at+min(r.step, maxGrace) })
}

// Uncertainty returns how much later a claim may really end than the log's time suggests: the sum of the
// steps that the time has taken from the clocks since the end was set. Nobody can tell from the log how
// much of a step was an outage, and how much a wrong clock.
func (v *View) Uncertainty(c tree.Consumer) tree.Time {
	h, _ := c.Hold()
	if h.Until == 0 {
		return 0
	}
	sum := tree.Time(0)
	for _, r := range v.resumes {
		// New allocations and a resumed lease raise the revision together with the fence, and keep the end.
		keptEnd := h.Fence == h.Revision && c.CreatedAt() < r.since
		if !r.confirmed && (h.Revision <= r.revision || keptEnd) {
			sum += r.step
		}
	}
	return max(sum, 0)
}

// MayShiftFarBack reports whether the time has made a step of more than a few minutes that can still be
// taken back. Before tree.RulesHolders, a node that starts from a snapshot of this view cannot do that.
func (v *View) MayShiftFarBack() bool {
	return slices.ContainsFunc(v.resumes, func(r resume) bool { return r.step > maxGrace && v.logTime-r.at <= RequestWindow })
}

// ShiftBack returns the Shift that sets the log's time back from now to clock. It returns false unless
// that takes back a step of the last hour, so the time never falls below one that was known to be right.
// It also returns false if request IDs of the corrected time would be rejected as expired.
func (v *View) ShiftBack(now, clock tree.Time) (tree.Shift, bool) {
	steps := tree.Time(0)
	for _, r := range slices.Backward(v.resumes) {
		if now-r.at > RequestWindow {
			break
		}
		if steps += r.step; steps+TimeTolerance >= now-clock {
			s := tree.Shift{By: clock - now, Since: r.since, Revision: r.revision}
			return s, v.requests.hasRoomAt(clock) && v.clusterRequests.hasRoomAt(clock)
		}
	}
	return tree.Shift{}, false
}

// ShiftForward returns the Shift that advances the log's time from now to clock. If the two began to
// differ, at noticed, soon after a resume, the time was wrong since then, and the older claims keep their
// ends. Otherwise it is unknown which of the two is wrong, and every claim keeps its remaining time.
func (v *View) ShiftForward(now, clock, noticed tree.Time) tree.Shift {
	for _, r := range v.resumes {
		if noticed-r.at <= maxGrace {
			return tree.Shift{By: clock - now, Since: r.since, Revision: r.revision}
		}
	}
	return tree.Shift{By: clock - now}
}

// ShiftLate returns the Shift that sets the log's time back to now, after an entry that was stamped
// before the last KindSetTime entry has followed it. The log's time has stood still since.
func (v *View) ShiftLate(now tree.Time) tree.Shift {
	return tree.Shift{By: now - v.logTime, Since: v.logTime, Revision: v.timeSet.revision}
}

// hasRoomAt reports whether IDs of the time now are accepted and retained. IDs are evicted in order of
// their time, so later ones must not fill the table.
func (r *requestTable) hasRoomAt(now tree.Time) bool {
	results, bytes := 0, 0
	r.byID.All(func(id tree.UUID, a *storedResult) bool {
		if timeOf(id) > now {
			results, bytes = results+1, bytes+a.size()
		}
		return true
	})
	return timeOf(r.floor) < now && results <= maxStoredResults/2 && bytes <= maxStoredResultBytes/2
}

// addResume records r. A step that can no longer be taken back still makes the ends of older claims
// uncertain, so it is forgotten only if it is confirmed, or to make room. If there is no room, the newest
// one takes over r's step.
func (v *View) addResume(r resume) {
	final := func(old resume) bool { return r.at-r.step-old.at > RequestWindow }
	v.resumes = slices.DeleteFunc(slices.Clone(v.resumes), func(old resume) bool { return final(old) && old.confirmed })
	if len(v.resumes) == maxResumes && final(v.resumes[0]) {
		v.resumes = v.resumes[1:]
	}
	if len(v.resumes) == maxResumes {
		v.resumes[maxResumes-1].step += r.step
		v.resumes[maxResumes-1].confirmed = false
		return
	}
	v.resumes = append(v.resumes, r)
}

// setTime applies a KindSetTime entry to the unpublished view v, which succeeds old.
func (v *View) setTime(old *View, e *Entry, batch *tree.Batch) (Result, error) {
	s := e.Shift
	v.logTime, v.timeSet = max(e.At, old.logTime+s.By), TimeSet{v.Index, e.At, s.By, old.Tree.Revision() + 1}

	v.ticketKey.UnsignedUntil = s.Apply(old.ticketKey.UnsignedUntil) // it is compared with the starts of claims
	v.joinTokens = slices.Clone(old.joinTokens)
	for i := range v.joinTokens {
		t := &v.joinTokens[i]
		if t.Made >= s.Since {
			t.Expires = s.Apply(t.Expires)
		}
		t.Made, t.Used = s.Apply(t.Made), s.Apply(t.Used)
	}

	v.resumes, v.graces = slices.Clone(old.resumes), slices.Clone(old.graces)
	corrected := func(r resume) bool {
		return r.since == s.Since && r.revision == s.Revision && old.logTime-r.at <= RequestWindow
	}
	if i := slices.IndexFunc(v.resumes, corrected); i >= 0 {
		r := &v.resumes[i]
		r.step += s.By
		for k, g := range v.graces {
			if g.from == r.at { // the outage was no longer than the corrected step
				v.graces[k].until = min(g.until, g.from+max(r.step, 0))
			}
		}
	} else if s.By > 0 {
		v.addResume(resume{at: v.logTime - s.By, step: s.By, since: s.Since, revision: s.Revision})
	}
	for i, r := range v.resumes {
		v.resumes[i].at = s.Apply(r.at)
		v.resumes[i].since = min(s.Apply(r.since), v.logTime) // a correction can go TimeTolerance too far back
		v.resumes[i].confirmed = r.confirmed || s.By > 0
	}
	for i, g := range v.graces {
		if g.from >= s.Since {
			v.graces[i].from, v.graces[i].until = s.Apply(g.from), s.Apply(g.until)
		}
	}
	if s.By > 0 && s.Revision > 0 { // the older claims may be overdue now
		v.graces = append(v.graces, grace{from: v.logTime, until: v.logTime + min(s.By, maxGrace), revision: s.Revision})
	}
	slices.SortStableFunc(v.graces, func(a, b grace) int { return cmp.Compare(b.until, a.until) })

	effect, err := batch.ShiftTimes(v.logTime, s)
	return Result{Index: v.Index, Revision: batch.Revision(), Effect: effect, Touched: batch.Touched()}, err
}
