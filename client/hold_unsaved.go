package client

import (
	"slices"
	"time"
)

// A holder writes its end to the store after SetEnd, and again after a restore. Until that has succeeded, somebody
// else may give the claim a new end, which the holder must follow and not overwrite. This file notices that. Times of
// type time.Duration are readings of renewer.now.

// maxKnownEnds limits the memory of a hold that is extended often.
const maxKnownEnds = 32

// unsavedEnd is what a holder knows about the store's end while it has yet to write its own.
type unsavedEnd struct {
	stored endWatch
	// restored is set if the store's end may be a backup's.
	restored bool
}

// knownEnds are the ends that a claim has had, as far as its holder knows.
type knownEnds []endRange

// endRange has the earliest and the latest time at which an end may be due.
type endRange struct{ from, to time.Duration }

func (k *knownEnds) add(from, to time.Duration) {
	if len(*k) < maxKnownEnds {
		*k = append(*k, endRange{from, to})
		return
	}
	last := &(*k)[maxKnownEnds-1]
	*last = endRange{min(last.from, from), max(last.to, to)}
}

func (k knownEnds) has(end time.Duration) bool {
	return slices.ContainsFunc(k, func(r endRange) bool { return end >= r.from-endTolerance && end <= r.to+endTolerance })
}

// markEndUnsaved makes the holder write its end to the store. The caller holds renewer.mu.
func (h *Held) markEndUnsaved(restored bool) {
	h.endUnsaved = true
	h.unsaved = unsavedEnd{restored: restored}
}

// hasNewerEnd reports whether somebody has given the claim an end that the holder must not overwrite. The caller
// holds renewer.mu.
func (h *Held) hasNewerEnd(s claimState) bool {
	now, until := h.c.renewer.now(), s.hold.Until
	if h.unsaved.stored.moved(s, now) {
		return true
	}
	// A backup can have any former end. The holder of a watched claim does not know them all.
	if !h.unsaved.restored || h.watched || until == nil || until.Equal(h.until) {
		return false
	}
	return !h.ends.has(now + until.Sub(s.now))
}
