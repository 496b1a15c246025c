package tree

import "fmt"

// tombstoneLimit is the size of each tombstone table. Between one and two times this many deletions are
// retained, for providers and for consumers each.
const tombstoneLimit = 1 << 16

// tombstones records the last generation of deleted records, so that a record recreated with the same
// UUID does not reuse a generation that a client may have read. A UUID without a tombstone is treated
// as new.
//
// From RulesFreshGenerations on, a recreated provider starts at generation 0, as Placement clients expect. Its
// tombstone stays until its first change, which skips the used generations: see skipUsedGenerations.
//
// Deletions go into newer. When newer is full it replaces older, which is discarded. Eviction thus
// follows log order without any sorting.
type tombstones struct {
	newer, older table[UUID, uint64]
}

func newTombstones() tombstones {
	return tombstones{newTable[UUID, uint64](SearchUUID), newTable[UUID, uint64](SearchUUID)}
}

func (g *tombstones) freeze() { g.newer.edit, g.older.edit = nil, nil }

// lastGeneration returns the generation that the record had when it was deleted.
func (g *tombstones) lastGeneration(uuid UUID) (generation uint64, known bool) {
	if generation, known = g.newer.get(uuid); known {
		return generation, true
	}
	return g.older.get(uuid)
}

// firstGeneration returns the generation for a new record: one above its tombstone, or fallback if it
// has none.
func (g *tombstones) firstGeneration(uuid UUID, fallback uint64) uint64 {
	if last, known := g.lastGeneration(uuid); known {
		return last + 1
	}
	return fallback
}

// addTombstone records a deletion.
func (d *draft) addTombstone(g *tombstones, uuid UUID, generation uint64) error {
	if d.rules < RulesTombstones {
		return nil
	}
	if err := d.step("remember generation"); err != nil {
		return err
	}
	if last, known := g.lastGeneration(uuid); known { // recreated, then deleted before its first change
		generation = max(generation, last)
		g.older.delete(uuid)
	}
	if g.newer.set(uuid, generation); g.newer.len() >= tombstoneLimit {
		g.older, g.newer = g.newer, newTable[UUID, uint64](SearchUUID)
	}
	return nil
}

// dropTombstone removes the tombstone of a record that exists again.
func (d *draft) dropTombstone(g *tombstones, uuid UUID) error {
	if _, known := g.lastGeneration(uuid); !known {
		return nil
	}
	if err := d.step("recall generation"); err != nil {
		return err
	}
	g.newer.delete(uuid)
	g.older.delete(uuid)
	return nil
}

// skipUsedGenerations is called on a provider's first change. If the provider was recreated, it raises
// the generation above the tombstone's.
func (d *draft) skipUsedGenerations(p *provider) error {
	last, known := d.deletedProviders.lastGeneration(p.uuid)
	if !known {
		return nil
	}
	p.generation = max(p.generation, last+1)
	return d.dropTombstone(&d.deletedProviders, p.uuid)
}

// isRecreated reports whether a provider with a tombstone exists again and is still at generation 0.
func (s *State) isRecreated(uuid UUID) bool {
	number, exists := s.byUUID.get(uuid)
	return exists && s.rules >= RulesFreshGenerations && s.record(number).generation == 0
}

// checkTombstones verifies the invariants of the tombstone tables.
func (s *State) checkTombstones() error {
	for _, c := range [...]struct {
		noun   string
		g      *tombstones
		exists func(UUID) bool
	}{
		{"provider", &s.deletedProviders, func(u UUID) bool { _, ok := s.byUUID.get(u); return ok && !s.isRecreated(u) }},
		{"consumer", &s.deletedConsumers, func(u UUID) bool { _, ok := s.consumers.Get(u); return ok }},
	} {
		newer, older := c.g.newer.len(), c.g.older.len()
		tooEarly := s.rules < RulesTombstones && newer+older > 0
		if newer >= tombstoneLimit || older > tombstoneLimit || tooEarly {
			return fmt.Errorf("too many tombstones: %d newer and %d older ones for deleted %ss", newer, older, c.noun)
		}
		var err error
		visit := func(uuid UUID, generation uint64) bool {
			switch {
			case uuid.IsZero() || c.exists(uuid):
				err = fmt.Errorf("%s %s is recorded as deleted, but still exists or has a zero UUID", c.noun, uuid)
			case generation > maxGeneration:
				err = fmt.Errorf("deleted %s %s has the invalid generation %d", c.noun, uuid, generation)
			}
			return err == nil
		}
		c.g.newer.ascend(UUID{}, visit)
		c.g.older.ascend(UUID{}, func(uuid UUID, generation uint64) bool {
			if _, both := c.g.newer.get(uuid); both {
				err = fmt.Errorf("deleted %s %s is recorded twice", c.noun, uuid)
				return false
			}
			return visit(uuid, generation)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
