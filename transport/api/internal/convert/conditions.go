package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/wire"
)

// statedConditions returns the Conditions of a tree.AllocationOf for one class of an allocation. Providers and aggregates
// stay as the caller has given them. The state resolves their names, so that a retry is always the same command.
//
// The conditions of a class without an amount are never used. So a program that knows nothing of conditions can
// remove a class from a claim that it has read.
func statedConditions(a wire.Allocation, class string) (string, *wire.Error) {
	c, stated := a.Conditions[class]
	if !stated {
		return "", nil
	}
	var b conditionBuilder
	b.addConditions(&c)
	text := b.set().String()
	if b.rejected == nil && len(text) > condition.MaxBytes {
		b.rejectSize()
	}
	return cmp.Or(text, tree.NoConditions), apierr.PrefixField("conditions."+apierr.Excerpt(class), b.rejected)
}

// conditionBuilder collects words until it meets an invalid value, or has too many.
type conditionBuilder struct {
	words    []condition.Word
	size     int // of the values in words
	rejected *wire.Error
}

func (b *conditionBuilder) set() condition.Set { return condition.Set(nil).With(b.words...) }

func (b *conditionBuilder) reject(field, format string, args ...any) {
	if b.rejected == nil {
		b.rejected = apierr.New(wire.CodeInvalid, field, format, args...)
	}
}

func (b *conditionBuilder) rejectSize() {
	b.reject("", "the conditions of a class may have at most %d bytes", condition.MaxBytes)
}

// add adds one word, which needs a value.
func (b *conditionBuilder) add(field string, key condition.Key, values ...string) {
	for _, v := range values {
		b.size += len(v)
	}
	switch {
	case len(values) == 0:
		b.reject(field, "the list must not be empty")
	case slices.Contains(values, ""):
		b.reject(field, "a name must not be empty")
	case b.size > condition.MaxBytes:
		b.rejectSize()
	default:
		b.words = append(b.words, key.Word(values...))
	}
}

func (b *conditionBuilder) addOptional(field string, key condition.Key, value string) {
	if value != "" {
		b.add(field, key, value)
	}
}

func (b *conditionBuilder) addFlag(key condition.Key, isSet bool) {
	if isSet {
		b.words = append(b.words, key.Word())
	}
}

// addEach adds a word for each value.
func (b *conditionBuilder) addEach(field string, key condition.Key, values []string) {
	for i := 0; i < len(values) && b.rejected == nil; i++ {
		b.add(fmt.Sprintf("%s[%d]", field, i), key, values[i])
	}
}

// addLists adds a word for each list of values.
func (b *conditionBuilder) addLists(field string, key condition.Key, lists [][]string) {
	for i := 0; i < len(lists) && b.rejected == nil; i++ {
		b.add(fmt.Sprintf("%s[%d]", field, i), key, lists[i]...)
	}
}

func (b *conditionBuilder) addConditions(c *wire.Conditions) {
	b.addEach("groups", condition.Group, c.Groups)
	b.addGroup(&wire.EmptyGroup{
		Traits: c.Traits, AnyTraits: c.AnyTraits, Forbidden: c.Forbidden,
		Aggregates: c.Aggregates, AnyAggregates: c.AnyAggregates, NotAggregates: c.NotAggregates, InTree: c.InTree,
	})
	b.addOptional("below", condition.Below, c.Below)
	b.addEach("avoid", condition.Avoid, c.Avoid)
	b.addOptional("in_one", condition.InOne, c.InOne)
	b.addEach("root_traits", condition.RootTrait, c.RootTraits)
	b.addEach("root_forbidden", condition.NotRoot, c.RootForbidden)
	b.addFlag(condition.Isolate, c.Isolate)
	b.addLists("same_subtree", condition.SameSubtree, c.SameSubtree)
	for i := 0; i < len(c.EmptyGroups) && b.rejected == nil; i++ {
		b.addEmptyGroup(fmt.Sprintf("empty_groups[%d]", i), &c.EmptyGroups[i])
	}
	if c.GPUs != nil {
		b.addGPUs(c.GPUs)
	}
	b.addSpread(c.Spread, c.SpreadWith)
	b.addFlag(condition.Splittable, c.Splittable)
	if c.Side != "" && c.Side != wire.SideSource && c.Side != wire.SideTarget {
		b.reject("side", "the side must be %s or %s, not %q", wire.SideSource, wire.SideTarget, apierr.Excerpt(c.Side))
	}
	b.addOptional("side", condition.Side, c.Side)
	b.addFlag(condition.TooMany, c.TooMany)
}

func (b *conditionBuilder) addGroup(g *wire.EmptyGroup) {
	b.addEach("traits", condition.Trait, g.Traits)
	b.addLists("any_traits", condition.Trait, g.AnyTraits)
	b.addEach("forbidden", condition.NotTrait, g.Forbidden)
	b.addEach("aggregates", condition.MemberOf, g.Aggregates)
	b.addLists("any_aggregates", condition.MemberOf, g.AnyAggregates)
	b.addEach("not_aggregates", condition.NotMemberOf, g.NotAggregates)
	b.addOptional("in_tree", condition.InTree, g.InTree)
}

func (b *conditionBuilder) addEmptyGroup(field string, g *wire.EmptyGroup) {
	group := conditionBuilder{size: b.size + len(g.Name)}
	switch {
	case g.Name == "":
		group.reject("name", "a name is needed")
	case group.size > condition.MaxBytes:
		group.rejectSize()
	}
	group.addGroup(g)
	b.size, b.rejected = group.size, apierr.PrefixField(field, group.rejected)
	b.words = append(b.words, condition.AnchorWord(g.Name, group.set()))
}

func (b *conditionBuilder) addGPUs(g *wire.GPUConditions) {
	b.addOptional("gpus.model", condition.Model, g.Model)
	if g.MemoryMiB < 0 {
		b.reject("gpus.memory_mib", "the memory must not be negative")
	}
	if g.MemoryMiB > 0 {
		b.add("gpus.memory_mib", condition.GPUMemory, strconv.FormatInt(g.MemoryMiB, 10))
	}
	b.addFlag(condition.OneModel, g.OneModel)
}

func (b *conditionBuilder) addSpread(level, with string) {
	switch {
	case level == "" && with == "":
	case level == "":
		b.reject("spread", "\"spread_with\" needs the level over which the claims are spread")
	case with == "":
		b.reject("spread_with", "\"spread\" needs a UUID that all the spread claims share")
	default:
		shared, rejected := UUID("spread_with", with)
		b.rejected = cmp.Or(b.rejected, rejected)
		b.add("spread", condition.Spread, level, shared.String())
	}
}
