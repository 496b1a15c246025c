package tree

// Shift moves the times that were recorded while the log's time was wrong.
type Shift struct {
	// By is added to each such time.
	By Time
	// Since is the first wrong time, and Revision the last revision before it.
	Since    Time
	Revision uint64
}

// Apply returns t, moved if it is one of the wrong times. Zero, which means "none", is never moved.
func (s Shift) Apply(t Time) Time {
	if t == 0 || t < s.Since {
		return t
	}
	return max(t+s.By, 1)
}

// ShiftTimes applies s as one transaction at the corrected time. Claims whose end was set after
// s.Revision keep their remaining time, and other claims keep their end. No generation or fence changes.
// From RulesHolders on, GPU time is as if the log's time had always been right.
// Times that are only shown, such as when a user was added, are left as they are.
func (b *Batch) ShiftTimes(at Time, s Shift) (Effect, error) {
	b.freeze() // the draft copies on write, so b's tables stay intact
	next := &State{tables: *b.tables}
	d := &draft{tables: &next.tables, base: b.tables, nextRevision: b.revision + 1, at: at, Memory: &Memory{}, affectsUnwritten: true}
	if err := s.shiftRecords(d); err != nil {
		return Effect{}, err
	}
	return b.commit(next, d), nil
}

func (s Shift) shiftRecords(d *draft) error {
	before := &State{tables: *d.base}
	for c := range before.Consumers(UUID{}) {
		if err := s.shiftClaim(d, c); err != nil {
			return err
		}
	}
	for _, r := range before.allExpired() {
		next := *r
		next.Started = s.Apply(r.Started)
		next.Expired = s.Apply(r.Expired)
		next.Counted = s.Apply(r.Counted)
		if s.movesEnd(r.Hold, r.Started) {
			next.Hold.Until = s.Apply(r.Hold.Until)
		}
		if err := d.putExpired(&next); err != nil {
			return err
		}
	}
	for r := range before.RevokedTokens() {
		if r.At >= s.Since {
			r.At = s.Apply(r.At)
			d.revokedTokens.set(string(r.Hash[:]), &r)
		}
	}
	if err := s.shiftJobs(d); err != nil {
		return err
	}
	s.shiftGPUTimes(d)
	if err := s.shiftHeartbeats(d); err != nil {
		return err
	}
	for p := range before.Providers(0) {
		if p.r.updated < s.Since {
			continue
		}
		if err := d.step("shift provider"); err != nil {
			return err
		}
		next := *p.r
		next.created, next.updated = s.Apply(next.created), s.Apply(next.updated)
		d.providers.set(next.number, &next)
	}
	return nil
}

func (s Shift) shiftJobs(d *draft) error {
	for j := range d.base.allJobs() {
		if max(j.Submitted, j.Started, j.Ended) < s.Since {
			continue
		}
		next := *j
		next.Submitted = s.Apply(j.Submitted)
		next.Started = s.Apply(j.Started)
		next.Ended = s.Apply(j.Ended)
		if err := d.putJob(&next); err != nil {
			return err
		}
	}
	return nil
}

// shiftHeartbeats moves the last heartbeats of silent hosts, up to which the jobs there count as running.
func (s Shift) shiftHeartbeats(d *draft) error {
	if d.rules < RulesHolders {
		return nil
	}
	before := &State{tables: *d.base}
	for r := range before.HeartbeatRecords() {
		r.SilentSince = s.Apply(r.SilentSince)
		if err := d.setHeartbeat(r.Provider, r.Heartbeat); err != nil {
			return err
		}
	}
	return nil
}

func (s Shift) shiftClaim(d *draft, c Consumer) error {
	if old, _ := c.Hold(); s.movesEnd(old, c.r.created) {
		if err := d.step("shift hold"); err != nil {
			return err
		}
		next := old
		next.Until = s.Apply(old.Until)
		d.holds.set(c.uuid, next)
		d.holdLog = append(d.holdLog, write[UUID, Hold]{c.uuid, &old, &next})
	}
	if c.r.updated < s.Since {
		return nil
	}
	next := *c.r
	next.created, next.updated = s.Apply(next.created), s.Apply(next.updated)
	return d.putConsumer("shift consumer", c.uuid, c.r, &next)
}

// movesEnd reports whether a hold's end was computed from the wrong time. New allocations raise a hold's
// revision too, so that is unknown for an older claim whose allocations were changed last. It gets the
// later of the two possible ends.
func (s Shift) movesEnd(h Hold, created Time) bool {
	return h.Until != 0 && h.Revision > s.Revision && (s.By > 0 || created >= s.Since || h.Fence != h.Revision)
}
