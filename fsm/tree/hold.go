package tree

import (
	"fmt"
	"iter"
)

// Hold is the end of a claim: at a time, or when its holder has been silent for a while.
// Claims without one are for whoever releases them. The state only says which it is:
// whether a holder is silent is for the leader to know, who ends holds by EndHolds.
type Hold struct {
	// Until is when the hold ends, by the time of the log; zero if no time is set. If the hold
	// also has a lease, Until tells the holder when to stop, and only the lease ends the claim:
	// the holder keeps its resources while it shuts down.
	Until Time
	// Lease is for how many seconds the holder of a leased hold may be silent; zero for a
	// timed one.
	Lease uint32
	// Fence is the revision at which the consumer was last given its allocations. Of two
	// holders of one provider, the later one has the greater fence.
	Fence uint64
	// Revision is the one at which the allocations or their end were last set: what is about
	// to end a hold means this one.
	Revision uint64
}

// The limits of holds.
const (
	leaseMin = 5       // seconds
	leaseMax = 10 * 60 // what a dead holder keeps for longer, others miss
	second   = 1_000_000
	holdMax  = 10 * 366 * 24 * 60 * 60 * second // microseconds
)

// SetHold gives the claim of a consumer an end, or another one, or takes it away: For
// counts from now on. A claim that was there without an end before the transaction stays
// so: whoever made it relies on it.
type SetHold struct {
	Consumer UUID
	// For is in microseconds and Lease in seconds: one of them, or none for no end. From
	// RulesFourth on, both may be set.
	For   int64
	Lease uint32
}

// Kind implements Op.
func (SetHold) Kind() string { return "hold" }

func (SetHold) action() string { return writeConsumers }

func (o SetHold) targets(visit visitor) { visit.consumer(o.Consumer) }

func (o SetHold) summary() string {
	switch {
	case o.Lease != 0 && o.For != 0:
		return fmt.Sprintf("%s for %d s, or until silent for %d s", o.Consumer, o.For/second, o.Lease)
	case o.Lease != 0:
		return fmt.Sprintf("%s, until silent for %d s", o.Consumer, o.Lease)
	case o.For != 0:
		return fmt.Sprintf("%s for %d s", o.Consumer, o.For/second)
	}
	return o.Consumer.String() + " without end"
}

func (o SetHold) check(rules Rules) *Error {
	switch {
	case o.Consumer.IsZero():
		return invalid("consumer", "a UUID other than zero is needed")
	case o.For != 0 && o.Lease != 0 && rules < RulesFourth:
		return invalid("lease_seconds", "a claim ends at a time, or with its holder: not both")
	case o.For < 0 || o.For > holdMax || o.For != 0 && o.For < second:
		return invalid("for_seconds", "a claim may last from 1 second to 10 years")
	case o.Lease != 0 && (o.Lease < leaseMin || o.Lease > leaseMax):
		return invalid("lease_seconds", "a lease is from %d to %d seconds", leaseMin, leaseMax)
	}
	return nil
}

func (o SetHold) apply(d *draft) error {
	if err := o.check(d.rules); err != nil {
		return err
	}
	if _, there := d.consumer(o.Consumer); !there {
		e := refuse(CodeConsumerNotFound, "consumer %s has no allocations", o.Consumer).at("consumer")
		e.Consumer = o.Consumer.String()
		return e
	}
	if o.For == 0 && o.Lease == 0 {
		return d.dropHold(o.Consumer)
	}
	if _, there := d.was.consumer(o.Consumer); there {
		if _, ends := d.was.holds.get(o.Consumer); !ends {
			e := refuse(CodeClaimWithoutEnd, "consumer %s has a claim without an end, which whoever made it relies on", o.Consumer).at("consumer")
			e.Consumer = o.Consumer.String()
			return e
		}
	}
	next := Hold{Lease: o.Lease, Fence: d.revisionNext, Revision: d.revisionNext}
	if o.For != 0 {
		next.Until = d.at + Time(o.For)
	}
	old, known := d.holds.get(o.Consumer)
	if known {
		next.Fence = old.Fence
	}
	if err := d.step("put hold"); err != nil {
		return err
	}
	d.holds.set(o.Consumer, next)
	changed := touch[UUID, Hold]{key: o.Consumer, after: &next}
	if known {
		changed.before = &old
	}
	d.holdLog = append(d.holdLog, changed)
	return nil
}

// dropHold takes the end of a consumer's claim away, if there is one.
func (d *draft) dropHold(consumer UUID) error {
	old, known := d.holds.get(consumer)
	if !known {
		return nil
	}
	if err := d.step("drop hold"); err != nil {
		return err
	}
	d.holds.delete(consumer)
	was := old // which only a hold that goes pays for
	d.holdLog = append(d.holdLog, touch[UUID, Hold]{key: consumer, before: &was})
	return nil
}

// renewFences notes that consumers were given their allocations anew.
func (d *draft) renewFences(consumers []consumerPlan) error {
	if d.holds.len() == 0 {
		return nil
	}
	for i := range consumers {
		hold, known := d.holds.get(consumers[i].uuid)
		if !known {
			continue
		}
		if err := d.step("renew fence"); err != nil {
			return err
		}
		hold.Fence, hold.Revision = d.revisionNext, d.revisionNext
		d.holds.set(consumers[i].uuid, hold)
	}
	return nil
}

// EndHolds releases claims that are over: each whose hold is of that revision and, if it
// has no lease, is past its end by the time of the log. The others stay, and it is never
// refused: what happened to them meanwhile was faster. Only leaders make it.
type EndHolds struct {
	Holds []EndedHold
}

// EndedHold is the hold that a consumer has since the revision.
type EndedHold struct {
	Consumer UUID
	Revision uint64
}

// Kind implements Op.
func (EndHolds) Kind() string { return "end_holds" }

func (EndHolds) action() string { return writeConsumers }

func (o EndHolds) targets(visit visitor) {
	for _, h := range o.Holds {
		visit.consumer(h.Consumer)
	}
}

func (o EndHolds) summary() string {
	if len(o.Holds) == 1 {
		return o.Holds[0].Consumer.String()
	}
	return count(len(o.Holds), "consumers")
}

func (o EndHolds) apply(d *draft) error {
	over := make([]ConsumerClaim, 0, len(o.Holds))
	for _, h := range o.Holds {
		hold, known := d.holds.get(h.Consumer)
		if !known || hold.Revision != h.Revision || hold.Lease == 0 && hold.Until > d.at {
			continue
		}
		if err := d.dropHold(h.Consumer); err != nil { // given twice, it is not found again
			return err
		}
		over = append(over, ConsumerClaim{Consumer: h.Consumer})
	}
	if len(over) == 0 {
		return nil
	}
	return d.release(over)
}

// Hold returns the end of the consumer's claim, and false where it has none.
func (c Consumer) Hold() (Hold, bool) { return c.s.HoldOf(c.uuid) }

// HoldOf returns the end of a consumer's claim, and false where it has none.
func (s *State) HoldOf(consumer UUID) (Hold, bool) { return s.holds.get(consumer) }

// NumHolds counts the claims that end.
func (s *State) NumHolds() int { return s.holds.len() }

// Holds are the claims that end, by consumer, from the one after the given on.
func (s *State) Holds(after UUID) iter.Seq2[UUID, Hold] {
	return func(yield func(UUID, Hold) bool) {
		s.holds.ascend(after, func(consumer UUID, h Hold) bool { return consumer == after || yield(consumer, h) })
	}
}

// HoldRecord is the end of the consumer's claim.
type HoldRecord struct {
	Consumer UUID
	Hold
}

// HoldRecords are the claims that end, by consumer.
func (s *State) HoldRecords() iter.Seq[HoldRecord] {
	return func(yield func(HoldRecord) bool) {
		for consumer, h := range s.Holds(UUID{}) {
			if !yield(HoldRecord{consumer, h}) {
				return
			}
		}
	}
}

// AddHold adds the end of a consumer's claim, after the consumers.
func (b *Builder) AddHold(r HoldRecord) {
	if _, twice := b.s.holds.get(r.Consumer); twice {
		b.fail("the claim of consumer %s has two ends", r.Consumer)
	}
	b.s.holds.set(r.Consumer, r.Hold)
}

func (s *State) checkHolds() error {
	for consumer, h := range s.Holds(UUID{}) {
		if _, there := s.consumers.Get(consumer); !there {
			return fmt.Errorf("consumer %s, which is not there, has a hold", consumer)
		}
		neither, both := h.Until == 0 && h.Lease == 0, h.Until != 0 && h.Lease != 0
		if neither || both && s.rules < RulesFourth || h.Until < 0 || h.Lease > leaseMax || h.Fence == 0 || h.Fence > h.Revision || h.Revision > s.revision {
			return fmt.Errorf("consumer %s has a hold that can't be: %+v", consumer, h)
		}
	}
	return nil
}
