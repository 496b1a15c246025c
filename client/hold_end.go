package client

import (
	"context"
	"time"
)

// A hold has up to two ends. The holder must begin to stop at Held.end. It must have stopped at the
// hard end, if there is one: the end of a watched claim, or of its user's longest duration.

// SetGrace declares how long the holder needs to stop. Expired then closes at least that long before
// the time of TimeLeft is over, and at once if less is left.
func (h *Held) SetGrace(d time.Duration) {
	h.c.renewer.mu.Lock()
	defer h.c.renewer.mu.Unlock()
	h.grace = max(0, d)
}

// TimeLeft returns the time until the holder must have stopped: the end of a watched claim, or of its
// user's longest duration. It returns false if there is no such time. A persistent hold may then take
// as long to stop as it needs.
func (h *Held) TimeLeft() (time.Duration, bool) {
	h.c.renewer.mu.Lock()
	defer h.c.renewer.mu.Unlock()
	end := h.hardEnd()
	return max(0, end-h.c.renewer.now()), end != 0
}

// Refresh asks the store about the claim now, instead of at the next renewal.
func (h *Held) Refresh(ctx context.Context) error {
	return h.c.renewer.renewBatch(ctx, h.c, []*Held{h}, maxRenewTimeout)
}

// hardEnd returns when the holder must have stopped, or 0. The caller holds renewer.mu.
func (h *Held) hardEnd() time.Duration {
	if h.watched {
		return h.end
	}
	return h.latest
}

// expiry returns when Expired closes, or 0 for never. The caller holds renewer.mu.
func (h *Held) expiry() time.Duration {
	hard := h.hardEnd()
	if hard == 0 {
		return h.end
	}
	inTime := max(1, hard-h.grace)
	if h.end == 0 {
		return inTime
	}
	return min(h.end, inTime)
}
