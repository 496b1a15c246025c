package treeview

import (
	"maps"

	"github.com/treenode/treenode/transport/wire"
)

// Sum returns the providers that are at most depth levels below the topmost ones.
// Each has inventories summed over itself and all its descendants. The map below
// gives the number of descendants by UUID.
func Sum(providers []wire.Provider, depth int) (upper []wire.Provider, below map[string]int) {
	parents := make(map[string]string, len(providers))
	for _, p := range providers {
		parents[p.UUID] = p.Parent
	}
	sums := make(map[string]map[string]wire.InventoryUsage, len(providers))
	below = map[string]int{}
	for _, p := range providers {
		level := -1
		seen := map[string]bool{}
		for ancestor := p.UUID; !seen[ancestor]; ancestor = parents[ancestor] {
			if _, known := parents[ancestor]; !known {
				break
			}
			seen[ancestor] = true
			level++
			sums[ancestor] = addInventories(sums[ancestor], p.Inventories)
			if ancestor != p.UUID {
				below[ancestor]++
			}
		}
		if level <= depth {
			upper = append(upper, p)
		}
	}
	for i := range upper {
		upper[i].Inventories = sums[upper[i].UUID]
	}
	return upper, below
}

// addInventories adds inventories to sum. An allocation ratio or unit constraint
// that differs between them is 0 in the result.
func addInventories(sum, inventories map[string]wire.InventoryUsage) map[string]wire.InventoryUsage {
	if sum == nil {
		return maps.Clone(inventories)
	}
	for class, i := range inventories {
		s, ok := sum[class]
		if !ok {
			sum[class] = i
			continue
		}
		s.IDs = "" // ranges do not add up
		s.Total += i.Total
		s.Reserved += i.Reserved
		s.Used += i.Used
		s.Capacity += i.Capacity
		if s.AllocationRatio != i.AllocationRatio {
			s.AllocationRatio = 0
		}
		for _, field := range []struct {
			s *int64
			i int64
		}{{&s.MinUnit, i.MinUnit}, {&s.MaxUnit, i.MaxUnit}, {&s.StepSize, i.StepSize}} {
			if *field.s != field.i {
				*field.s = 0
			}
		}
		sum[class] = s
	}
	return sum
}
