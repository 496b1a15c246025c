package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// zeroUUID is a valid UUID in Placement, but means "none" in treenode.
const zeroUUID = "00000000-0000-0000-0000-000000000000"

// Refuse returns an error if the options do not allow writing to target because it
// is not empty.
func (o PlanOptions) Refuse(target *Contents) error {
	if o.Resume || o.Merge || o.Prune || target.Empty() {
		return nil
	}
	return fmt.Errorf("the target is not empty: it has %s; use --resume to continue an interrupted import, "+
		"--merge to add to the existing data, or --prune to make the target equal to the source", target.Counts())
}

// obstacles returns every reason why the import cannot proceed.
func (p *planner) obstacles() Obstacles {
	if err := p.options.Refuse(p.target); err != nil {
		return Obstacles{err.Error()}
	}
	found := Obstacles(slices.Clone(p.source.Faults))
	report := func(format string, args ...any) { found = append(found, fmt.Sprintf(format, args...)) }
	classes := setOf(p.known.ResourceClasses, p.source.ResourceClasses, p.unknownNames.ResourceClasses)
	traits := setOf(p.known.Traits, p.source.Traits, p.unknownNames.Traits)
	names := map[string]string{}
	for _, item := range p.source.Providers {
		if other, taken := names[item.Name]; taken {
			report("the source has two providers named %q: %s and %s; rename one of them", item.Name, other, item.UUID)
		}
		names[item.Name] = item.UUID
		if item.UUID == zeroUUID {
			report("provider %q has the all-zero UUID, which treenode does not accept: recreate it with another UUID", item.Name)
		}
		if slices.Contains(item.Aggregates, zeroUUID) {
			report("provider %q is in an aggregate with the all-zero UUID, which treenode does not accept: remove it from that aggregate", item.Name)
		}
		for _, class := range slices.Sorted(maps.Keys(item.Inventories)) {
			if !classes[class] || hasInvalidChars(class) {
				report("provider %q has %s, which is not a valid resource class name; rename the class in the source", item.Name, class)
			}
			if err := checkInventory(item.Inventories[class]); err != nil {
				report("provider %q has an invalid inventory of %s: %v; correct it in the source", item.Name, class, err)
			}
		}
		for _, trait := range item.Traits {
			if !traits[trait] || hasInvalidChars(trait) {
				report("provider %q has %s, which is not a valid trait name; replace the trait in the source", item.Name, trait)
			}
		}
		if have, ok := p.targetByName[item.Name]; ok && have.UUID != item.UUID {
			if _, both := p.sourceProviders[have.UUID]; !both && !p.options.Prune {
				report("the target has another provider named %q (%s); rename one of the two", item.Name, have.UUID)
			}
		}
	}
	for _, c := range p.source.Consumers {
		if c.UUID == zeroUUID {
			report("a consumer has the all-zero UUID, which treenode does not accept: move its allocations to another consumer, or delete them")
		}
		for _, a := range c.Allocations {
			for _, class := range slices.Sorted(maps.Keys(a.Resources)) {
				if _, ok := p.sourceProviders[a.Provider].Inventories[class]; !ok {
					report("consumer %s holds %s on provider %s, which has no inventory of that class; in the source, add the inventory or delete the allocation", c.UUID, class, a.Provider)
				}
			}
		}
	}
	found = slices.Concat(found, p.idObstacles(), p.afterUseObstacles())
	if !p.options.Prune {
		found = slices.Concat(found, p.aggregateNames.obstacles(), p.consumerNames.obstacles())
	}
	if p.options.Resume && !p.options.Merge && !p.options.Prune {
		found = append(found, p.extras()...)
	}
	return found
}

// checkInventory returns an error that names the first field of i that is out of range.
func checkInventory(i Inventory) error {
	switch {
	case i.Total < 1:
		return fmt.Errorf("total is %d, but must be at least 1", i.Total)
	case i.Reserved < 0 || i.Reserved > i.Total:
		return fmt.Errorf("reserved is %d, but must be from 0 to %d", i.Reserved, i.Total)
	case i.MinUnit < 1:
		return fmt.Errorf("min_unit is %d, but must be at least 1", i.MinUnit)
	case i.MaxUnit < 1:
		return fmt.Errorf("max_unit is %d, but must be at least 1", i.MaxUnit)
	case i.StepSize < 1:
		return fmt.Errorf("step_size is %d, but must be at least 1", i.StepSize)
	case i.AllocationRatio < 0:
		return fmt.Errorf("allocation_ratio is %v, but must not be negative", i.AllocationRatio)
	}
	return nil
}

// extras reports the objects that only the target has.
func (p *planner) extras() Obstacles {
	var found Obstacles
	for _, d := range Compare(p.source, p.target, CompareOptions{}) {
		if d.Source == "" && d.Target == present {
			name := d.ID
			if d.Name != "" {
				name = fmt.Sprintf("%q (%s)", d.Name, d.ID)
			}
			found = append(found, fmt.Sprintf("the target has %s %s, but the source does not: use --merge to keep it, or --prune to remove it", d.Kind, name))
		}
	}
	return found
}

// hasInvalidChars reports whether a custom name contains forbidden characters. Some
// databases treated those as equal to valid ones.
func hasInvalidChars(name string) bool {
	rest, custom := strings.CutPrefix(name, customPrefix)
	return custom && strings.Trim(rest, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") != ""
}

func setOf(lists ...[]string) map[string]bool {
	set := map[string]bool{}
	for _, list := range lists {
		for _, name := range list {
			set[name] = true
		}
	}
	return set
}
