package migrate

import (
	"fmt"
	"maps"
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

func hasConditions(allocations []wire.Allocation) bool {
	return slices.ContainsFunc(allocations, func(a wire.Allocation) bool { return len(a.Conditions) > 0 })
}

// conditionsOf returns the conditions in allocations, as JSON. The keys are PROVIDER.CLASS.
func conditionsOf(allocations []wire.Allocation) map[string]string {
	all := map[string]string{}
	for _, a := range allocations {
		for class, conditions := range a.Conditions {
			all[a.Provider+"."+class] = formatValue(conditions)
		}
	}
	return all
}

// checkConditions rejects conditions that the stream's version lacks, or that an import would ignore.
func (r *streamReader) checkConditions(c Consumer) error {
	if hasConditions(c.Allocations) && r.version < formatVersion7 {
		return fmt.Errorf("consumer %s has conditions, which version %d of the format does not support", c.UUID, r.version)
	}
	for _, a := range c.Allocations {
		for _, class := range slices.Sorted(maps.Keys(a.Conditions)) {
			if a.Resources[class] == 0 {
				return fmt.Errorf("consumer %s has conditions for %s, but no amount of it", c.UUID, excerpt(class))
			}
		}
	}
	return nil
}
