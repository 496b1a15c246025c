package remote

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// undoHint returns a command that restores the claims, cordons or inventories that a change removed
// or replaced, or "" if there is no such command. "claim replace" and "inventory put" replace whole
// objects, so a small mistake can lose a lot.
func (s *Session) undo(result *wire.Result) string {
	if result.DryRun || result.MoreChanges > 0 || len(result.Changes) == 0 {
		return ""
	}
	first, lost := &result.Changes[0], false
	if first.Kind == "cordon" {
		return undoCordons(result.Changes)
	}
	if line := releasedBefore(result.Changes, time.Now()); line != "" {
		return "To undo it:\n  " + line + "\n"
	}
	for i := range result.Changes {
		switch c := &result.Changes[i]; {
		case c.Kind == "inventory" && first.Kind == "inventory" && c.Provider == first.Provider,
			c.Kind == "allocation" && c.Consumer == first.Consumer:
			lost = lost || c.Before != ""
		case c.Kind == "consumer" && c.Consumer == first.Consumer:
		default:
			return "" // too complex to undo with one command
		}
	}
	if !lost {
		return ""
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), AdviceTimeout)
	defer cancel()
	line := s.claimBefore(ctx, result.Changes)
	if first.Kind == "inventory" {
		line = s.inventoriesBefore(ctx, result.Changes)
	}
	if line == "" {
		return ""
	}
	return "To undo it:\n  " + line + "\n"
}

// undoCordons returns a hint that restores removed or replaced cordons, if they all had the same
// reason.
func undoCordons(changes []wire.Change) string {
	var names, flags []string
	reason := changes[0].Before
	for i := range changes {
		c := &changes[i]
		if c.Kind != "cordon" || c.Before == "" || c.Before != reason || c.After != "" && reason == tree.NoReason {
			return ""
		}
		names = append(names, changes[i].Name)
	}
	if reason != tree.NoReason {
		flags = []string{"--reason", reason}
	}
	return "To undo it:\n  " + render.ShellCommand("treenode cordon", names, flags...) + "\n"
}

// undoClaim returns the command that restores a consumer's previous allocations.
func (s *Session) claimBefore(ctx context.Context, changes []wire.Change) string {
	id := changes[0].Consumer
	now, names, err := s.LookupConsumer(ctx, id)
	if e, ok := errors.AsType[*client.Error](err); err != nil && (!ok || e.Code != wire.CodeConsumerNotFound && e.Code != wire.CodeForbidden) {
		return "" // the change succeeded; the hint is optional
	}
	had := map[string]map[string]int64{}
	for _, a := range now.Allocations {
		name := names[a.Provider] // a member may not read providers, but the hold names its own
		if name == "" {
			name = s.nameOf(a.Provider)
		}
		had[name] = a.Resources
	}
	var flags []string
	for i := range changes {
		switch c := &changes[i]; {
		case c.Kind == "allocation" && c.Before == "":
			delete(had[c.Name], c.Class)
		case c.Kind == "allocation":
			if had[c.Name] == nil {
				had[c.Name] = map[string]int64{}
			}
			had[c.Name][c.Class], _ = strconv.ParseInt(c.Before, 10, 64)
		case c.Before != "" && slices.Contains([]string{"name", "project", "user", "type"}, c.Field):
			flags = append(flags, "--"+c.Field, c.Before)
		}
	}
	switch lasts := endBefore(changes, time.Now()); {
	case lasts < 0:
		return ""
	case lasts > 0:
		flags = append(flags, "--for", exactDuration(lasts))
	}
	what := []string{id}
	for _, name := range slices.Sorted(maps.Keys(had)) {
		if len(had[name]) > 0 {
			what = append(what, name+":"+render.Amounts(had[name]))
		}
	}
	return render.ShellCommand("treenode claim replace", what, flags...)
}

// exactDuration is like render.Duration but exact to the second. render.Duration can be off by half
// an hour.
func exactDuration(d time.Duration) string {
	const day = 24 * time.Hour
	d = d.Round(time.Second)
	text := ""
	for _, part := range []struct {
		unit time.Duration
		name string
	}{{day, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if d >= part.unit {
			text += render.Number(int64(d/part.unit)) + part.name
		}
		d %= part.unit
	}
	return text
}

// undoInventories returns the command that restores changed or removed inventories.
func (s *Session) inventoriesBefore(ctx context.Context, changes []wire.Change) string {
	now, err := s.Provider(ctx, changes[0].Provider)
	if err != nil {
		return "" // the change succeeded; the hint is optional
	}
	had, added := map[string]wire.Inventory{}, map[string]bool{}
	for i := range changes {
		c := &changes[i]
		added[c.Class] = added[c.Class] || c.Field == "total" && c.Before == ""
		was, seen := had[c.Class]
		if !seen {
			was = wire.Inventory{MinUnit: 1, MaxUnit: unitMax, StepSize: 1, AllocationRatio: 1}
			if is, ok := now.Inventories[c.Class]; ok {
				was = is.Inventory
			}
		}
		whole, _ := strconv.ParseInt(c.Before, 10, 64)
		switch c.Field {
		case "total":
			was.Total = whole
		case "reserved":
			was.Reserved = whole
		case "min_unit":
			was.MinUnit = whole
		case "max_unit":
			was.MaxUnit = whole
		case "step_size":
			was.StepSize = whole
		case "allocation_ratio":
			was.AllocationRatio, _ = strconv.ParseFloat(c.Before, 64)
		}
		had[c.Class] = was
	}
	what := []string{now.Name}
	for _, class := range slices.Sorted(maps.Keys(had)) {
		if !added[class] {
			what = append(what, class+"="+inventoryText(had[class]))
		}
	}
	return render.ShellCommand("treenode inventory put", what)
}

// defaultMaxUnit is the default max_unit of an inventory.
const unitMax = 1<<31 - 1

// inventoryText formats i for "treenode inventory put", omitting default values.
func inventoryText(i wire.Inventory) string {
	text := render.Number(i.Total)
	for _, part := range []struct {
		key            string
		value, without int64
	}{{"reserved", i.Reserved, 0}, {"min", i.MinUnit, 1}, {"max", i.MaxUnit, unitMax}, {"step", i.StepSize, 1}} {
		if part.value != part.without {
			text += "," + part.key + "=" + render.Number(part.value)
		}
	}
	if i.AllocationRatio != 1 {
		text += ",ratio=" + render.Ratio(i.AllocationRatio)
	}
	return text
}
