package render

import (
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// Side returns the names of the providers of one side of a migration.
func Side(allocations []wire.Allocation, side string, name func(uuid string) string) (names []string) {
	for _, a := range allocations {
		for _, c := range a.Conditions {
			if c.Side == side && !slices.Contains(names, name(a.Provider)) {
				names = append(names, name(a.Provider))
			}
		}
	}
	return names
}
