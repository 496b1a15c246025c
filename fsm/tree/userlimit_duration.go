package tree

import (
	"strconv"
	"strings"
)

// A user's longest duration counts from the start of each expiring claim:
//
//   - An end beyond it is rejected, unless the claim already had that end or a later one.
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
	for _, w := range d.holdLog { // does not visit what limitDuration appends
		if err := d.limitDuration(w.key); err != nil {
			return err
		}
	}
	for _, w := range d.consumerLog {
		if takeovers && w.before != nil && w.after != nil && w.before.owner.user != w.after.owner.user {
			if err := d.limitDuration(w.key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *draft) limitDuration(uuid UUID) error {
	hold, ok := d.holds.get(uuid)
	if !ok {
		return nil
	}
	c, _ := d.consumer(uuid)
	seconds, limited := d.userLimit(userClass{durationClass, c.owner.user})
	if !limited {
		return nil
	}
	latest := c.created + Time(seconds*second)
	if old, existed := d.base.consumer(uuid); existed && old.owner.user == c.owner.user {
		granted, _ := d.base.holds.get(uuid)
		latest = max(latest, granted.Until)
	}
	if hold.Until > latest {
		e := durationExceeded(c.owner.user, seconds, (int64(d.at-c.created)+second-1)/second, int64(hold.Until-d.at)/second)
		e.Consumer = uuid.String()
		return e
	}
	if hold.Until != 0 || d.rules < RulesFourth {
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
		if n := seconds / unit.seconds; n > 0 || unit.seconds == 1 && b.Len() == 0 {
			b.WriteString(strconv.FormatInt(n, 10) + unit.name)
		}
		seconds %= unit.seconds
	}
	return b.String()
}

// BeyondDuration returns the error that a new claim of the user would get for lasting the given number
// of microseconds, or nil.
func (s *State) BeyondDuration(user string, duration int64) *Error {
	seconds, limited := s.userLimit(userClass{durationClass, user})
	if !limited || duration <= seconds*second {
		return nil
	}
	return durationExceeded(user, seconds, 0, duration/second)
}

// Overdue reports whether a leased claim has outlasted both its end and its user's longest duration by
// more time than its holder needs to stop.
func (s *State) Overdue(consumer UUID, h Hold, at Time) bool {
	at -= Time(h.Lease)*second + stopAllowance
	if s.userLimits.len() == 0 || h.Until == 0 || at <= h.Until {
		return false
	}
	c, ok := s.consumer(consumer)
	if !ok {
		return false
	}
	seconds, limited := s.userLimit(userClass{durationClass, c.owner.user})
	return limited && at > c.created+Time(seconds*second)
}
