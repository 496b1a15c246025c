package conditiontext

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/treenode/treenode/transport/wire"
)

// Describe returns what an allocation remembers, except for its side, or "". name returns the name of a
// provider or an aggregate. The web page has the same words in conditions.js.
func Describe(c *wire.Conditions, name func(uuid string) string) string {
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
		add("group", g.Name+" ("+cmp.Or(Describe(new(OfGroup(g)), name), "-")+")")
	}
	if gpus := c.GPUs; gpus != nil {
		add("model", gpus.Model)
		addIf(gpus.MemoryMiB > 0, "at least "+strconv.FormatInt(gpus.MemoryMiB, 10)+" MiB of GPU memory")
		addIf(gpus.OneModel, "all of one model")
	}
	add("spread over", c.Spread)
	addIf(c.Splittable, "may be split")
	addIf(c.TooMany, "too many conditions to remember")
	return strings.Join(parts, "; ")
}

// OfGroup returns what a group demands of its providers.
func OfGroup(g *wire.EmptyGroup) wire.Conditions {
	return wire.Conditions{
		Traits: g.Traits, AnyTraits: g.AnyTraits, Forbidden: g.Forbidden, InTree: g.InTree,
		Aggregates: g.Aggregates, AnyAggregates: g.AnyAggregates, NotAggregates: g.NotAggregates,
	}
}
