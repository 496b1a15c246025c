package tree

import "slices"

// SetLastSeen makes claims that the transaction has ended count only until earlier times, in GPU time and in
// GPU-hours. If the job of such a claim turns up again, the rest counts after all. Other claims are skipped.
// Only the leader proposes it, after EndHolds.
type SetLastSeen struct {
	Claims []LastSeen
}

// LastSeen is the time until which a claim counts.
type LastSeen struct {
	Consumer UUID
	At       Time
}

// Kind implements Op.
func (SetLastSeen) Kind() string { return "last_seen" }

func (SetLastSeen) action() string { return writeConsumers }

func (o SetLastSeen) targets(visit visitor) {
	for _, c := range o.Claims {
		visit.consumer(c.Consumer)
	}
}

func (o SetLastSeen) summary() string { return formatCount(len(o.Claims), "consumers") }

func (o SetLastSeen) apply(d *draft) error {
	done := map[UUID]bool{}
	for i, seen := range o.Claims {
		if seen.At <= 0 {
			return invalid(indexed("claims", i), "the time must be after 1970")
		}
		c, existed := d.base.consumer(seen.Consumer)
		_, exists := d.consumer(seen.Consumer)
		if !existed || exists || done[seen.Consumer] {
			continue
		}
		done[seen.Consumer] = true
		if err := d.countUntil(seen.Consumer, c, max(seen.At, c.updated)); err != nil {
			return err
		}
	}
	return nil
}

// countUntil takes back what a claim that has just ended was charged after the given time.
func (d *draft) countUntil(uuid UUID, c *consumer, until Time) error {
	if until >= d.at || d.rules < RulesSixth {
		return nil
	}
	if err := d.step("take back GPU time"); err != nil {
		return err
	}
	if n := c.gpus(); n > 0 {
		d.addGPUs(c.owner.user, n, d.at) // first, so that the number of GPUs is never negative
		d.addGPUs(c.owner.user, -n, until)
	}
	d.unclaimedLog = append(d.unclaimedLog, Change{Kind: ChangedUnclaimed, Consumer: uuid, Field: "last_seen", After: until.rfc3339Micros()})
	r, ok := d.expired.get(uuid)
	if !ok {
		return nil
	}
	next := *r
	next.Counted = until
	return d.putExpired(&next)
}

// BeforeOutage returns until when a claim of GPUs counts if it ends now, or 0 if it counts in full.
//
// A timed claim whose end has passed in an outage counts until that end. A leased claim counts until the start
// of the outages after which its holder has not renewed it. The holder is known to be silent from the time
// silentSince on. It is taken for silent during an earlier outage too, if that was over at most margin before.
func (s *State) BeforeOutage(consumer UUID, silentSince, margin Time) (until Time) {
	c, _ := s.consumer(consumer)
	hold, held := s.holds.get(consumer)
	if !held || c.gpus() == 0 {
		return 0
	}
	if hold.Lease == 0 {
		if slices.ContainsFunc(s.gaps, func(g gap) bool { return g.until > hold.Until }) {
			return hold.Until
		}
		return 0
	}
	for _, g := range slices.Backward(s.gaps) {
		if g.until+margin <= silentSince || g.from < c.updated {
			break
		}
		until = g.from
		silentSince = min(silentSince, g.from)
	}
	return until
}
