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
type knownEnds struct {
	// stored are the latest ends that the store has shown. They identify a backup's end even if the restored
	// cluster's time is off, or its response is slow.
	stored []time.Time
	// due also covers the ends that the holder has set, and the store has not shown.
	due []endRange
}

// endRange has the earliest and the latest time at which an end may be due.
type endRange struct{ from, to time.Duration }

func (k *knownEnds) add(from, to time.Duration) {
	if len(k.due) < maxKnownEnds {
		k.due = append(k.due, endRange{from, to})
		return
	}
	last := &k.due[maxKnownEnds-1]
	*last = endRange{min(last.from, from), max(last.to, to)}
}

// addStored remembers a claim's stored end, if it has one.
func (k *knownEnds) addStored(until *time.Time) {
	if until == nil || slices.ContainsFunc(k.stored, until.Equal) {
		return
	}
	if len(k.stored) == maxKnownEnds {
		k.stored = slices.Delete(k.stored, 0, 1)
	}
	k.stored = append(k.stored, *until)
}

// has reports whether the claim has had the stored end until, which is due at the given time.
func (k *knownEnds) has(until time.Time, due time.Duration) bool {
	if slices.ContainsFunc(k.stored, until.Equal) {
		return true
	}
	return slices.ContainsFunc(k.due, func(r endRange) bool { return due >= r.from-endTolerance && due <= r.to+endTolerance })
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
	seen := h.unsaved.stored.seen
	if moved := h.unsaved.stored.moved(s, now); seen {
		return moved
	}
	// A backup can have any former end. The holder of a watched claim does not know them all.
	if !h.unsaved.restored || h.watched || until == nil {
		return false
	}
	return !h.ends.has(*until, now+until.Sub(s.now))
}
