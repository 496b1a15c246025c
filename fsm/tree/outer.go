package tree

import (
	"fmt"
	"iter"
)

// A job that runs inside another one is stopped with the outer job. From RulesStoppingJobs on, its claim names the claim of the
// outer job, so that the inner job's end is known. The link ends no claim.

// maxNesting limits how many links are followed. A consumer's UUID can be used again, so links can form a cycle.
const maxNesting = 32

// SetOuter records that the job of a claim runs inside the job of another. Only the leader proposes it, with a claim
// that it has chosen. The link lasts as long as the claim or its ExpiredClaim.
type SetOuter struct {
	Consumer, Outer UUID
}

// Kind implements Op.
func (SetOuter) Kind() string { return "set_outer" }

func (SetOuter) action() string { return writeConsumers }

func (o SetOuter) targets(visit visitor) { visit.consumer(o.Consumer) }

func (o SetOuter) summary() string { return fmt.Sprintf("%s inside %s", o.Consumer, o.Outer) }

func (o SetOuter) apply(d *draft) error {
	if _, exists := d.consumer(o.Consumer); !exists {
		e := reject(CodeConsumerNotFound, "consumer %s has no allocations", o.Consumer).withField("consumer")
		e.Consumer = o.Consumer.String()
		return e
	}
	if err := d.step("put outer"); err != nil {
		return err
	}
	d.outers.set(o.Consumer, o.Outer)
	return nil
}

// dropOuter removes the link of a consumer that has lost both its claim and its ExpiredClaim.
func (d *draft) dropOuter(consumer UUID) error {
	if _, linked := d.outers.get(consumer); !linked {
		return nil
	}
	if err := d.step("drop outer"); err != nil {
		return err
	}
	d.outers.delete(consumer)
	return nil
}

// earliestOf calls timeOf for the consumer with the hold h, and for each claim that the consumer runs inside. It returns
// the earliest time, or 0 if there is none, and the consumer that has this time. orphan is set if an outer claim is gone.
func (c Consumer) earliestOf(h Hold, timeOf func(Consumer, Hold) Time) (at Time, of UUID, orphan bool) {
	at, of = timeOf(c, h), c.uuid
	for range maxNesting {
		id, linked := c.s.outers.get(c.uuid)
		if !linked {
			break
		}
		outer, exists := c.s.FindConsumer(id)
		if !exists {
			return at, of, true
		}
		c = outer
		h, _ = c.Hold()
		if t := timeOf(c, h); t != 0 && (at == 0 || t < at) {
			at, of = t, id
		}
	}
	return at, of, false
}

// StopsAt returns when the consumer's job gets SIGTERM or its timed claim ends, or 0 if there is no such time. by is the
// consumer itself, or the consumer of the outer job whose end comes first.
func (c Consumer) StopsAt() (at Time, by UUID) {
	h, _ := c.Hold()
	at, by, _ = c.earliestOf(h, func(c Consumer, h Hold) Time {
		stop := c.ownEnd(h) - Time(h.Grace)*second
		if h.Lease == 0 || stop <= c.CreatedAt() { // a job shortens a grace period that leaves it no time
			return h.Until
		}
		return stop
	})
	return at, by
}

// OuterRecords iterates over the links in consumer order.
func (s *State) OuterRecords() iter.Seq[SetOuter] {
	return func(yield func(SetOuter) bool) {
		s.outers.ascend(UUID{}, func(consumer, outer UUID) bool { return yield(SetOuter{consumer, outer}) })
	}
}

// AddOuter adds the link of a consumer.
func (b *Builder) AddOuter(r SetOuter) { b.s.outers.set(r.Consumer, r.Outer) }

func (s *State) checkOuters() error {
	for r := range s.OuterRecords() {
		if !s.known(r.Consumer) {
			return fmt.Errorf("consumer %s has an outer job, but no claim", r.Consumer)
		}
	}
	return nil
}
