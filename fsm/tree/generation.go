package tree

// maxGeneration is low enough that later increments cannot overflow.
const maxGeneration = 1<<63 - 1

// checkGenerations validates a list of UUIDs and generations.
func checkGenerations(field, noun string, given []Generation) error {
	seen := make(map[UUID]bool, len(given))
	for i, g := range given {
		switch at := indexed(field, i); {
		case g.UUID.IsZero():
			return invalid(at+".uuid", "a %s UUID is needed", noun)
		case seen[g.UUID]:
			return invalid(at+".uuid", "%s %s is given twice", noun, g.UUID)
		case g.Generation > maxGeneration:
			return invalid(at+".generation", "generation is %d; it must be from 0 to %d", g.Generation, int64(maxGeneration))
		}
		seen[g.UUID] = true
	}
	return nil
}

// RaiseGenerations raises the generations of existing providers and consumers to at least the given
// values. It never lowers one, so a generation that a client has seen is never reused. Nothing else
// changes.
type RaiseGenerations struct {
	Providers []Generation
	Consumers []Generation
}

// Kind implements Op.
func (RaiseGenerations) Kind() string { return "raise_generations" }

func (RaiseGenerations) action() string { return writeGenerations }

func (o RaiseGenerations) targets(visit visitor) {
	for _, g := range o.Providers {
		visit.provider(ByUUID(g.UUID))
	}
	for _, g := range o.Consumers {
		visit.consumer(g.UUID)
	}
}

func (o RaiseGenerations) summary() string {
	return formatCount(len(o.Providers), "providers, ") + formatCount(len(o.Consumers), "consumers")
}

func (o RaiseGenerations) apply(d *draft) error {
	if len(o.Providers)+len(o.Consumers) == 0 {
		return invalid("providers", "at least one provider or consumer is needed")
	}
	if err := checkGenerations("providers", "provider", o.Providers); err != nil {
		return err
	}
	if err := checkGenerations("consumers", "consumer", o.Consumers); err != nil {
		return err
	}
	for i, g := range o.Providers {
		p, err := d.requireProvider(indexed("providers", i)+".uuid", ByUUID(g.UUID))
		if err != nil {
			return err
		}
		if p.generation >= g.Generation {
			continue
		}
		next := d.edit(p)
		next.generation = g.Generation
		if err := d.putProvider("raise generation", p, next); err != nil {
			return err
		}
	}
	for i, g := range o.Consumers {
		if err := d.raiseConsumer(indexed("consumers", i)+".uuid", g); err != nil {
			return err
		}
	}
	return nil
}

func (d *draft) raiseConsumer(field string, g Generation) error {
	c, ok := d.consumer(g.UUID)
	if !ok {
		e := reject(CodeConsumerNotFound, "consumer %s has no allocations", g.UUID).withField(field)
		e.Consumer = g.UUID.String()
		return e
	}
	if c.generation >= g.Generation {
		return nil
	}
	next := *c
	next.generation, next.updated = g.Generation, d.at
	return d.putConsumer("raise consumer generation", g.UUID, c, &next)
}
