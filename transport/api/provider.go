package api

import (
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// providerRef returns the provider UUID or name in the path.
func (c *call) providerRef() string { return c.r.PathValue("p") }

// provider looks up the provider in the path.
func (c *call) provider() (*fsm.View, tree.Provider, error) {
	view, err := c.view()
	if err != nil {
		return nil, tree.Provider{}, err
	}
	p, err := findProvider(view, "provider", c.providerRef())
	if err == nil && !c.covers(p) {
		err = notOwnHostError(c.out.identity.Host())
	}
	return view, p, err
}

func findProvider(view *fsm.View, field, name string) (tree.Provider, error) {
	p, ok := view.Tree.Find(tree.ParseRef(name))
	if !ok {
		err := reject(wire.CodeProviderNotFound, field, "no provider %s", excerpt(name))
		err.Provider = excerpt(name)
		return p, err
	}
	return p, nil
}

func (c *call) getProvider() (response, error) {
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	p, err := findProvider(view, "provider", c.providerRef())
	if err != nil {
		return response{}, err
	}
	if !c.covers(p) && !c.isAboveOwnHost(view.Tree, p) {
		return response{}, notOwnHostError(c.out.identity.Host())
	}
	return response{body: wire.ProviderAnswer{State: stateOf(view), Provider: showProviderWithOutage(view.Tree.Service())(p)}}, nil
}

func (c *call) createProvider() (response, error) {
	var body wire.CreateProvider
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	resp, err := c.mutateOps("", nil, wire.Op{CreateProvider: &body})
	if err != nil {
		return response{}, err
	}
	if result, ok := resp.body.(wire.Result); ok && len(result.Created) == 1 {
		resp.location = "/v1/providers/" + result.Created[0]
	}
	return resp, nil
}

func (c *call) patchProvider() (response, error) {
	var body wire.PatchProvider
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	var ops []wire.Op
	// Move first: after a rename, the name in the path may no longer exist.
	if body.Parent.Present {
		move := wire.MoveProvider{Provider: c.providerRef()}
		if body.Parent.Value != nil {
			move.Parent = *body.Parent.Value
			if move.Parent == "" {
				return response{}, reject(wire.CodeInvalid, "parent", "the parent must be a provider's UUID or name, or null to make the provider a root")
			}
		}
		ops = append(ops, wire.Op{MoveProvider: &move})
	}
	if body.Name != nil {
		ops = append(ops, wire.Op{RenameProvider: &wire.RenameProvider{Provider: c.providerRef(), Name: *body.Name}})
	}
	if ops == nil {
		return response{}, reject(wire.CodeInvalid, "", "the request must set \"name\", \"parent\" or both")
	}
	return c.mutateOps(c.providerRef(), body.Generation, ops...)
}

func (c *call) deleteProvider() (response, error) {
	subtree, err := c.boolParam("subtree")
	if err != nil {
		return response{}, err
	}
	return c.mutateOps("", nil, wire.Op{RemoveProvider: &wire.RemoveProvider{Provider: c.providerRef(), Subtree: subtree}})
}

func (c *call) populate() (response, error) {
	var body wire.Populate
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps("", nil, wire.Op{Populate: &body})
}
