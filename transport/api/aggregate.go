package api

import (
	"iter"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func convertName(of tree.NameOf, uuid, name string) (tree.Op, *wire.Error) {
	u, err := optionalUUID(of.Noun(), uuid) // package tree rejects a zero UUID
	return tree.SetName{Of: of, UUID: u, Name: name}, err
}

// listAggregates lists the aggregates that have a name or providers. The cursor is the last UUID.
func (c *call) listAggregates() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	limit, err := c.limitParam(wire.PageProvidersMax)
	if err != nil {
		return response{}, err
	}
	after, rejected := optionalUUID("after", c.query.Get("after"))
	if rejected != nil {
		return response{}, rejected
	}
	all := view.Tree.Aggregates(after)
	if name := c.query.Get("name"); name != "" {
		all = aggregateNamed(view.Tree, name)
	}
	found, more, err := collect(c.r.Context(), all, limit, func(tree.Aggregate) bool { return true })
	if err != nil {
		return response{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].UUID.String()
	}
	return listResponse(stateOf(view), "aggregates", found, func(a tree.Aggregate) wire.Aggregate {
		return wire.Aggregate{UUID: a.UUID.String(), Name: a.Name, Providers: a.Providers}
	}, next), nil
}

// aggregateNamed yields the aggregate with that name, if it exists.
func aggregateNamed(s *tree.State, name string) iter.Seq[tree.Aggregate] {
	return func(yield func(tree.Aggregate) bool) {
		if u, ok := s.Named(tree.OfAggregate, name); ok {
			yield(s.Aggregate(u))
		}
	}
}

// showAggregateNames returns the names of p's aggregates by UUID, or nil if none has a name.
func showAggregateNames(p tree.Provider) map[string]string {
	var names map[string]string
	for _, a := range p.Aggregates() {
		if name := p.AggregateName(a); name != "" {
			if names == nil {
				names = map[string]string{}
			}
			names[a.String()] = name
		}
	}
	return names
}
