package api

import (
	"fmt"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func (c *call) getInventories() (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	return response{body: wire.InventoriesAnswer{State: stateOf(view), Generation: p.Generation(), Inventories: showInventories(p)}}, nil
}

func (c *call) changeInventories(op func(*wire.ChangeInventories) wire.Op) (response, error) {
	var body wire.InventoriesRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps(c.providerRef(), body.Generation, op(&wire.ChangeInventories{Provider: c.providerRef(), Inventories: body.Inventories}))
}

func (c *call) setInventories() (response, error) {
	return c.changeInventories(func(o *wire.ChangeInventories) wire.Op { return wire.Op{SetInventories: o} })
}

func (c *call) putInventories() (response, error) {
	return c.changeInventories(func(o *wire.ChangeInventories) wire.Op { return wire.Op{PutInventories: o} })
}

func (c *call) deleteInventories() (response, error) {
	return c.mutateOps("", nil, wire.Op{SetInventories: &wire.ChangeInventories{Provider: c.providerRef()}})
}

func (c *call) deleteInventory() (response, error) {
	return c.mutateOps("", nil, wire.Op{RemoveInventories: &wire.RemoveInventories{
		Provider: c.providerRef(), Classes: []string{c.r.PathValue("class")},
	}})
}

func (c *call) getTraits() (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	return response{body: wire.TraitsAnswer{State: stateOf(view), Generation: p.Generation(), Traits: p.Traits()}}, nil
}

func (c *call) changeTraits(op func(*wire.ChangeTraits) wire.Op) (response, error) {
	var body wire.TraitsRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps(c.providerRef(), body.Generation, op(&wire.ChangeTraits{Provider: c.providerRef(), Traits: body.Traits}))
}

func (c *call) setTraits() (response, error) {
	return c.changeTraits(func(o *wire.ChangeTraits) wire.Op { return wire.Op{SetTraits: o} })
}

func (c *call) addTraits() (response, error) {
	return c.changeTraits(func(o *wire.ChangeTraits) wire.Op { return wire.Op{AddTraits: o} })
}

func (c *call) deleteTraits() (response, error) {
	if c.bodyBytes == nil {
		return c.mutateOps("", nil, wire.Op{SetTraits: &wire.ChangeTraits{Provider: c.providerRef()}})
	}
	return c.changeTraits(func(o *wire.ChangeTraits) wire.Op { return wire.Op{RemoveTraits: o} })
}

func (c *call) getAggregates() (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	return response{body: wire.AggregatesAnswer{State: stateOf(view), Generation: p.Generation(), Aggregates: showAggregates(p)}}, nil
}

func (c *call) changeAggregates(op func(*wire.ChangeAggregates) wire.Op) (response, error) {
	var body wire.AggregatesRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps(c.providerRef(), body.Generation, op(&wire.ChangeAggregates{Provider: c.providerRef(), Aggregates: body.Aggregates}))
}

func (c *call) setAggregates() (response, error) {
	return c.changeAggregates(func(o *wire.ChangeAggregates) wire.Op { return wire.Op{SetAggregates: o} })
}

func (c *call) addAggregates() (response, error) {
	return c.changeAggregates(func(o *wire.ChangeAggregates) wire.Op { return wire.Op{AddAggregates: o} })
}

func (c *call) deleteAggregates() (response, error) {
	if c.bodyBytes == nil {
		return c.mutateOps("", nil, wire.Op{SetAggregates: &wire.ChangeAggregates{Provider: c.providerRef()}})
	}
	return c.changeAggregates(func(o *wire.ChangeAggregates) wire.Op { return wire.Op{RemoveAggregates: o} })
}

func (c *call) getResources() (response, error) {
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	return response{body: wire.ResourcesAnswer{State: stateOf(view), Generation: p.Generation(), Resources: showDevices(p)}}, nil
}

func (c *call) changeResources(op func(*wire.ChangeResources) wire.Op) (response, error) {
	var body wire.ResourcesRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.mutateOps(c.providerRef(), body.Generation, op(&wire.ChangeResources{Provider: c.providerRef(), Resources: body.Resources}))
}

func (c *call) setResources() (response, error) {
	return c.changeResources(func(o *wire.ChangeResources) wire.Op { return wire.Op{SetResources: o} })
}

func (c *call) addResources() (response, error) {
	return c.changeResources(func(o *wire.ChangeResources) wire.Op { return wire.Op{AddResources: o} })
}

func (c *call) deleteResources() (response, error) {
	if c.bodyBytes == nil {
		return c.mutateOps("", nil, wire.Op{SetResources: &wire.ChangeResources{Provider: c.providerRef()}})
	}
	return c.changeResources(func(o *wire.ChangeResources) wire.Op { return wire.Op{RemoveResources: o} })
}

// changed reports which attributes of a provider differ from those in the request. An unknown class or
// trait counts as a difference, not as an error.
func (c *call) changed() (response, error) {
	var body wire.ChangedQuery
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	aggregates := make([]tree.UUID, len(body.Aggregates))
	for i, s := range body.Aggregates {
		var rejected *wire.Error
		aggregates[i], rejected = parseUUID(fmt.Sprintf("aggregates[%d]", i), s)
		if rejected != nil {
			return response{}, rejected
		}
	}
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	resp := wire.ChangedAnswer{State: stateOf(view)}
	if body.Inventories != nil {
		resp.Inventories = new(p.InventoryChanged(inventoriesOf(body.Inventories)))
	}
	if body.Traits != nil {
		resp.Traits = new(p.TraitsChanged(body.Traits))
	}
	if body.Aggregates != nil {
		resp.Aggregates = new(p.AggregatesChanged(aggregates))
	}
	if body.Resources != nil {
		resp.Resources = new(p.DevicesChanged(devicesOf(body.Resources)))
	}
	return response{body: resp}, nil
}

func (c *call) sharing() (response, error) {
	class := c.query.Get("resource_class")
	if class == "" || len(c.query["resource_class"]) > 1 {
		return response{}, reject(wire.CodeInvalid, "resource_class", "exactly one resource class is needed")
	}
	view, p, err := c.provider()
	if err != nil {
		return response{}, err
	}
	if !view.Tree.HasResourceClass(class) {
		return response{}, reject(wire.CodeClassNotFound, "resource_class", "there is no resource class %q", excerpt(class))
	}
	return response{body: wire.SharingAnswer{State: stateOf(view), Sharing: p.TreeShares(class)}}, nil
}
