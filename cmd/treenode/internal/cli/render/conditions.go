package render

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// Conditions describes what an allocation remembers, except for its side, or returns "". name returns the name of a
// provider or an aggregate. The web page has the same words in conditions.js.
func Conditions(c *wire.Conditions, name func(uuid string) string) string {
	var parts []string
	add := func(words string, values ...string) {
		for _, v := range values {
			if v != "" {
				parts = append(parts, words+" "+v)
			}
		}
	}
	addIf := func(is bool, words string) {
		if is {
			parts = append(parts, words)
		}
	}
	named := func(uuids ...string) (names []string) {
		for _, id := range uuids {
			if id != "" {
				names = append(names, name(id))
			}
		}
		return names
	}
	add("group", c.Groups...)
	add("trait", c.Traits...)
	for _, traits := range c.AnyTraits {
		add("trait", strings.Join(traits, " or "))
	}
	add("no trait", c.Forbidden...)
	add("member of", named(c.Aggregates...)...)
	for _, aggregates := range c.AnyAggregates {
		add("member of", strings.Join(named(aggregates...), " or "))
	}
	add("no member of", named(c.NotAggregates...)...)
	add("in the tree of", named(c.InTree)...)
	add("below", named(c.Below)...)
	add("not below", named(c.Avoid...)...)
	add("in one", c.InOne)
	add("root trait", c.RootTraits...)
	add("no root trait", c.RootForbidden...)
	addIf(c.Isolate, "isolated groups")
	for _, groups := range c.SameSubtree {
		add("one subtree for", strings.Join(groups, " and "))
	}
	for i := range c.EmptyGroups {
		g := &c.EmptyGroups[i]
		add("group", g.Name+" ("+OrDash(Conditions(new(GroupConditions(g)), name))+")")
	}
	if gpus := c.GPUs; gpus != nil {
		add("model", gpus.Model)
		addIf(gpus.MemoryMiB > 0, "at least "+Number(gpus.MemoryMiB)+" MiB of GPU memory")
		addIf(gpus.OneModel, "all of one model")
	}
	add("spread over", c.Spread)
	addIf(c.Splittable, "may be split")
	addIf(c.TooMany, "too many conditions to remember")
	return strings.Join(parts, "; ")
}

// GroupConditions returns what a group demands of its providers.
func GroupConditions(g *wire.Group) wire.Conditions {
	return wire.Conditions{
		Traits: g.Traits, AnyTraits: g.AnyTraits, Forbidden: g.Forbidden, InTree: g.InTree,
		Aggregates: g.Aggregates, AnyAggregates: g.AnyAggregates, NotAggregates: g.NotAggregates,
	}
}

// Side returns the names of the providers of one side of a migration.
func Side(allocations []wire.Allocation, side string, name func(uuid string) string) (names []string) {
	for _, a := range allocations {
		for _, c := range a.Conditions {
			if c.Side == side && !slices.Contains(names, name(a.Provider)) {
				names = append(names, name(a.Provider))
			}
		}
	}
	return names
}
