package tree

import (
	"strconv"
	"strings"
)

// A user's longest duration counts from the start of each expiring claim:
//
//   - An end beyond it is rejected, unless the claim already had that end or a later one. A claim to
//     which a confined caller adds resources loses that exception.
//   - A confined caller can't pass resources from their claim to a newer one, which would start the
//     duration anew while others wait.
//   - A leased claim without an end gets the latest one allowed, at which its holder must stop.
//   - The leader ends a leased claim whose holder does not stop; see Overdue.
//
// Claims that never expire are exempt: only operators and services can make them.

// stopAllowance is how long the holder of a leased claim has to stop, in addition to its lease.
const stopAllowance = 60 * second

// limitDurations enforces the longest durations on the holds that the transaction wrote. It runs after
// the last operation, so their order does not matter. With takeovers, it also checks claims that were
// given to another user.
func (d *draft) limitDurations(takeovers bool) error {
	if d.userLimits.len() == 0 || d.ignoreLimits {
		return nil
	}
	if d.confined() {
		if err := d.checkRestarts(); err != nil {
			return err
		}
	}
	for _, w := range d.holdLog { // does not visit what limitDuration appends
		if err := d.limitDuration(w.key); err != nil {
			return err
		}
	}
	for _, w := range d.consumerLog {
		if takeovers && w.before != nil && w.after != nil && (w.before.owner.user != w.after.owner.user || d.grows(w.key)) {
			if err := d.limitDuration(w.key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *draft) confined() bool { return d.caller != nil && d.caller.Confined() }

// grows reports whether a confined caller has added resources to a claim that existed.
func (d *draft) grows(uuid UUID) bool {
	before, existed := d.base.consumer(uuid)
	after, _ := d.consumer(uuid)
	return d.confined() && existed && len(gains(before, after)) > 0
}

// checkRestarts rejects a result in which a claim of the caller has gained what an older one of theirs
// has lost.
func (d *draft) checkRestarts() error {
	seconds, limited := d.userLimit(userClass{durationClass, d.caller.User})
	if !limited {
		return nil
	}
	lostSince, gained := map[pair]Time{}, map[pair]Time{} // the earliest and the latest start
	var order []allocation
	for _, uuid := range d.writtenConsumers() {
		before, _ := d.base.consumer(uuid)
		after, _ := d.consumer(uuid)
		lost, won := gains(after, before), gains(before, after)
		if before != nil && after != nil && before.created != after.created {
			lost, won = before.allocations, after.allocations
		}
		for _, a := range lost {
			if since, seen := lostSince[pairOf(a.provider, a.class)]; before.owner.user == d.caller.User && (!seen || before.created < since) {
				lostSince[pairOf(a.provider, a.class)] = before.created
			}
		}
		for _, a := range won {
			gained[pairOf(a.provider, a.class)] = max(gained[pairOf(a.provider, a.class)], after.created)
		}
		order = append(order, won...)
	}
	for _, a := range order {
		if since, lost := lostSince[pairOf(a.provider, a.class)]; lost && since < gained[pairOf(a.provider, a.class)] {
			p := d.record(a.provider)
			return reject(CodeForbidden, "claims of user %s are limited to %s, so provider %s can't be moved to a newer claim; release the old claim first, then claim again",
				d.caller.User, formatSeconds(seconds), p.name).withProvider(p)
		}
	}
	return nil
}

func (d *draft) limitDuration(uuid UUID) error {
	hold, ok := d.holds.get(uuid)
	if !ok || d.onlyResumed(uuid) {
		return nil
	}
	c, _ := d.consumer(uuid)
	seconds, limited := d.userLimit(userClass{durationClass, c.owner.user})
	if !limited {
		return nil
	}
	latest := c.created + Time(seconds*second)
	grows := d.grows(uuid)
	if old, existed := d.base.consumer(uuid); existed && old.owner.user == c.owner.user && !grows {
		granted, _ := d.base.holds.get(uuid)
		latest = max(latest, granted.Until)
	}
	growsTooLate := grows && d.at > latest
	if hold.Until > latest || growsTooLate {
		e := durationExceeded(c.owner.user, seconds, (int64(d.at-c.created)+second-1)/second, int64(hold.Until-d.at)/second)
		if grows {
			e.Limit.More = max(0, e.Limit.More)
			e.Message = "claims of user " + c.owner.user + " are limited to " + formatSeconds(seconds) + ", and resources can't be added to a claim that lasts longer; make a new claim"
		}
		e.Consumer = uuid.String()
		return e
	}
	if hold.Until != 0 || d.rules < RulesLeaseWithEnd {
		return nil
	}
	if err := d.step("limit hold"); err != nil {
		return withOpIndex(err, -1)
	}
	ending := hold
	ending.Until = latest
	d.holds.set(uuid, ending)
	d.holdLog = append(d.holdLog, write[UUID, Hold]{uuid, new(hold), new(ending)})
	return nil
}

// durationExceeded returns the rejection of an end that is too late. All numbers are seconds.
func durationExceeded(user string, limit, elapsed, requested int64) *Error {
	e := reject(CodeLimitExceeded, "a claim of user %s may last %s; %s were requested", user, formatSeconds(limit), formatSeconds(requested))
	if elapsed > 0 {
		e = reject(CodeLimitExceeded, "a claim of user %s may last %s, and this one began %s ago; %s more were requested",
			user, formatSeconds(limit), formatSeconds(elapsed), formatSeconds(requested))
	}
	e.Limit = &BeyondLimit{User: user, Class: DurationClass, Limit: limit, Used: elapsed, More: requested}
	return e
}

// formatSeconds formats a duration, for example as 2d4h or 1m30s.
func formatSeconds(seconds int64) string {
	var b strings.Builder
	for _, unit := range [...]struct {
		seconds int64
		name    string
	}{{24 * 60 * 60, "d"}, {60 * 60, "h"}, {60, "m"}, {1, "s"}} {
		onlyUnit := unit.seconds == 1 && b.Len() == 0
		if n := seconds / unit.seconds; n > 0 || onlyUnit {
			b.WriteString(strconv.FormatInt(n, 10) + unit.name)
		}
		seconds %= unit.seconds
	}
	return b.String()
}

// CheckDurationLimit returns the error that a new claim of the user would get for lasting the given number
// of microseconds, or nil.
func (s *State) CheckDurationLimit(user string, duration int64) *Error {
	seconds, limited := s.userLimit(userClass{durationClass, user})
	if !limited || duration <= seconds*second {
		return nil
	}
	return durationExceeded(user, seconds, 0, duration/second)
}

// Overdue reports whether a leased claim has outlasted both its end and its user's longest duration by
// more time than its holder needs to stop. A claim that got in by backfill is overdue that long after its
// declared end, because another claim waits for that.
func (s *State) Overdue(consumer UUID, h Hold, at Time) bool {
	unlimited := s.userLimits.len() == 0 && !h.Backfill
	if unlimited || h.Until == 0 {
		return false
	}
	c, ok := s.consumer(consumer)
	return ok && s.overdue(c.owner.user, c.created, h, at)
}

func (t *tables) overdue(user string, started Time, h Hold, at Time) bool {
	latest := t.latestStop(user, started, h)
	if end := h.Until + Time(h.Grace)*second; h.Backfill && h.Until != 0 && (latest == 0 || end < latest) {
		latest = end
	}
	return latest != 0 && at > latest+Time(h.Lease)*second+stopAllowance
}

// LatestStop returns when the holder of a leased claim must have stopped because of its user's longest
// duration, or 0 if that does not apply.
func (c Consumer) LatestStop() Time {
	if h, _ := c.Hold(); h.Lease != 0 {
		return c.s.latestStop(c.User(), c.CreatedAt(), h)
	}
	return 0
}

func (t *tables) latestStop(user string, started Time, h Hold) Time {
	seconds, limited := t.userLimit(userClass{durationClass, user})
	if !limited || h.Until == 0 {
		return 0
	}
	return max(h.Until, started+Time(seconds*second))
}
