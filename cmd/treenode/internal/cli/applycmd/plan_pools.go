package applycmd

import (
	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/wire"
)

// groupPools joins the groups of pools whose old or new ranges overlap. A range then moves between pools within one
// step, and the check of that step finds two new ranges that overlap.
func (p *planner) groupPools() {
	var pools []idset.Pool
	add := func(provider string, inventories map[string]wire.Inventory) {
		for class, i := range inventories {
			if ranges, _ := idset.ParseStored(i.IDs); ranges != "" { // the Tree has checked them
				pools = append(pools, idset.Pool{Provider: provider, Class: class, Space: i.Space, Ranges: ranges})
			}
		}
	}
	for _, c := range p.all.Preconditions {
		if c.ProviderHas != nil {
			add(c.ProviderHas.Provider, c.ProviderHas.Inventories)
		}
	}
	for i := range p.all.Ops {
		if put := p.all.Ops[i].PutInventories; put != nil {
			add(put.Provider, put.Inventories)
		}
	}
	for _, a := range p.additions {
		add(a.id, a.inventories)
	}
	for _, o := range idset.Overlaps(pools) {
		join(p.node(o.A.Provider), p.node(o.B.Provider))
	}
}
