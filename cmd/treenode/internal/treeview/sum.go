package treeview

import (
	"maps"

	"github.com/treenode/treenode/transport/wire"
)

// Sum returns the providers that are at most depth levels below the topmost ones.
// Each has inventories summed over itself and all its descendants. The map below
// gives the number of descendants by UUID.
func Sum(providers []wire.Provider, depth int) (upper []wire.Provider, below map[string]int) {
	known := make(map[string]bool, len(providers))
	children := map[string][]*wire.Provider{}
	for i := range providers {
		p := &providers[i]
		known[p.UUID] = true
		children[p.Parent] = append(children[p.Parent], p)
	}
	levels := make(map[string]int, len(providers))
	sums := make(map[string]map[string]wire.InventoryUsage, len(providers))
	below = map[string]int{}
	var visit func(p *wire.Provider, level int)
	visit = func(p *wire.Provider, level int) {
		levels[p.UUID] = level
		sum := addInventories(nil, p.Inventories)
		for _, child := range children[p.UUID] {
			if _, visited := levels[child.UUID]; !visited {
				visit(child, level+1)
				sum = addInventories(sum, sums[child.UUID])
				below[p.UUID] += 1 + below[child.UUID]
			}
		}
		sums[p.UUID] = sum
	}
	for i := range providers {
		if !known[providers[i].Parent] {
			visit(&providers[i], 0)
		}
	}
	for i, p := range providers {
		if _, visited := levels[p.UUID]; !visited { // in a cycle, which the store never has
			visit(&providers[i], 0)
		}
		if levels[p.UUID] <= depth {
			p.Inventories = sums[p.UUID]
			upper = append(upper, p)
		}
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
		s.IDs, s.Space = "", "" // ranges do not add up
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
