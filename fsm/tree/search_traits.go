package tree

import "strings"

// EachTraitWithPrefix calls f, in order of name, for each trait whose name starts
// with prefix.
func (s *State) EachTraitWithPrefix(prefix string, f func(name string, number uint32)) {
	s.traits.byName.ascend(prefix, func(name string, number uint32) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		f(name, number)
		return true
	})
}

// EachTraitNumber calls f with the number of each of the provider's traits, in
// ascending order.
func (p Provider) EachTraitNumber(f func(number uint32)) {
	for _, number := range p.r.traits {
		f(number)
	}
}
