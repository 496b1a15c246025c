package providercmd

import (
	"slices"

	"github.com/treenode/treenode/transport/wire"
)

// This file reads the sides of a migration. One provider may have a class of a side, and another that the claim keeps.

// hasSide reports whether any of the allocations belongs to a side.
func hasSide(allocations []wire.Allocation, side string) bool {
	return slices.ContainsFunc(allocations, func(a wire.Allocation) bool {
		for _, c := range a.Conditions {
			if c.Side == side {
				return true
			}
		}
		return false
	})
}

// isMigrating reports whether a claim has both sides. A lone side is no migration.
func isMigrating(allocations []wire.Allocation) bool {
	return hasSide(allocations, wire.SideSource) && hasSide(allocations, wire.SideTarget)
}

// cutSide divides allocations into those of a side, and the others.
func cutSide(allocations []wire.Allocation, side string) (of, others []wire.Allocation) {
	for _, a := range allocations {
		if part := classesWhere(a, func(c wire.Conditions) bool { return c.Side == side }); len(part.Resources) > 0 {
			of = append(of, part)
		}
		if part := classesWhere(a, func(c wire.Conditions) bool { return c.Side != side }); len(part.Resources) > 0 {
			others = append(others, part)
		}
	}
	return of, others
}

// classesWhere returns a copy of a with the classes whose conditions satisfy keep.
func classesWhere(a wire.Allocation, keep func(wire.Conditions) bool) wire.Allocation {
	part := wire.Allocation{Provider: a.Provider, Resources: map[string]int64{}, IDs: map[string][]string{}, Conditions: map[string]wire.Conditions{}}
	for class, amount := range a.Resources {
		conditions, hasConditions := a.Conditions[class]
		if !keep(conditions) {
			continue
		}
		part.Resources[class] = amount
		if ids := a.IDs[class]; ids != nil {
			part.IDs[class] = ids
		}
		if hasConditions {
			part.Conditions[class] = conditions
		}
	}
	return part
}

// removeSides ends the migration of a claim that is left with one side.
func removeSides(allocations []wire.Allocation) {
	for _, a := range allocations {
		for class, c := range a.Conditions {
			c.Side = ""
			a.Conditions[class] = c
		}
	}
}
