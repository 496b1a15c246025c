package claimcmd

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// inverseAmendment returns the "claim drop" that undoes an addition, or the "claim add" that undoes a drop. Unlike a
// replacement, those keep later changes of the claim. It returns "" if neither would be exact. A move has no inverse:
// a move back may get other ids and devices, and once a migration has finished, a drop of its target takes the only machine.
func inverseAmendment(a *wire.Amendment, result *wire.Result) string {
	if a.Move != nil || result.Replayed || result.MoreChanges > 0 || len(result.Chosen) != 1 {
		return ""
	}
	// Neither command could restore conditions, or the sides of a migration.
	if slices.ContainsFunc(result.Changes, func(c wire.Change) bool { return c.Kind == "conditions" && c.Before != "" }) {
		return ""
	}
	claim := result.Chosen[0]
	gained, lost := gainsAndLosses(result.Changes)
	args := []string{claim.Consumer}
	switch {
	case (len(gained) == 0) == (len(lost) == 0):
		return ""
	case len(lost) > 0:
		for _, name := range slices.Sorted(maps.Keys(lost)) {
			args = append(args, name+":"+render.Claimed(lost[name].Resources, lost[name].IDs))
		}
		return phrase.ShellCommand("treenode claim add", args)
	}
	// A drop of an amount takes from the last allocation in the provider's subtree. So the last gain goes first, and no
	// allocation of the same class may remain after it.
	remains := map[string]bool{}
	for _, a := range slices.Backward(claim.Allocations) {
		gain, hasGained := gained[a.Name]
		for class, amount := range a.Resources {
			if gain.Resources[class] > 0 && gain.IDs[class] == nil && remains[class] {
				return ""
			}
			remains[class] = remains[class] || amount > gain.Resources[class]
		}
		if hasGained {
			args = append(args, a.Name+":"+render.Claimed(gain.Resources, gain.IDs))
		}
	}
	return phrase.ShellCommand("treenode claim drop", args)
}

// gainsAndLosses returns the amounts and ids that the changes of one claim give to it and take from it, by provider name.
func gainsAndLosses(changes []wire.Change) (gained, lost map[string]wire.Allocation) {
	gained, lost = map[string]wire.Allocation{}, map[string]wire.Allocation{}
	on := func(isGain bool, provider string) wire.Allocation {
		all := lost
		if isGain {
			all = gained
		}
		if _, ok := all[provider]; !ok {
			all[provider] = wire.Allocation{Resources: map[string]int64{}, IDs: map[string][]string{}}
		}
		return all[provider]
	}
	for _, c := range changes {
		switch c.Kind {
		case "id":
			ids := on(c.After != "", c.Name).IDs
			ids[c.Class] = append(ids[c.Class], cmp.Or(c.After, c.Before))
		case "allocation":
			before, _ := strconv.ParseInt(c.Before, 10, 64) // empty means none
			after, _ := strconv.ParseInt(c.After, 10, 64)
			on(after > before, c.Name).Resources[c.Class] = max(after-before, before-after)
		}
	}
	return gained, lost
}
