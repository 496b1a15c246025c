package migrate

import "github.com/treenode/treenode/transport/wire"

// sameCordon reports whether the target already has the source's cordon, if any. A
// cordon that only the target has is kept, because its operators had a reason, and
// most sources have no cordons.
func sameCordon(source, target Provider) bool {
	want, have := source.Cordon, target.Cordon
	if want == nil {
		return true
	}
	return have != nil && (want.Reason == "" || want.Reason == have.Reason)
}

// planCordons copies the source's cordons. Setting a cordon's author and time
// requires an administrator, as setting generations does.
func (p *planner) planCordons() {
	add := p.newStage("cordons", false)
	for _, want := range p.source.Providers {
		if sameCordon(want, p.targetProviders[want.UUID]) {
			continue
		}
		cordon := wire.CordonProvider{Provider: want.UUID, Reason: want.Cordon.Reason}
		if !p.options.NoGenerations {
			cordon.By, cordon.Since = want.Cordon.By, &want.Cordon.Since
		}
		add(wire.Op{Cordon: &cordon})
		p.plan.Summary.CordonsMade++
	}
}

// planClosedPools closes the target's pools if the source's are closed, because ids that are free in the source may be
// in use. That must come before any pool is copied. An import never opens the pools.
func (p *planner) planClosedPools() {
	if p.source.PoolsClosed && !p.target.PoolsClosed {
		p.newStage("closed pools", false)(wire.Op{ClosePools: &wire.ClosePools{}})
		p.plan.Summary.PoolsClosed = true
	}
}
