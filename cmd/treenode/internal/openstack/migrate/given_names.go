package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// This file copies the names that people have given to aggregates and consumers. They need version 4 of the stream.
// A name that only the target has is kept, because most sources have no names.

// aggregateNames reads the names of the aggregates, by UUID. It returns nil if none has a name.
func (r *clusterReader) aggregateNames(ctx context.Context) (map[string]string, error) {
	var names map[string]string
	for a, err := range r.c.Aggregates(ctx, "") {
		if err != nil {
			return nil, err
		}
		if a.Name == "" {
			continue
		}
		if names == nil {
			names = map[string]string{}
		}
		names[a.UUID] = a.Name
	}
	return names, nil
}

func (r *streamReader) aggregateNames(names map[string]string) error {
	for _, id := range slices.Sorted(maps.Keys(names)) {
		if err := checkCanonicalUUID("aggregate_names", id); err != nil {
			return err
		}
		if err := r.checkGivenName(kindAggregate, id, names[id]); err != nil {
			return err
		}
	}
	r.contents.AggregateNames = names
	return nil
}

func (r *streamReader) checkGivenName(kind, id, name string) error {
	switch {
	case r.version < formatVersion4:
		return fmt.Errorf("%s %s has a name, which version %d of the format does not support", kind, id, r.version)
	case name == "":
		return fmt.Errorf("%s %s has an empty name", kind, id)
	}
	return r.checkUnique("the "+kind+" name", fmt.Sprintf("%q", name))
}

// givenNames has the names of one kind of object on both sides, by UUID.
type givenNames struct {
	kind           string
	source, target map[string]string
	wanted         map[string]string // the inverse of source
}

func givenNamesOf(source, target *Contents) (aggregates, consumers givenNames) {
	return newGivenNames(kindAggregate, source.AggregateNames, target.AggregateNames),
		newGivenNames(kindConsumer, source.consumerNames(), target.consumerNames())
}

func newGivenNames(kind string, source, target map[string]string) givenNames {
	wanted := make(map[string]string, len(source))
	for id, name := range source {
		wanted[name] = id
	}
	return givenNames{kind, source, target, wanted}
}

func (c *Contents) consumerNames() map[string]string {
	names := map[string]string{}
	for _, consumer := range c.Consumers {
		if consumer.Name != "" {
			names[consumer.UUID] = consumer.Name
		}
	}
	return names
}

// losesName reports whether the source gives the name of the target's object to another object.
func (n givenNames) losesName(id string) bool {
	other, wanted := n.wanted[n.target[id]]
	return wanted && other != id
}

// inTheWay returns the target's objects that lose their names, sorted.
func (n givenNames) inTheWay() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n.target)), func(id string) bool { return !n.losesName(id) })
}

// obstacles reports the target's objects that would be left without their names.
func (n givenNames) obstacles() Obstacles {
	var found Obstacles
	for _, id := range n.inTheWay() {
		if n.source[id] == "" {
			found = append(found, fmt.Sprintf("the target has another %s named %q (%s); rename one of the two", n.kind, n.target[id], id))
		}
	}
	return found
}

// planGivenNames frees the names that the source needs, and names the aggregates. Consumers get their names with their claims.
func (p *planner) planGivenNames() {
	add := p.newStage("names of aggregates and consumers", false)
	for _, id := range p.consumerNames.inTheWay() {
		add(wire.Op{NameConsumer: &wire.NameConsumer{Consumer: id}})
	}
	names := p.aggregateNames
	for _, id := range names.inTheWay() {
		add(wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: id}})
	}
	for _, id := range slices.Sorted(maps.Keys(names.source)) {
		if names.source[id] != names.target[id] {
			add(wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: id, Name: names.source[id]}})
		}
	}
}

// consumerNameOps returns the operation that names a consumer, if one is needed. claimed means that the import
// makes the claim, which then has no name.
func (p *planner) consumerNameOps(c Consumer, claimed bool) []wire.Op {
	have := p.consumerNames.target[c.UUID]
	if p.consumerNames.losesName(c.UUID) {
		have = ""
	}
	want := cmp.Or(c.Name, have)
	if want == "" || (want == have && !claimed) {
		return nil
	}
	return []wire.Op{{NameConsumer: &wire.NameConsumer{Consumer: c.UUID, Name: want}}}
}

// compareGivenNames records the source's names that are missing or different on the target.
func compareGivenNames(c *comparison, source, target *Contents) {
	aggregates, consumers := givenNamesOf(source, target)
	for _, names := range []givenNames{aggregates, consumers} {
		for _, id := range slices.Sorted(maps.Keys(names.source)) {
			c.subject = Difference{Kind: names.kind, ID: id}
			c.compareField("name", names.source[id], names.target[id])
		}
	}
}
