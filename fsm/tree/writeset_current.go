package tree

import "iter"

// annotated is a consumer after a transaction, with the values that are stored outside its record. The
// states of a Touched do not have them.
type annotated struct {
	uuid    UUID
	record  *consumer
	name    string
	hold    *Hold
	details *Details
	// written is set if the transaction wrote the record too.
	written bool
}

// wroteAnnotated reports whether the only consumer that was written has a name, hold or details.
func (d *draft) wroteAnnotated() bool {
	if len(d.consumerLog) == 0 || d.consumerLog[0].after == nil || !d.hasAnnotations() {
		return false
	}
	return !d.annotate(d.consumerLog[0].key, nil, true).isEmpty()
}

func (d *draft) hasAnnotations() bool {
	return d.holds.len()+d.details.len()+d.consumerNames.byUUID.len() > 0
}

func (d *draft) annotate(uuid UUID, record *consumer, written bool) annotated {
	a := annotated{uuid: uuid, record: record, written: written}
	a.name, _ = d.consumerNames.byUUID.get(uuid)
	a.details, _ = d.details.get(uuid)
	if hold, ok := d.holds.get(uuid); ok {
		a.hold = new(hold)
	}
	return a
}

func (a annotated) isEmpty() bool { return a.name == "" && a.hold == nil && a.details == nil }

// annotations returns the existing consumers that were written and have a name, hold or details, and
// those of which only these changed.
func (d *draft) annotations(w *writeSet) (all []annotated) {
	for _, c := range w.consumers {
		if c.after == nil || !d.hasAnnotations() {
			continue
		}
		if a := d.annotate(c.key, c.after, true); !a.isEmpty() {
			all = append(all, a)
		}
	}
	if len(w.names)+len(w.holds)+len(w.details) == 0 {
		return all
	}
	seen := map[UUID]bool{}
	for _, c := range w.consumers {
		seen[c.key] = true
	}
	add := func(uuid UUID) {
		if seen[uuid] {
			return
		}
		seen[uuid] = true
		if record, ok := d.consumer(uuid); ok {
			all = append(all, d.annotate(uuid, record, false))
		}
	}
	for _, n := range w.names {
		if n.key.kind == OfConsumer {
			add(n.key.uuid)
		}
	}
	for _, h := range w.holds {
		add(h.key)
	}
	for _, v := range w.details {
		add(v.key)
	}
	return all
}

// AnnotatedConsumers yields the consumers whose name, hold or details changed, but which Consumers does not
// yield. Their owners and allocations are current.
func (t *Touched) AnnotatedConsumers() iter.Seq[Consumer] {
	return func(yield func(Consumer) bool) {
		if t.all == nil {
			return
		}
		for _, a := range t.all.annotated {
			if !a.written && !yield(Consumer{t.cur, a.record, a.uuid}) {
				return
			}
		}
	}
}

// CurrentConsumers yields the consumers of Consumers and AnnotatedConsumers that exist after the
// transaction, with their current names, holds and details.
func (t *Touched) CurrentConsumers() iter.Seq[Consumer] {
	return func(yield func(Consumer) bool) {
		w, s := t.writes(), t.cur
		if len(w.annotated)+s.consumerNames.byUUID.len() > 0 {
			s = &State{tables: t.cur.tables}
			s.holds, s.details = newTable[UUID, Hold](SearchUUID), newTable[UUID, *Details](SearchUUID)
			s.consumerNames.byUUID = newTable[UUID, string](SearchUUID)
		}
		for _, a := range w.annotated {
			s.consumerNames.byUUID.set(a.uuid, a.name)
			if a.hold != nil {
				s.holds.set(a.uuid, *a.hold)
			}
			if a.details != nil {
				s.details.set(a.uuid, a.details)
			}
		}
		for _, c := range w.consumers {
			if c.after != nil && !yield(Consumer{s, c.after, c.key}) {
				return
			}
		}
		for _, a := range w.annotated {
			if !a.written && !yield(Consumer{s, a.record, a.uuid}) {
				return
			}
		}
	}
}

// AffectsUnwritten reports whether providers or consumers that the transaction did not write may now read
// differently: it renamed a resource class or an aggregate, or shifted times.
func (t *Touched) AffectsUnwritten() bool { return t != nil && t.all != nil && t.all.affectsUnwritten }
