package migrate

import (
	"fmt"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// This file has the rules for inventories that need a cleaning or a rest. Their leftovers are copied like any other claim.

func (p *Provider) hasAfterUse() bool {
	for _, i := range p.Inventories {
		if i.AfterUse != "" {
			return true
		}
	}
	return false
}

// afterUseObstacles returns the target's claims that the import would have to release, although their things would not
// become free. Only an operator can say that those are clean.
func (p *planner) afterUseObstacles() (found Obstacles) {
	wanted := make(map[string]*Consumer, len(p.source.Consumers))
	for i := range p.source.Consumers {
		wanted[p.source.Consumers[i].UUID] = &p.source.Consumers[i]
	}
	needsAfterUse := func(a wire.Allocation) bool {
		for class := range a.Resources {
			if after := p.targetProviders[a.Provider].Inventories[class].AfterUse; after != "" && after != wire.AfterUseNone {
				return true
			}
		}
		return false
	}
	for _, have := range p.target.Consumers {
		isLeftover := have.Project == wire.AfterUseProject && have.User == ""
		if !isLeftover && !slices.ContainsFunc(have.Allocations, needsAfterUse) {
			continue
		}
		if want := wanted[have.UUID]; (want == nil && p.options.Prune) || (want != nil && !p.sameConsumer(*want, have)) {
			found = append(found, fmt.Sprintf("the target's consumer %s would be released, but what it has needs a cleaning or a rest; "+
				"if it does not: treenode claim release --clean %[1]s", have.UUID))
		}
	}
	return found
}
