package client

// A holder writes its end to the store after SetEnd, and again after a restore. Until that has succeeded, somebody
// else may give the claim a new end, which the holder must follow and not overwrite. This file notices that.

// markEndUnsaved makes the holder write its end to the store. The caller holds renewer.mu.
func (h *Held) markEndUnsaved() { h.unsaved = &endWatch{} }

// endUnsaved reports whether the store lacks the holder's end or lease. The caller holds renewer.mu.
func (h *Held) endUnsaved() bool { return h.unsaved != nil }

// hasOwnEnd reports whether an intact claim has the end that the holder knows. The caller holds renewer.mu.
func (h *Held) hasOwnEnd(s claimState) bool {
	if s.hold.Until == nil {
		return false
	}
	end := h.c.renewer.now() + s.hold.Until.Sub(s.now)
	return (end - h.end.at).Abs() <= endTolerance
}

// judgeRestoredEnd decides whether the holder's end or that of a restored cluster counts. It must get the first
// state of the claim or of its expired lease, because resuming changes the revision. The caller holds renewer.mu.
func (h *Held) judgeRestoredEnd(s claimState) {
	if !h.restored || h.endJudged {
		return
	}
	h.endJudged = true
	// Two restores of one backup use the same revisions, so the holder's may be higher than a later one.
	setSinceRestore := s.resumableFrom != 0 && s.revision >= s.resumableFrom
	newerInBackup := h.revision != 0 && s.revision > h.revision // a hold that was taken over has no revision until it is renewed
	if setSinceRestore || newerInBackup {
		h.unsaved = nil
	} else if h.end.at != 0 {
		h.markEndUnsaved()
	}
}
