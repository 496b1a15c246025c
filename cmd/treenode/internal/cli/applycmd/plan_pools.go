package applycmd

import (
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/wire"
)

// groupPools joins the groups of pools whose old or new ranges overlap. A range then moves between pools within one
// step, and the check of that step finds two new ranges that overlap.
func (p *planner) groupPools() {
	var pools []idset.Pool
	for _, c := range p.all.Preconditions {
		if c.ProviderHas != nil {
			pools = appendPools(pools, c.ProviderHas.Provider, c.ProviderHas.Inventories)
		}
	}
	for _, o := range idset.Overlaps(append(pools, p.newPools()...)) {
		join(p.node(o.A.Provider), p.node(o.B.Provider))
	}
}

// checkNewPools returns an error if two of the ranges that the change writes overlap. The cluster would refuse them too,
// but many such pools form a group that is too large to send.
func (p *planner) checkNewPools() error {
	overlaps := idset.Overlaps(p.newPools())
	if len(overlaps) == 0 {
		return nil
	}
	o := overlaps[0]
	return cmdutil.Usagef("providers %q and %q would both list %s of %s in the space %s; change the ranges, or, if these are separate networks, "+
		"give one inventory another \"space\". Nothing was changed",
		p.farm.nameOf(o.A.Provider), p.farm.nameOf(o.B.Provider), o.ID, o.A.Class, o.A.Ranges.Space(o.A.Space))
}

// newPools returns the numbered inventories that the change writes.
func (p *planner) newPools() (pools []idset.Pool) {
	for i := range p.all.Ops {
		if put := p.all.Ops[i].PutInventories; put != nil {
			pools = appendPools(pools, put.Provider, put.Inventories)
		}
	}
	for _, a := range p.additions {
		pools = appendPools(pools, a.id, a.inventories)
	}
	return pools
}

func appendPools(pools []idset.Pool, provider string, inventories map[string]wire.Inventory) []idset.Pool {
	for class, i := range inventories {
		if ranges, _ := idset.ParseStored(i.IDs); ranges != "" { // the Tree has checked them
			pools = append(pools, idset.Pool{Provider: provider, Class: class, Space: i.Space, Ranges: ranges})
		}
	}
	return pools
}
