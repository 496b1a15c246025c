package candidates

import (
	"strings"

	"github.com/treenode/treenode/fsm/tree"
)

// areaSelector defines the areas that a search treats as units. An area is a whole
// tree or, with Request.Below and Request.InOne, a subtree. Its highest provider is
// called its top.
type areaSelector struct {
	below    tree.Provider // if hasBelow, only this provider's subtree is searched
	hasBelow bool
	level    uint32 // if hasLevel, the trait that marks the tops
	hasLevel bool
}

// selectsSubtrees reports whether areas may be smaller than whole trees.
func (a *areaSelector) selectsSubtrees() bool { return a.hasBelow || a.hasLevel }

// topOf returns the top of the area that contains provider, narrowed to a.below if
// that lies inside the area. It returns false if there is no such area.
func (a *areaSelector) topOf(provider tree.Provider) (tree.Provider, bool) {
	top := provider.Root()
	if a.hasLevel {
		var ok bool
		if top, ok = topmostWithTrait(provider, a.level); !ok {
			return top, false
		}
	}
	if !a.hasBelow || isWithin(top, a.below) {
		return top, true
	}
	return a.below, isWithin(a.below, top)
}

// topmostWithTrait returns the highest among provider and its ancestors that has
// the trait, or false if none has it.
func topmostWithTrait(provider tree.Provider, trait uint32) (top tree.Provider, ok bool) {
	for up, more := provider, true; more; up, more = up.Parent() {
		if up.HasTraitNumber(trait) {
			top, ok = up, true
		}
	}
	return top, ok
}

func isWithin(p, top tree.Provider) bool {
	for up, ok := p, true; ok; up, ok = up.Parent() {
		if up.Number() == top.Number() {
			return true
		}
	}
	return false
}

// levelTrait looks up a trait by name. The CUSTOM_ prefix may be omitted.
func levelTrait(s *tree.State, name string) (uint32, bool) {
	if number, ok := s.TraitNumber(name); ok {
		return number, true
	}
	return s.TraitNumber("CUSTOM_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
}
