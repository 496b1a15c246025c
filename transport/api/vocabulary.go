package api

import (
	"slices"
	"strings"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// maxNames limits a list of names. The list has no pages; callers narrow it with a prefix.
const maxNames = 100_000

func (c *call) listNames(all func(*tree.State) []string) (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	names := []string{}
	prefix := c.query.Get("prefix")
	for _, name := range all(view.Tree) {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	if len(names) > c.s.maxNames {
		return response{}, reject(wire.CodeTooLarge, "prefix", "%d names have this prefix, but one response can have at most %d; use a longer prefix", len(names), c.s.maxNames)
	}
	slices.Sort(names)
	return response{body: wire.Names{State: stateOf(view), Names: names}}, nil
}

func (c *call) listClasses() (response, error) { return c.listNames((*tree.State).ResourceClasses) }
func (c *call) listTraits() (response, error)  { return c.listNames((*tree.State).Traits) }

func (c *call) createClass() (response, error) {
	return c.mutateOps("", nil, wire.Op{CreateResourceClass: &wire.ResourceClassName{Name: c.r.PathValue("name")}})
}

func (c *call) deleteClass() (response, error) {
	return c.mutateOps("", nil, wire.Op{RemoveResourceClass: &wire.ResourceClassName{Name: c.r.PathValue("name")}})
}

func (c *call) createTrait() (response, error) {
	return c.mutateOps("", nil, wire.Op{CreateTrait: &wire.TraitName{Name: c.r.PathValue("name")}})
}

func (c *call) deleteTrait() (response, error) {
	return c.mutateOps("", nil, wire.Op{RemoveTrait: &wire.TraitName{Name: c.r.PathValue("name")}})
}
