package tree

import "slices"

// An outage counts as GPU time only for the jobs that return from it. Each gap lists the claims whose jobs have
// returned. Any other claim counts only until the outage, however it ends. If its job turns up again, the rest
// counts after all; see countUse.

// SetLastSeen records that the jobs of claims have returned from the outages before the given times. It skips
// consumers that do not exist. Only the leader proposes it, at a job's first renewal after an outage.
type SetLastSeen struct {
	Claims []LastSeen
}

// LastSeen is a time at which the job of a claim was alive.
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
	for i, seen := range o.Claims {
		if seen.At <= 0 {
			return invalid(indexed("claims", i), "the time must be after 1970")
		}
		if err := d.noteReturn(seen.Consumer, seen.At); err != nil {
			return err
		}
	}
	return nil
}

// noteReturn adds a claim of GPUs to the gaps that it has outlasted by the given time.
func (d *draft) noteReturn(uuid UUID, at Time) error {
	c, _ := d.consumer(uuid)
	if c.gpus() == 0 {
		return nil
	}
	gaps := slices.Clone(d.gaps)
	for i := range gaps {
		g := &gaps[i]
		if g.until > at || !g.awaits(uuid, c) {
			continue
		}
		if err := d.step("note return"); err != nil {
			return err
		}
		g.returned.set(uuid, struct{}{})
		g.returned.edit = nil
	}
	d.gaps = gaps
	return nil
}

// awaits reports whether a claim is older than the gap, and its job has not been seen since.
func (g *gap) awaits(uuid UUID, c *consumer) bool {
	if g.from < c.updated {
		return false
	}
	_, returned := g.returned.get(uuid)
	return !returned
}

// BeforeOutage returns until when a claim of GPUs counts if it ends now, or 0 if it counts in full. A leased
// claim counts until the start of the first outage from which its job has not returned. A timed claim counts
// until its end or its job's last return, whichever is later, if its end has passed before such an outage was over.
func (s *State) BeforeOutage(consumer UUID) Time {
	c, _ := s.consumer(consumer)
	return s.beforeOutage(consumer, c)
}

// beforeOutage implements BeforeOutage. c may be nil.
func (t *tables) beforeOutage(uuid UUID, c *consumer) Time {
	// Most claims are newer than the last gap, and need no lookup.
	if len(t.gaps) == 0 || c == nil || t.gaps[len(t.gaps)-1].from < c.updated || c.gpus() == 0 || t.isLeftover(c) {
		return 0
	}
	hold, held := t.holds.get(uuid)
	if !held {
		return 0
	}
	seen := c.updated
	for i := range t.gaps {
		switch g := &t.gaps[i]; {
		case !g.awaits(uuid, c):
			seen = max(seen, g.until)
		case hold.Lease != 0:
			return g.from
		case hold.Until < g.until:
			return max(hold.Until, seen)
		}
	}
	return 0
}

// An unseenEnd is the end of a claim whose job has not returned from an outage.
type unseenEnd struct {
	uuid     UUID
	consumer *consumer
	until    Time // up to which it counts
}

// noteEnd must be called for each claim that ends, before its hold is dropped.
func (d *draft) noteEnd(uuid UUID, c *consumer) {
	if until := d.beforeOutage(uuid, c); until != 0 {
		d.unseenLog = append(d.unseenLog, unseenEnd{uuid, c, until})
	}
}

// takeBackOutages finishes a transaction. The claims that it has ended count only until their outages, unless
// it has made them again, or comes from their holder, who has then returned.
func (d *draft) takeBackOutages(conditions []Precondition) error {
	for _, end := range d.unseenLog {
		_, madeAgain := d.consumer(end.uuid)
		if madeAgain || isByHolder(conditions, end.uuid) {
			continue
		}
		if err := d.countUntil(end.uuid, end.consumer, end.until); err != nil {
			return err
		}
	}
	return nil
}

// countUntil takes back what a claim that has just ended was charged after the given time.
func (d *draft) countUntil(uuid UUID, c *consumer, until Time) error {
	if until >= d.at {
		return nil
	}
	if err := d.step("take back GPU time"); err != nil {
		return err
	}
	d.addGPUs(c.owner.user, c.gpus(), d.at) // first, so that the number of GPUs is never negative
	d.addGPUs(c.owner.user, -c.gpus(), until)
	d.unclaimedLog = append(d.unclaimedLog, Change{Kind: ChangedUnclaimed, Consumer: uuid, Field: "last_seen", After: until.rfc3339Micros()})
	r, ok := d.expired.get(uuid)
	if !ok {
		return nil
	}
	next := *r
	next.Counted = until
	return d.putExpired(&next)
}
