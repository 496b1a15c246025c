package candidates

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
)

// inherited is a condition that applies to a provider and to all below it: one of these has
// what is wanted, or none of them has what is not.
type inherited struct {
	filter
	none bool
}

func (f *inherited) Check(p tree.Provider) bool {
	for up, ok := p, true; ok; up, ok = up.Parent() {
		if f.filter.Check(up) != f.none {
			return !f.none
		}
	}
	return f.none
}

// own is the condition on a provider alone.
func own(f filter) filter {
	if i, ok := f.(*inherited); ok {
		return i.filter
	}
	return f
}

// inherit makes inherited ones of a group's filters. What is wanted of the group without
// suffix goes into the choices, where its traits are already.
func (p *plan) inherit(filters []filter, loose bool) []filter {
	var all []filter
	if loose {
		for i, choice := range p.choices {
			p.choices[i] = &inherited{filter: choice}
		}
	}
	for _, f := range filters {
		switch f := f.(type) {
		case *traitFilter:
			all = append(all, &inherited{f, f.none})
		case *memberFilter:
			if f.none != nil {
				all = append(all, &inherited{&memberFilter{none: f.none, rejected: f.rejected}, true})
			}
			for _, choice := range f.choices {
				one := &inherited{filter: &memberFilter{choices: [][]tree.UUID{choice}, rejected: f.rejected}}
				if loose {
					p.choices = append(p.choices, one)
				} else {
					all = append(all, one)
				}
			}
		default:
			all = append(all, &inherited{filter: f})
		}
	}
	if f := p.serving(); f != nil {
		all = append(all, f)
	}
	return all
}

// serviceFilter turns away what was taken out of service itself.
type serviceFilter struct {
	tree.Service
	// cordonsOnly is set where the request itself says what it thinks of Nova's trait.
	cordonsOnly bool
	avoid       []tree.UUID // Request.Avoid
}

func (f *serviceFilter) Check(p tree.Provider) bool {
	if len(f.avoid) > 0 && slices.Contains(f.avoid, p.UUID()) {
		return false
	}
	if f.cordonsOnly {
		return p.Cordon() == nil
	}
	return !f.Ends(p)
}

func (f *serviceFilter) Rejects() (Stage, string) { return StageService, "" }

// serving leaves out what is out of service; nil if nothing is.
func (p *plan) serving() filter {
	if v := p.state.Service(); p.service == nil && (!v.Full() || len(p.request.Avoid) > 0) {
		f := &serviceFilter{v, p.request.names(tree.DisabledTrait), p.request.Avoid}
		if !f.cordonsOnly || p.state.NumCordons() > 0 || len(f.avoid) > 0 {
			p.service = &inherited{f, true}
		}
	}
	if p.service == nil {
		return nil
	}
	return p.service
}

// onlyServing adds that to all kinds of a plan by the rules of the Placement service.
func (p *plan) onlyServing() {
	f := p.serving()
	for k := range p.kinds {
		if f != nil {
			p.kinds[k].filters = append(slices.Clone(p.kinds[k].filters), f)
		}
	}
}
