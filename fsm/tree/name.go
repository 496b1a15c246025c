package tree

import (
	"fmt"
	"iter"
	"strings"
)

// names maps between UUIDs and optional human-readable names, for either aggregates or existing
// consumers. Names are unique within each map.
type names struct {
	byUUID table[UUID, string]
	byName table[string, UUID] // inverse of byUUID
}

func newNames() names {
	return names{newTable[UUID, string](SearchUUID), newTable[string, UUID](searchOrdered)}
}

func (n *names) freeze() { n.byUUID.edit, n.byName.edit = nil, nil }

// SetName sets or replaces the name of an aggregate or consumer. An empty name removes it.
type SetName struct {
	Of   NameOf
	UUID UUID
	Name string
}

// NameOf is the kind of object that a name belongs to.
type NameOf uint8

// The kinds of object that can be named.
const (
	OfAggregate NameOf = iota
	OfConsumer
)

// Noun returns "aggregate" or "consumer".
func (n NameOf) Noun() string {
	if n == OfConsumer {
		return "consumer"
	}
	return "aggregate"
}

// Kind implements Op.
func (o SetName) Kind() string { return "name_" + o.Of.Noun() }

func (o SetName) action() string {
	if o.Of == OfConsumer {
		return writeConsumers
	}
	return writeProviders
}

func (o SetName) targets(visit visitor) {
	if o.Of == OfConsumer {
		visit.consumer(o.UUID)
		return
	}
	visit(Target{AggregateTarget, ByUUID(o.UUID)})
}

func (o SetName) summary() string { return strings.TrimRight(o.UUID.String()+" "+o.Name, " ") }

func (o SetName) apply(d *draft) error {
	if o.UUID.IsZero() {
		return invalid(o.Of.Noun(), "a UUID other than zero is needed")
	}
	if _, exists := d.consumer(o.UUID); o.Of == OfConsumer && !exists {
		e := reject(CodeConsumerNotFound, "consumer %s has no allocations", o.UUID).withField(o.Of.Noun())
		e.Consumer = o.UUID.String()
		return e
	}
	n := d.namesOf(o.Of)
	if was, _ := n.byUUID.get(o.UUID); o.Of == OfAggregate && was != o.Name {
		d.affectsUnwritten = true
	}
	if o.Name == "" {
		return d.removeName(o.Of, o.UUID)
	}
	if err := d.checkNewName(o); err != nil {
		return err
	}
	if holder, known := n.byName.get(o.Name); known && holder == o.UUID {
		return nil
	}
	if err := d.removeName(o.Of, o.UUID); err != nil {
		return err
	}
	if err := d.step("name " + o.Of.Noun()); err != nil {
		return err
	}
	n.byUUID.set(o.UUID, o.Name)
	n.byName.set(o.Name, o.UUID)
	d.nameLog = append(d.nameLog, write[nameKey, string]{key: nameKey{o.Of, o.UUID}, after: &o.Name})
	return nil
}

// checkNewName rejects a name that is invalid or already taken.
func (t *tables) checkNewName(o SetName) *Error {
	if err := checkName("name", o.Name); err != nil {
		return err
	}
	if _, isUUID := ParseUUID(o.Name); isUUID {
		return invalid("name", "%q is a UUID: a name has to be something else", o.Name)
	}
	if holder, taken := t.namesOf(o.Of).byName.get(o.Name); taken && holder != o.UUID {
		return reject(CodeDuplicateName, "%s %s is called %q already", o.Of.Noun(), holder, o.Name).withField("name")
	}
	return nil
}

// CheckName returns the error for an invalid or taken name, or nil. The object need not exist yet. If
// another consumer has the name, the error's Consumer field identifies it.
func (s *State) CheckName(o SetName) *Error {
	e := s.checkNewName(o)
	if holder, taken := s.Named(o.Of, o.Name); e != nil && taken && o.Of == OfConsumer {
		e.Consumer = holder.String()
	}
	return e
}

func (t *tables) namesOf(of NameOf) *names {
	if of == OfConsumer {
		return &t.consumerNames
	}
	return &t.aggregateNames
}

// removeName removes the object's name, if it has one.
func (d *draft) removeName(of NameOf, uuid UUID) error {
	n := d.namesOf(of)
	name, known := n.byUUID.get(uuid)
	if !known {
		return nil
	}
	if err := d.step("take name"); err != nil {
		return err
	}
	n.byUUID.delete(uuid)
	n.byName.delete(name)
	was := name // copy, so that name does not escape to the heap on the early return
	d.nameLog = append(d.nameLog, write[nameKey, string]{key: nameKey{of, uuid}, before: &was})
	return nil
}

// nameKey identifies a named aggregate or consumer.
type nameKey struct {
	kind NameOf
	uuid UUID
}

// NameRecord is the name of an aggregate or consumer in a snapshot.
type NameRecord struct {
	Of   NameOf
	UUID UUID
	Name string
}

// NameRecords iterates over aggregate names and then consumer names, each in UUID order.
func (s *State) NameRecords() iter.Seq[NameRecord] {
	return func(yield func(NameRecord) bool) {
		more := true
		for _, of := range [...]NameOf{OfAggregate, OfConsumer} {
			s.namesOf(of).byUUID.ascend(UUID{}, func(uuid UUID, name string) bool {
				more = yield(NameRecord{of, uuid, name})
				return more
			})
			if !more {
				return
			}
		}
	}
}

// NumNames counts the names.
func (s *State) NumNames() int { return s.aggregateNames.byUUID.len() + s.consumerNames.byUUID.len() }

// NameOf returns the name of an aggregate or consumer, or "" if it has none.
func (s *State) NameOf(of NameOf, uuid UUID) string {
	name, _ := s.namesOf(of).byUUID.get(uuid)
	return name
}

// Named returns the UUID of the aggregate or consumer with the given name.
func (s *State) Named(of NameOf, name string) (UUID, bool) { return s.namesOf(of).byName.get(name) }

// AddName adds a name, after the consumers.
func (b *Builder) AddName(r NameRecord) {
	n := b.s.namesOf(r.Of)
	if _, twice := n.byName.get(r.Name); twice {
		b.fail("two %ss have the same name %q", r.Of.Noun(), r.Name)
	}
	n.byUUID.set(r.UUID, r.Name)
	n.byName.set(r.Name, r.UUID)
}

func (s *State) checkNames() error {
	for r := range s.NameRecords() {
		_, isConsumer := s.consumers.Get(r.UUID)
		orphaned := r.Of == OfConsumer && !isConsumer
		if r.UUID.IsZero() || orphaned {
			return fmt.Errorf("%s %s does not exist, but has the name %q", r.Of.Noun(), r.UUID, r.Name)
		}
		if err := checkName("name", r.Name); err != nil {
			return fmt.Errorf("%s %s: %w", r.Of.Noun(), r.UUID, err)
		}
		if back, ok := s.Named(r.Of, r.Name); !ok || back != r.UUID {
			return fmt.Errorf("%s %s is not indexed under its name %q", r.Of.Noun(), r.UUID, r.Name)
		}
	}
	for _, of := range [...]NameOf{OfAggregate, OfConsumer} {
		if n := s.namesOf(of); n.byUUID.len() != n.byName.len() {
			return fmt.Errorf("there are %d named %ss, but the name index has %d entries", n.byUUID.len(), of.Noun(), n.byName.len())
		}
	}
	return nil
}
