package tree

import (
	"fmt"
	"iter"
	"slices"
)

// A consumer's UUID can be used again, and its fence changes with each resumption or rewrite. So neither tells
// whether a claim is still the one that a client made. From RulesHolders on, a claim that is made with a lease has
// a holder: a number that stays until the claim is released or handed over, and outlasts an expiry. It is the
// revision at which the claim was made, unless the transaction has the precondition ConsumerHolder.
//
// A holder is no secret. Its only right is to name free ids of a cordoned pool, since a restore leaves no proof of a claim.

// HolderOf returns the holder of a claim or of its ExpiredClaim, or 0 if it has none.
func (s *State) HolderOf(consumer UUID) uint64 {
	holder, _ := s.holders.get(consumer)
	return holder
}

// known reports whether a consumer has a claim or an ExpiredClaim.
func (t *tables) known(consumer UUID) bool {
	_, exists := t.consumer(consumer)
	_, expired := t.expired.get(consumer)
	return exists || expired
}

// isByHolder reports whether a transaction with the given preconditions comes from the holder of a claim.
func isByHolder(conditions []Precondition, consumer UUID) bool {
	return slices.ContainsFunc(conditions, func(p Precondition) bool { return p.Kind == ConsumerHolder && p.Consumer == consumer })
}

// evaluateHolder evaluates the precondition ConsumerHolder.
func (b *Batch) evaluateHolder(c *Precondition) (Conflict, bool) {
	holder, _ := b.holders.get(c.Consumer)
	if c.Value != 0 && (holder == c.Value || !b.known(c.Consumer)) {
		return Conflict{}, true
	}
	return Conflict{Consumer: c.Consumer.String(), Want: c.Value, Have: holder, Structural: true}, false
}

// assignHolder gives a new leased claim its holder.
func (d *draft) assignHolder(consumer UUID) error {
	if d.rules < RulesHolders {
		return nil
	}
	for _, p := range d.preconditions {
		if p.Kind == ConsumerHolder && p.Consumer == consumer {
			return d.putHolder(consumer, p.Value)
		}
	}
	return d.putHolder(consumer, d.nextRevision)
}

// putHolder sets a consumer's holder. 0 removes it.
func (d *draft) putHolder(consumer UUID, holder uint64) error {
	if old, _ := d.holders.get(consumer); old == holder {
		return nil
	}
	if err := d.step("put holder"); err != nil {
		return err
	}
	if holder == 0 {
		d.holders.delete(consumer)
	} else {
		d.holders.set(consumer, holder)
	}
	return nil
}

// HandOver gives a claim, or its ExpiredClaim, from one holder to another. It does nothing if To has it
// already, so it can be repeated. Of several with the same From and different To, at most one succeeds.
type HandOver struct {
	Consumer UUID
	From, To uint64
}

// Kind implements Op.
func (HandOver) Kind() string { return "hand_over" }

func (HandOver) action() string { return writeConsumers }

func (o HandOver) targets(visit visitor) { visit.consumer(o.Consumer) }

func (o HandOver) summary() string {
	return fmt.Sprintf("%s from holder %d to %d", o.Consumer, o.From, o.To)
}

func (o HandOver) apply(d *draft) error {
	var e *Error
	switch holder, _ := d.holders.get(o.Consumer); {
	case o.Consumer.IsZero():
		return invalid("consumer", "a UUID other than zero is needed")
	case o.From == 0:
		return invalid("from", "a holder other than 0 is needed")
	case o.To == 0:
		return invalid("to", "a holder other than 0 is needed")
	case holder == o.From || holder == o.To:
		return d.putHolder(o.Consumer, o.To)
	case d.known(o.Consumer):
		e = reject(CodeConflict, "consumer %s has another holder", o.Consumer).withField("from")
	default:
		e = reject(CodeConsumerNotFound, "consumer %s has no allocations", o.Consumer).withField("consumer")
	}
	e.Consumer = o.Consumer.String()
	return e
}

// HolderRecord is a consumer's holder in a snapshot.
type HolderRecord struct {
	Consumer UUID
	Holder   uint64
}

// NumHolders returns the number of claims and expired claims with a holder.
func (s *State) NumHolders() int { return s.holders.len() }

// HolderRecords iterates over the holders in consumer order.
func (s *State) HolderRecords() iter.Seq[HolderRecord] {
	return func(yield func(HolderRecord) bool) {
		s.holders.ascend(UUID{}, func(consumer UUID, holder uint64) bool { return yield(HolderRecord{consumer, holder}) })
	}
}

// AddHolder adds the holder of a consumer.
func (b *Builder) AddHolder(r HolderRecord) {
	if _, twice := b.s.holders.get(r.Consumer); twice {
		b.fail("consumer %s has two holders", r.Consumer)
	}
	b.s.holders.set(r.Consumer, r.Holder)
}

func (s *State) checkHolders() error {
	for r := range s.HolderRecords() {
		if r.Holder == 0 || !s.known(r.Consumer) || s.rules < RulesHolders {
			return fmt.Errorf("consumer %s has an invalid holder %d", r.Consumer, r.Holder)
		}
	}
	return nil
}
