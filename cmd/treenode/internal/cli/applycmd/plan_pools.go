package applycmd

import (
	"slices"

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
	written := p.newPools()
	for _, o := range idset.Overlaps(slices.Concat(pools, written)) {
		join(p.node(o.A.Provider), p.node(o.B.Provider))
	}
	gains := p.numbersWithout(written, pools)
	for _, loss := range p.numbersWithout(pools, written) {
		from := p.node(loss.Provider)
		for _, gain := range gains {
			if to := p.node(gain.Provider); gain.Class == loss.Class && from.isNear(to) && loss.Ranges.Without(gain.Ranges) != loss.Ranges {
				join(from, to)
			}
		}
	}
}

// numbersWithout returns the numbers without a space that each of pools lists, and its inventory among others does not. Many
// pools may list such a number, so only a loss and a gain show that it moves. It omits machines, which are never cut.
func (p *planner) numbersWithout(pools, others []idset.Pool) (rest []idset.Pool) {
	type inventory struct{ provider, class string }
	rangesOf := map[inventory]idset.Ranges{}
	for _, o := range others {
		rangesOf[inventory{o.Provider, o.Class}] = o.Ranges
	}
	for _, pool := range pools {
		if pool.Ranges.Space(pool.Space) != "" || p.node(pool.Provider).inMachine {
			continue
		}
		pool.Ranges = pool.Ranges.Without(rangesOf[inventory{pool.Provider, pool.Class}])
		if pool.Ranges != "" {
			rest = append(rest, pool)
		}
	}
	return rest
}

// isNear reports whether two providers are siblings, or one is above the other.
func (n *planNode) isNear(other *planNode) bool {
	return n.parent == other.parent || n.isWithin(other) || other.isWithin(n)
}

func (n *planNode) isWithin(top *planNode) bool {
	for n != nil && n != top {
		n = n.parent
	}
	return n != nil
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
