package candidates

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/machinemark"
)

// This file checks one provider against remembered conditions.

// archTraitPrefix begins the trait of a CPU's architecture.
const archTraitPrefix = "HW_ARCH_"

// providerTest reports whether a provider meets some conditions.
type providerTest = func(tree.Provider) bool

// isRequirement reports whether a word requires a trait or an aggregate. One provider of an unnamed group is enough to meet it.
func isRequirement(w condition.Word) bool {
	return w.Key() == condition.Trait || w.Key() == condition.MemberOf
}

// isRestriction reports whether a word is a condition of a group that each of its providers must meet.
func isRestriction(w condition.Word) bool {
	return w.Key() == condition.NotTrait || w.Key() == condition.NotMemberOf || w.Key() == condition.InTree
}

// meets reports whether p, with what it inherits from its ancestors, meets a word.
func meets(s *tree.State, p tree.Provider, w condition.Word) bool { return testOf(s, w)(p) }

// testOf returns the test for a word on traits, aggregates or places. Every provider passes that of any other word.
func testOf(s *tree.State, w condition.Word) providerTest {
	switch key := w.Key(); key {
	case condition.Trait, condition.NotTrait:
		traits := w.Values()
		has := func(p tree.Provider) bool { return slices.ContainsFunc(traits, p.HasTrait) }
		return func(p tree.Provider) bool { return topmost(p, has).Exists() == (key == condition.Trait) }
	case condition.MemberOf, condition.NotMemberOf:
		aggregates := uuidsOf(w)
		has := func(p tree.Provider) bool { return inAny(p, aggregates) }
		return func(p tree.Provider) bool { return topmost(p, has).Exists() == (key == condition.MemberOf) }
	case condition.Below, condition.InTree:
		top := placeOf(s, w)
		return func(p tree.Provider) bool { return top.Exists() && p.IsWithin(top) }
	case condition.Avoid:
		top := placeOf(s, w)
		return func(p tree.Provider) bool { return !top.Exists() || !p.IsWithin(top) }
	case condition.Spread:
		return func(p tree.Provider) bool { return spreadArea(s, w, p).Exists() }
	default:
		return func(tree.Provider) bool { return true }
	}
}

// testOfAll returns the test for all words of a set.
func testOfAll(s *tree.State, set condition.Set) providerTest {
	tests := make([]providerTest, len(set))
	for i, w := range set {
		tests[i] = testOf(s, w)
	}
	return func(p tree.Provider) bool {
		return !slices.ContainsFunc(tests, func(passes providerTest) bool { return !passes(p) })
	}
}

// uuidsOf returns the values of a word. One that is no UUID becomes zero, which matches nothing.
func uuidsOf(w condition.Word) (ids []tree.UUID) {
	for _, value := range w.Values() {
		id, _ := tree.ParseUUID(value)
		ids = append(ids, id)
	}
	return ids
}

// placeOf returns the top of the subtree that a word names, or the zero Provider if that has been deleted.
func placeOf(s *tree.State, w condition.Word) tree.Provider {
	id, _ := tree.ParseUUID(w.Value())
	p, exists := s.Find(tree.ByUUID(id))
	if exists && w.Key() == condition.InTree {
		return p.Root()
	}
	return p
}

// spreadArea returns the provider of the level of a condition.Spread word that contains p, or the zero Provider.
func spreadArea(s *tree.State, w condition.Word, p tree.Provider) tree.Provider {
	level, known := levelTrait(s, w.Value())
	return topmost(p, func(up tree.Provider) bool { return known && up.HasTraitNumber(level) })
}

// modelOf returns the requirements for a GPU of the same model and size as p's, or for CPUs of the same architecture.
// It returns nil for other classes.
func modelOf(p tree.Provider, class string) (same condition.Set) {
	var describes func(trait string) bool
	switch class {
	case "VCPU", "PCPU":
		describes = func(trait string) bool { return strings.HasPrefix(trait, archTraitPrefix) }
	case gpu.Class:
		describes = isModelOrMemoryTrait
	default:
		return nil
	}
	for up, ok := p, true; ok; up, ok = up.Parent() {
		for _, trait := range up.Traits() {
			if describes(trait) {
				same = same.With(condition.Trait.Word(trait))
			}
		}
	}
	return same
}

func isModelOrMemoryTrait(trait string) bool {
	hasPrefix := strings.HasPrefix(trait, gpu.ModelPrefix) || strings.HasPrefix(trait, gpu.MemoryPrefix)
	return hasPrefix && gpu.IsTrait(trait)
}

// spaceOf returns the space of a provider's ids of a class, or "".
func spaceOf(p tree.Provider, class string) string { return p.IDs(class).Space(p.Space(class)) }

func isHostClass(class string) bool { return slices.Contains(hostClasses, class) }

// isOnComputer reports whether p is a computer, or a part of one.
func isOnComputer(p tree.Provider) bool { return machinemark.Of(p, nil).IsComputer }

// isInsideComputer reports whether p is below the top of a computer, as a NUMA node or a disk is.
func isInsideComputer(p tree.Provider) bool {
	parent, ok := p.Parent()
	return ok && isOnComputer(parent)
}
