package tree

import (
	"slices"

	"github.com/treenode/treenode/internal/machinemark"
)

// Machine returns the top of the machine that p is on, as machinemark.Of defines it. A pool outside all machines
// counts as one.
func (p Provider) Machine() Provider {
	if !machinemark.IsMarked(p.s.anyProviderHas) {
		return p.Root()
	}
	containsMark := func(top Provider) bool {
		return top.AnyInSubtree(func(o Provider) bool { return machinemark.IsMarked(o.HasTrait) })
	}
	return machinemark.Of(p, containsMark).Top
}

// MarkedMachine returns p.Machine if that is marked, and otherwise the zero Provider. It reads only p's ancestors.
func (p Provider) MarkedMachine() Provider {
	if m := machinemark.Of(p, nil); m.Marked {
		return m.Top
	}
	return Provider{}
}

func (s *State) anyProviderHas(trait string) bool {
	number, known := s.TraitNumber(trait)
	return known && s.IndexOfTrait(number).Len() > 0
}

// IsWithin reports whether p is top or one of its descendants. The two may be of different states.
func (p Provider) IsWithin(top Provider) bool {
	for up, ok := p, true; ok; up, ok = up.Parent() {
		if up.Number() == top.Number() {
			return true
		}
	}
	return false
}

// OneTwin is a TwinWalker's Enough for questions that all twins answer alike.
func OneTwin(Provider) int64 { return 1 }

// AnyInSubtree reports whether a condition, which must not tell twins apart, holds for p or one of its descendants.
func (p Provider) AnyInSubtree(condition func(Provider) bool) bool {
	walker := TwinWalker{Enough: OneTwin}
	all := append(make([]Provider, 0, 8), p)
	for parent, checked := 0, 0; parent < len(all); parent++ {
		if slices.ContainsFunc(all[checked:], condition) {
			return true
		}
		checked = len(all)
		all = walker.AppendChildren(all[parent], all)
	}
	return false
}
