package tree

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
)

// UnclaimedUse is a process that, according to its host's agent, runs without a claim of its own.
type UnclaimedUse struct {
	// Job is set for a job that has lost its claim. Consumer is that claim, if known.
	Job           bool
	Consumer      UUID
	PID           uint32
	User, Command string
	// Providers are the devices that it uses.
	Providers []UUID
	// Since is when it was first reported. SetUnclaimed ignores it.
	Since Time
}

const (
	// MaxUnclaimedUses limits the report of one host.
	MaxUnclaimedUses = 256
	// settleAfter is how old an expiry must be for a report to show that its job is absent. An agent
	// omits a job whose claim still existed when it looked.
	settleAfter = 5 * second
)

// SetUnclaimed replaces the list of processes that run on a host without a claim. It omits jobs whose
// claim exists, and providers that are not on the host. A job that matches an ExpiredClaim gets its
// Consumer, and the time for which it runs counts as that claim's.
type SetUnclaimed struct {
	Host Ref
	Uses []UnclaimedUse
}

// Kind implements Op.
func (SetUnclaimed) Kind() string { return "set_unclaimed" }

func (SetUnclaimed) action() string { return writeProviders }

func (o SetUnclaimed) targets(visit visitor) { visit.provider(o.Host) }

func (o SetUnclaimed) summary() string {
	return o.Host.String() + ", " + formatCount(len(o.Uses), "processes")
}

func (o SetUnclaimed) apply(d *draft) error {
	if len(o.Uses) > MaxUnclaimedUses {
		return invalid("uses", "the report lists %d processes; the limit is %d", len(o.Uses), MaxUnclaimedUses)
	}
	for i, u := range o.Uses {
		if (Details{Login: u.User, Command: u.Command}).Check() != nil {
			return invalid(indexed("uses", i), "user and command must each be at most %d bytes of valid UTF-8, without NUL characters", MaxDetailBytes)
		}
	}
	host, err := d.requireProvider("host", o.Host)
	if err != nil {
		return err
	}
	d.reportedHosts = append(d.reportedHosts, host)
	return d.setUnclaimed(host, o.Uses)
}

// IsNews reports whether the operation would change the state, or be rejected.
func (o SetUnclaimed) IsNews(s *State, at Time) bool {
	next := s.tables
	d := &draft{tables: &next, base: &s.tables, at: at, Memory: &Memory{}}
	return o.apply(d) != nil || d.changed
}

func (d *draft) setUnclaimed(host *provider, reported []UnclaimedUse) error {
	old, _ := d.unclaimed.get(host.number)
	records := d.expiredOn(host)
	var uses []UnclaimedUse
	for _, u := range reported {
		if _, claimed := d.consumer(u.Consumer); claimed || d.hasClaim(&u) {
			continue
		}
		u.Providers = slices.DeleteFunc(slices.Clone(u.Providers), func(id UUID) bool { return !d.isBelow(id, host) })
		if r, expired := d.expired.get(u.Consumer); expired && !slices.Contains(records, r) {
			u.Consumer = UUID{} // or draining this host would release another host's job
		}
		if u.Job && u.Consumer.IsZero() {
			u.Consumer = u.bestMatch(records, d.rules)
		}
		u.Since = d.at
		if i := slices.IndexFunc(old, func(o UnclaimedUse) bool { return o.PID == u.PID && o.User == u.User }); i >= 0 {
			u.Since = old[i].Since
		}
		uses = append(uses, u)
	}
	for _, r := range records {
		running := slices.ContainsFunc(uses, func(u UnclaimedUse) bool { return u.Job && u.Consumer == r.Consumer })
		if err := d.noteReport(r, host, running); err != nil {
			return err
		}
	}
	return d.putUses(host, uses)
}

// noteReport updates a record with whether a host's agent has found its job.
func (d *draft) noteReport(r *ExpiredClaim, host *provider, running bool) error {
	next := *r
	unreported := r.RunsOn.IsZero()
	_, outage := d.outageSince(r)
	switch {
	case running && outage && (unreported || r.RunsOn == host.uuid): // it has run through the outage
		next.RunsOn, next.Absent = host.uuid, false
		next.Counted = d.at
		d.countUse(r, d.at)
	case running && unreported:
		next.RunsOn, next.Absent = host.uuid, false
	case !running && r.RunsOn == host.uuid:
		next.RunsOn, next.Absent = UUID{}, true
		next.Counted = d.runsUntil(r, d.at)
		d.countUse(r, next.Counted)
	case !running && unreported && !r.Absent && d.at-r.Expired >= settleAfter:
		next.Absent = true
	default:
		return nil
	}
	return d.putExpired(&next)
}

// hasClaim reports whether a job has resumed its claim since the agent looked. It would otherwise be taken
// for the job of some other record. It is false before RulesHolders.
func (t *tables) hasClaim(u *UnclaimedUse) (found bool) {
	if t.rules < RulesHolders || !u.Job || u.PID == 0 || len(u.Providers) == 0 {
		return false
	}
	device, ok := t.find(ByUUID(u.Providers[0]))
	if !ok {
		return false
	}
	t.claims.Ascend(claimKey{provider: device.number}, func(k claimKey, _ struct{}) bool {
		if k.provider != device.number {
			return false
		}
		details, ok := t.details.get(k.consumer)
		found = ok && details.PID == u.PID
		return !found
	})
	return found
}

// runningUnclaimed returns the records whose jobs an agent reports.
func (t *tables) runningUnclaimed() (records []*ExpiredClaim) {
	t.unclaimed.ascend(0, func(host uint32, uses []UnclaimedUse) bool {
		first := len(records)
		for _, u := range uses {
			r, ok := t.expired.get(u.Consumer)
			if ok && r.RunsOn == t.record(host).uuid && !slices.Contains(records[first:], r) {
				records = append(records, r)
			}
		}
		return true
	})
	return records
}

// expiredOn returns the records that have an allocation on the host, or whose job runs there.
func (t *tables) expiredOn(host *provider) (records []*ExpiredClaim) {
	if t.expired.len() == 0 {
		return nil
	}
	subtree := map[UUID]bool{}
	for pending := []uint32{host.number}; len(pending) > 0; pending = pending[1:] {
		subtree[t.record(pending[0]).uuid] = true
		eachSecond(&t.children, pending[0], func(child uint32) bool { pending = append(pending, child); return true })
	}
	t.expired.ascend(UUID{}, func(_ UUID, r *ExpiredClaim) bool {
		if r.RunsOn == host.uuid || slices.ContainsFunc(r.Allocations, func(a AllocationOf) bool { return subtree[a.Provider.UUID] }) {
			records = append(records, r)
		}
		return true
	})
	return records
}

// LatestExpiryOn returns when the last lease of a host's ExpiredClaims ran out, or 0 if the host has no ExpiredClaim.
func (s *State) LatestExpiryOn(host Provider) (latest Time) {
	for _, r := range s.expiredOn(host.r) {
		latest = max(latest, r.Expired)
	}
	return latest
}

func (t *tables) isBelow(id UUID, top *provider) bool {
	p, ok := t.find(ByUUID(id))
	for ok && p.number != top.number {
		p, ok = t.providers.get(p.parent)
	}
	return ok
}

// bestMatch returns the consumer of the record that belongs to a job, or zero. The process ID decides
// if it can. Otherwise it is the latest record for one of the job's devices, unless that record's job
// is known to have ended or, from RulesHolders on, to be another process.
func (u *UnclaimedUse) bestMatch(records []*ExpiredClaim, rules Rules) UUID {
	best := &ExpiredClaim{}
	bestRank := 0
	for _, r := range records {
		rank := 0
		switch sharesDevice := slices.ContainsFunc(r.Allocations, func(a AllocationOf) bool { return slices.Contains(u.Providers, a.Provider.UUID) }); {
		case u.PID != 0 && u.PID == r.Details.PID && (sharesDevice || len(u.Providers) == 0):
			rank = 3
		case u.PID != 0 && r.Details.PID != 0 && u.User != "" && r.Details.Login != "" && u.User != r.Details.Login:
			continue // another person's job, whose claim a restore may have brought back
		case sharesDevice && !r.RunsOn.IsZero():
			rank = 2
		case rules >= RulesHolders && u.PID != 0 && r.Details.PID != 0:
			continue // the claim of another job, which may never have started
		case sharesDevice && !r.Absent:
			rank = 1
		default:
			continue
		}
		if rank > bestRank || (rank == bestRank && r.Expired > best.Expired) {
			best, bestRank = r, rank
		}
	}
	return best.Consumer
}

// putUses stores a host's list, if it has changed.
func (d *draft) putUses(host *provider, uses []UnclaimedUse) error {
	old, _ := d.unclaimed.get(host.number)
	if slices.EqualFunc(old, uses, func(a, b UnclaimedUse) bool {
		return a.Job == b.Job && a.Consumer == b.Consumer && a.describe() == b.describe() && slices.Equal(a.Providers, b.Providers)
	}) {
		return nil
	}
	if err := d.step("put unclaimed"); err != nil {
		return err
	}
	if len(uses) == 0 {
		d.unclaimed.delete(host.number)
	} else {
		d.unclaimed.set(host.number, uses)
	}
	lacks := func(list []UnclaimedUse, text string) bool {
		return !slices.ContainsFunc(list, func(u UnclaimedUse) bool { return u.describe() == text })
	}
	for _, u := range old {
		if text := u.describe(); lacks(uses, text) {
			d.unclaimedLog = append(d.unclaimedLog, Change{Kind: ChangedUnclaimed, Provider: host.uuid, Name: host.name, Field: "process", Before: text})
		}
	}
	for _, u := range uses {
		if text := u.describe(); lacks(old, text) {
			d.unclaimedLog = append(d.unclaimedLog, Change{Kind: ChangedUnclaimed, Provider: host.uuid, Name: host.name, Field: "process", After: text})
		}
	}
	return nil
}

// describe names the process, as in "eva (pid 4711, python)".
func (u UnclaimedUse) describe() string {
	return fmt.Sprintf("%s (pid %d, %s)", u.User, u.PID, u.Command)
}

// dropUsesOf removes a record's job from its host's list.
func (d *draft) dropUsesOf(r *ExpiredClaim) error {
	host, ok := d.find(ByUUID(r.RunsOn))
	if !ok {
		return nil
	}
	uses, _ := d.unclaimed.get(host.number)
	return d.putUses(host, slices.DeleteFunc(slices.Clone(uses), func(u UnclaimedUse) bool { return u.Consumer == r.Consumer }))
}

// runsUntil returns the time up to which a record's job is known to have run.
func (t *tables) runsUntil(r *ExpiredClaim, now Time) Time {
	host, ok := t.find(ByUUID(r.RunsOn))
	if !ok {
		return r.Counted
	}
	if heartbeat, _ := t.heartbeats.get(host.number); heartbeat.SilentSince != 0 {
		now = min(now, heartbeat.SilentSince)
	}
	if from, outage := t.outageSince(r); outage { // until an agent has seen the job again
		now = min(now, from)
	}
	return max(now, r.Counted)
}

// RunsUntil returns the time up to which the job of a record is known to have run. It is r.Counted
// unless an agent reports the job.
func (s *State) RunsUntil(r *ExpiredClaim, now Time) Time { return s.runsUntil(r, now) }

// countUse reports that a record's job used its resources from r.Counted until the given time, and
// adds that to its user's GPU time.
func (d *draft) countUse(r *ExpiredClaim, until Time) {
	if until <= r.Counted {
		return
	}
	if n := r.gpus(); n > 0 && d.rules >= RulesHolders {
		d.addGPUs(r.User, n, r.Counted)
		d.addGPUs(r.User, -n, until)
	}
	add := func(c Change, field, value string) {
		if value == "" {
			return
		}
		c.Kind = ChangedUnclaimed
		c.Consumer = r.Consumer
		c.Field = field
		c.After = value
		d.unclaimedLog = append(d.unclaimedLog, c)
	}
	add(Change{}, "from", r.Counted.rfc3339Micros())
	add(Change{}, "until", until.rfc3339Micros())
	add(Change{}, "user", r.Person())
	add(Change{}, "project", r.Project)
	for _, a := range r.Allocations {
		c := Change{Provider: a.Provider.UUID, Class: a.Class}
		if p, ok := d.find(a.Provider); ok {
			c.Name = p.name
		}
		add(c, "amount", strconv.FormatInt(a.Amount, 10))
	}
}

// Person returns the claim's user or, if it has none, its login name.
func (r *ExpiredClaim) Person() string {
	if r.User != "" {
		return r.User
	}
	return r.Details.Login
}

// NumUnclaimedHosts returns the number of hosts with a process that has no claim.
func (s *State) NumUnclaimedHosts() int { return s.unclaimed.len() }

// Unclaimed iterates over the hosts that have processes without a claim, in order of creation. The
// caller must not modify the lists.
func (s *State) Unclaimed() iter.Seq2[Provider, []UnclaimedUse] {
	return func(yield func(Provider, []UnclaimedUse) bool) {
		s.unclaimed.ascend(0, func(host uint32, uses []UnclaimedUse) bool { return yield(Provider{s, s.record(host)}, uses) })
	}
}

// UnclaimedRecord is one host's list in a snapshot.
type UnclaimedRecord struct {
	Host uint32
	Uses []UnclaimedUse
}

// UnclaimedRecords iterates over the lists by provider number.
func (s *State) UnclaimedRecords() iter.Seq[UnclaimedRecord] {
	return func(yield func(UnclaimedRecord) bool) {
		s.unclaimed.ascend(0, func(host uint32, uses []UnclaimedUse) bool { return yield(UnclaimedRecord{host, uses}) })
	}
}

// AddUnclaimed adds a host's list.
func (b *Builder) AddUnclaimed(r UnclaimedRecord) {
	if _, twice := b.s.unclaimed.get(r.Host); twice {
		b.fail("provider %d has two lists of processes", r.Host)
	}
	b.s.unclaimed.set(r.Host, r.Uses)
}

func (s *State) checkUnclaimed() error {
	for r := range s.UnclaimedRecords() {
		if _, exists := s.providers.get(r.Host); !exists || len(r.Uses) == 0 || len(r.Uses) > MaxUnclaimedUses {
			return fmt.Errorf("provider %d has an invalid list of %d processes", r.Host, len(r.Uses))
		}
	}
	return nil
}
