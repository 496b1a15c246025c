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
	tops     topmostCache // of the providers with that trait
}

// selectsSubtrees reports whether areas may be smaller than whole trees.
func (a *areaSelector) selectsSubtrees() bool { return a.hasBelow || a.hasLevel }

// topOf returns the top of the area that contains provider, narrowed to a.below if
// that lies inside the area. It returns false if there is no such area.
func (a *areaSelector) topOf(provider tree.Provider) (tree.Provider, bool) {
	top := provider.Root()
	if a.hasLevel {
		top = a.tops.find(provider, func(p tree.Provider) bool { return p.HasTraitNumber(a.level) })
		if !top.Exists() {
			return top, false
		}
	}
	if !a.hasBelow || top.IsWithin(a.below) {
		return top, true
	}
	return a.below, a.below.IsWithin(top)
}

// levelTrait looks up a trait by name. The CUSTOM_ prefix may be omitted.
func levelTrait(s *tree.State, name string) (uint32, bool) {
	if number, ok := s.TraitNumber(name); ok {
		return number, true
	}
	return s.TraitNumber("CUSTOM_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
}
