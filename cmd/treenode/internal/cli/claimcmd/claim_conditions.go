package claimcmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/conditiontext"
	"github.com/treenode/treenode/transport/wire"
)

// allocationRows returns the rows of "claim show" for a claim's amounts, their conditions, and its migration.
func allocationRows(ctx context.Context, s *session.Session, allocations []wire.Allocation, names lookup.NameIndex, uuids bool) (rows [][]string) {
	name := conditionNames(ctx, s, allocations)
	for _, a := range allocations {
		rows = append(rows, []string{"claim", names.Label(a.Provider, uuids) + ":" + render.Claimed(a.Resources, a.IDs)})
		var texts []string
		classes := map[string][]string{} // by text
		for _, class := range slices.Sorted(maps.Keys(a.Conditions)) {
			text := conditiontext.Describe(new(a.Conditions[class]), name)
			if text != "" && classes[text] == nil {
				texts = append(texts, text)
			}
			classes[text] = append(classes[text], class)
		}
		for _, text := range texts {
			rows = append(rows, []string{"needs", strings.Join(classes[text], ",") + ": " + text})
		}
	}
	source, target := render.Side(allocations, wire.SideSource, names.Name), render.Side(allocations, wire.SideTarget, names.Name)
	if source != nil && target != nil {
		rows = append(rows, []string{"migrates", "from " + strings.Join(source, ", ") + " to " + strings.Join(target, ", ")})
	}
	return rows
}

// conditionNames returns a function that names the providers and aggregates in the allocations' conditions. It returns
// the UUID of one that has no name, was deleted, or that the caller may not read.
func conditionNames(ctx context.Context, s *session.Session, allocations []wire.Allocation) func(uuid string) string {
	var providers []string
	hasAggregates := false
	collect := func(c wire.Conditions) {
		providers = append(append(providers, c.Below, c.InTree), c.Avoid...)
		hasAggregates = hasAggregates || len(c.Aggregates)+len(c.AnyAggregates)+len(c.NotAggregates) > 0
	}
	for _, a := range allocations {
		for _, c := range a.Conditions {
			collect(c)
			for i := range c.EmptyGroups {
				collect(conditiontext.OfGroup(&c.EmptyGroups[i]))
			}
		}
	}
	names := lookup.Names(ctx, s.Client, nil, providers...)
	if hasAggregates {
		maps.Copy(names, s.AggregateNames())
	}
	return names.Name
}
