package show

import (
	"strconv"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/transport/wire"
)

// addConditions adds the stored conditions of a class to those of an allocation.
func addConditions(to *map[string]wire.Conditions, class, stored string) {
	if stored == "" {
		return
	}
	if *to == nil {
		*to = map[string]wire.Conditions{}
	}
	(*to)[class] = Conditions(condition.Parse(stored))
}

// Conditions converts the conditions of an allocation. It has providers and aggregates only by UUID, so it tells a caller
// nothing about those that they may not read, and stays correct in a mirror when they are renamed.
func Conditions(set condition.Set) wire.Conditions {
	g := groupOf("", set)
	c := wire.Conditions{
		Traits: g.Traits, AnyTraits: g.AnyTraits, Forbidden: g.Forbidden,
		Aggregates: g.Aggregates, AnyAggregates: g.AnyAggregates, NotAggregates: g.NotAggregates, InTree: g.InTree,
	}
	var gpus wire.GPUConditions
	for _, w := range set {
		switch w.Key() {
		case condition.Trait, condition.NotTrait, condition.MemberOf, condition.NotMemberOf, condition.InTree: // see groupOf
		case condition.Group:
			c.Groups = append(c.Groups, w.Value())
		case condition.Below:
			c.Below = w.Value()
		case condition.Avoid:
			c.Avoid = append(c.Avoid, w.Value())
		case condition.InOne:
			c.InOne = w.Value()
		case condition.RootTrait:
			c.RootTraits = append(c.RootTraits, w.Value())
		case condition.NotRoot:
			c.RootForbidden = append(c.RootForbidden, w.Value())
		case condition.Isolate:
			c.Isolate = true
		case condition.SameSubtree:
			c.SameSubtree = append(c.SameSubtree, w.Values())
		case condition.Anchor:
			c.EmptyGroups = append(c.EmptyGroups, groupOf(w.AnchoredGroup()))
		case condition.Model:
			gpus.Model = w.Value()
		case condition.GPUMemory:
			gpus.MemoryMiB, _ = strconv.ParseInt(w.Value(), 10, 64) // condition.Check has accepted it
		case condition.OneModel:
			gpus.OneModel = true
		case condition.Spread:
			c.Spread, c.SpreadWith = w.Value(), w.Values()[1]
		case condition.Splittable:
			c.Splittable = true
		case condition.Side:
			c.Side = w.Value()
		case condition.TooMany:
			c.TooMany = true
		}
	}
	if gpus != (wire.GPUConditions{}) {
		c.GPUs = new(gpus)
	}
	return c
}

// groupOf converts those conditions that a group can have.
func groupOf(name string, set condition.Set) wire.EmptyGroup {
	g := wire.EmptyGroup{Name: name}
	for _, w := range set {
		switch w.Key() { //nolint:exhaustive // Conditions converts the others
		case condition.Trait:
			addRequirement(&g.Traits, &g.AnyTraits, w.Values())
		case condition.NotTrait:
			g.Forbidden = append(g.Forbidden, w.Value())
		case condition.MemberOf:
			addRequirement(&g.Aggregates, &g.AnyAggregates, w.Values())
		case condition.NotMemberOf:
			g.NotAggregates = append(g.NotAggregates, w.Value())
		case condition.InTree:
			g.InTree = w.Value()
		}
	}
	return g
}

// addRequirement adds alternatives to anyOf, or to all if there is only one.
func addRequirement(all *[]string, anyOf *[][]string, alternatives []string) {
	if len(alternatives) == 1 {
		*all = append(*all, alternatives[0])
	} else {
		*anyOf = append(*anyOf, alternatives)
	}
}
