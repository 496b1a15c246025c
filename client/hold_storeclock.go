package client

import (
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// After all servers were off, the cluster takes its time from their clocks, which may be ahead. A holder
// sees that as a jump of the cluster's time against its own clock, and goes by its own. The store says how
// large a jump it considers possible, and keeps a claim that is in use for that much longer.

const (
	// minJump is the smallest difference that can't be due to an election or a slow network.
	minJump = 5 * time.Second
	// jumpDelay is how long a jump that the store does not explain must last before the holder follows it. A
	// single response can have the time of a node that has just started, or of a correction that its claims
	// do not show yet.
	jumpDelay = 5 * time.Second
	// lateGrant is twice as long as the queue keeps a request open.
	lateGrant = 10 * time.Second
)

// storeClock follows the cluster's time, without the jumps that may be errors.
type storeClock struct {
	// origin is the cluster's time when renewer.now was 0. It is zero before the first response.
	origin time.Time
	// minOrigin and maxOrigin limit it, by the start of the claim. They are zero if that is not known.
	minOrigin, maxOrigin time.Time
	// jumpedAt is when the time jumped without an explanation, or 0.
	jumpedAt time.Duration
	// ahead is the last result of observe, and until the claim's end in that response.
	ahead time.Duration
	until time.Time
}

// startAt learns about the cluster's time from a new claim. One whose response came late may have been made
// before an outage, so the time that it has lost since is real, and not the error of a clock.
func (c *storeClock) startAt(claim *ClaimDetails, sent, received time.Duration) {
	if claim == nil || claim.Hold.Details == nil || claim.Hold.Details.StartedAt.IsZero() {
		return
	}
	started := claim.Hold.Details.StartedAt
	c.minOrigin = started.Add(-received)
	c.maxOrigin = started.Add(-sent)
	if received-sent > lateGrant {
		c.origin = c.maxOrigin
	}
}

// startAtEnd takes the cluster's time from the stored end, which the holder has set to end. If that contradicts the
// claim's start, somebody has moved the end since.
func (c *storeClock) startAtEnd(until time.Time, end time.Duration) {
	c.origin = until.Add(-end)
	if c.maxOrigin.IsZero() {
		return
	}
	if c.origin.Before(c.minOrigin.Add(-endTolerance)) || c.origin.After(c.maxOrigin.Add(endTolerance)) {
		c.origin = c.minOrigin
	}
}

// startAtWall takes the time of a holder that began after the servers' boot from its wall clock, provided that
// the boot can explain by how much the cluster's time, now, is ahead of that. It never brings an end nearer.
func (c *storeClock) startAtWall(wall, now time.Time, received, uncertain time.Duration) {
	if ahead := now.Sub(wall); ahead > minJump && ahead <= uncertain+minJump {
		c.origin = wall.Round(0).Add(-received)
	}
}

// observe takes the cluster's time from a response, and returns by how much it has run ahead, up to uncertain.
// It returns false if the response's time should be ignored.
func (c *storeClock) observe(now time.Time, sent, received, uncertain time.Duration) (ahead time.Duration, ok bool) {
	if !c.origin.IsZero() {
		ahead = now.Sub(c.origin.Add(received))
	}
	if ahead-uncertain > minJump {
		if c.jumpedAt == 0 {
			c.jumpedAt = received
		}
		if received-c.jumpedAt < jumpDelay {
			return 0, false
		}
	}
	c.jumpedAt = 0
	switch {
	case ahead <= minJump || uncertain == 0:
		c.origin = now.Add(-sent) // the latest possible, so that a slow response does not look like a jump
		return 0, true
	case ahead > uncertain:
		c.origin = now.Add(-received - uncertain)
		return uncertain, true
	}
	return ahead, true
}

// onOwnClock returns the state of an intact claim as it would be if the cluster's time had not run ahead. It
// returns false if the state's times should be ignored. The caller holds renewer.mu.
func (h *Held) onOwnClock(s claimState) (claimState, bool) {
	uncertain := time.Duration(s.hold.UncertainSeconds) * time.Second
	endIsStored := h.end.at != 0 && !h.endUnsaved() && s.hold.Until != nil
	if h.store.origin.IsZero() && endIsStored && uncertain != 0 {
		h.store.startAtEnd(*s.hold.Until, h.end.at) // the servers have restarted before the first renewal
	}
	if h.store.origin.IsZero() && h.watched && uncertain != 0 {
		h.store.startAtWall(time.Now(), s.now, h.c.renewer.now(), uncertain)
	}
	var until time.Time
	if s.hold.Until != nil {
		until = *s.hold.Until
	}
	if h.store.ahead != 0 && until.Equal(h.store.until) {
		// A node that has started from a snapshot knows of no uncertainty.
		uncertain = max(uncertain, h.store.ahead+minJump)
	}
	ahead, ok := h.store.observe(s.now, s.sent, h.c.renewer.now(), uncertain)
	if !ok {
		return s, false
	}
	h.store.ahead, h.store.until = ahead, until
	if ahead != 0 {
		hold := *s.hold
		hold.GraceUntil = nil // it counts from the time that is ahead
		s.hold = &hold
		s.now = s.now.Add(-ahead)
	}
	return s, true
}

// expiredEarly reports whether the store has ended a claim by a time that was ahead, while it heard nothing from
// the holder. That needs the very end that the holder knows: by a time that is ahead, a claim that somebody has
// shortened can have a later one. The caller holds renewer.mu.
func (h *Held) expiredEarly(loss *wire.HoldLoss) bool {
	if loss == nil || !loss.Expired || loss.Until.IsZero() {
		return false
	}
	sameEnd := loss.Until.Unix() == h.end.stored.Unix() // the audit log has whole seconds
	return sameEnd && h.end.at-h.c.renewer.now() > minJump
}
