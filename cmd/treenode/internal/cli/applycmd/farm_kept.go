package applycmd

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// fewOf names the first of a list, and counts the rest.
func fewOf(all []string) string {
	const most = 3
	if len(all) <= most+1 {
		return strings.Join(all, ", ")
	}
	return strings.Join(all[:most], ", ") + " and " + render.Number(len(all)-most) + " more"
}

// besides lists the fields of an inventory that are not as usual, and that the file leaves
// out: somebody has set them by hand, and they stay.
func besides(class string, given document.Value, i wire.Inventory) []string {
	said := map[string]bool{}
	if _, single := given.Text(); !single {
		if keys, err := given.Keys(); err == nil {
			for key, value := range keys {
				said[key] = !value.Empty()
			}
		}
	}
	var all []string
	tell := func(key string, usual bool, value string) {
		if !usual && !said[key] {
			all = append(all, class+" "+key+" "+value)
		}
	}
	tell("reserved", i.Reserved == 0, render.Number(i.Reserved))
	tell("min_unit", i.MinUnit <= 1, render.Number(i.MinUnit))
	tell("max_unit", i.MaxUnit == 0 || i.MaxUnit == math.MaxInt32, render.Number(i.MaxUnit))
	tell("step_size", i.StepSize <= 1, render.Number(i.StepSize))
	tell("allocation_ratio", i.AllocationRatio == 1 || i.AllocationRatio == 0 && !i.NoRatio || said["no_ratio"], render.Ratio(i.AllocationRatio))
	return all
}

func deviceWords(all map[string][]wire.Device) []string {
	var list []string
	for _, class := range slices.Sorted(maps.Keys(all)) {
		for _, d := range all[class] {
			list = append(list, class+":"+d.Identifier)
		}
	}
	return list
}

// keepMetadata leaves what a device is called besides where the file says nothing of it.
func (f *Farm) keepMetadata(p *plant, had map[string][]wire.Device) {
	if f.prune {
		return
	}
	for class, devices := range p.Resources {
		for i, d := range devices {
			at := slices.IndexFunc(had[class], func(h wire.Device) bool { return h.Identifier == d.Identifier })
			if d.Metadata == "" && at >= 0 && had[class][at].Metadata != "" {
				devices[i].Metadata = had[class][at].Metadata
				f.kept = append(f.kept, p.Name+" metadata of device "+render.Device(class, devices[i]))
			}
		}
	}
}

// aggregatesNamed are a provider's aggregates as people call them. Those of the file go by what
// they are called there.
func (f *Farm) aggregatesNamed(ctx context.Context, had, wanted []string) ([]string, error) {
	all := make([]string, 0, len(had))
	for _, id := range had {
		name := ""
		for ref, of := range f.aggregates {
			if of == id {
				name = ref
			}
		}
		if name == "" && !slices.Contains(wanted, id) {
			if err := f.learnAggregates(ctx); err != nil {
				return nil, err
			}
			name = f.aggregateNames[id]
		}
		all = append(all, cmp.Or(name, id))
	}
	return all, nil
}

func (f *Farm) learnAggregates(ctx context.Context) error {
	if f.aggregateNames != nil {
		return nil
	}
	f.aggregateNames = map[string]string{}
	for a, err := range f.Session.Aggregates(ctx, "") {
		if err != nil {
			return err
		}
		f.aggregateNames[a.UUID] = a.Name
	}
	return nil
}

func (f *Farm) nameOf(id string) string {
	if d, err := f.tree.Data(id); err == nil {
		return d.Name
	}
	return id
}
