package session

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// overclaimWarning warns about inventories that the change shrinks below their current usage. That
// is allowed, because hardware fails, but it may also be a typo.
func (s *Session) overclaimWarning(result *wire.Result) string {
	reduced := map[string]map[string]bool{} // classes by provider
	for i := range result.Changes {
		if c := &result.Changes[i]; c.Kind == "inventory" && c.Before != "" && c.After != "" && reducesCapacity(c) {
			if reduced[c.Provider] == nil {
				reduced[c.Provider] = map[string]bool{}
			}
			reduced[c.Provider][c.Class] = true
		}
	}
	if len(reduced) == 0 || len(reduced) > lookup.MaxIndividual {
		return ""
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), lookup.Timeout)
	defer cancel()
	var b strings.Builder
	for _, id := range slices.Sorted(maps.Keys(reduced)) {
		p, err := s.Provider(ctx, id)
		if err != nil {
			continue // the change succeeded; the warning is optional
		}
		for _, class := range slices.Sorted(maps.Keys(reduced[id])) {
			now := p.Inventories[class]
			if capacity := capacityAfter(now, result, id, class); now.Used > capacity {
				fmt.Fprintf(&b, "Note: %d units of %s are claimed on %s, more than its capacity of %d.\n", now.Used, class, treeview.Printable(p.Name), capacity)
			}
		}
	}
	return b.String()
}

// reducesCapacity reports whether an inventory change lowers the capacity.
func reducesCapacity(c *wire.Change) bool {
	before, _ := strconv.ParseFloat(c.Before, 64)
	after, _ := strconv.ParseFloat(c.After, 64)
	switch c.Field {
	case "total", "allocation_ratio":
		return after < before
	case "reserved":
		return after > before
	}
	return false
}

// capacityAfter returns an inventory's capacity after the changes. After a dry run it has to apply
// them itself.
func capacityAfter(inventory wire.InventoryUsage, result *wire.Result, provider, class string) int64 {
	if !result.DryRun {
		return inventory.Capacity
	}
	for i := range result.Changes {
		c := &result.Changes[i]
		if c.Kind != "inventory" || c.Provider != provider || c.Class != class {
			continue
		}
		switch after, _ := strconv.ParseFloat(c.After, 64); c.Field {
		case "total":
			inventory.Total = int64(after)
		case "reserved":
			inventory.Reserved = int64(after)
		case "allocation_ratio":
			inventory.AllocationRatio = after
		}
	}
	return int64(float64(inventory.Total-inventory.Reserved) * inventory.AllocationRatio)
}
