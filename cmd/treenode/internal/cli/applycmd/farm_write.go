package applycmd

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// NewFarm returns the "farm" command.
func NewFarm() *cobra.Command {
	return remote.AddFlags(&cobra.Command{
		Use:   "farm [PROVIDER]",
		Short: "Write what there is as a file for \"treenode apply\"",
		Long: "Write all providers, or one with those below it, as a file for \"treenode apply\". Applying that file\n" +
			"changes nothing. Claims are not in it, nor what is out of service.\n\n  treenode farm > farm.yaml",
		Example:           "  treenode farm\n  treenode farm rack-1 | treenode diff -f -",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completion.OneProvider,
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, args []string) error {
			all, err := fetchProviders(ctx, s, args)
			if err != nil {
				return err
			}
			file := mappingNode("providers", forestNode(all))
			if s.Format == "json" {
				var doc any
				if err := file.Decode(&doc); err != nil {
					return err
				}
				return s.Show(doc, nil)
			}
			s.StopProgress()
			return render.WriteYAML(s.Cmd.OutOrStdout(), file)
		}),
	})
}

// fetchProviders returns all providers, or the subtree that args names.
func fetchProviders(ctx context.Context, s *remote.Session, args []string) ([]wire.Provider, error) {
	if len(args) == 1 {
		resp, err := s.Subtree(ctx, args[0])
		return resp.Providers, err
	}
	var all []wire.Provider
	for p, err := range s.Providers(ctx, client.ProviderFilter{}) {
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

// forestNode returns the providers as nested YAML lists, sorted by name.
func forestNode(all []wire.Provider) *yaml.Node {
	slices.SortFunc(all, func(a, b wire.Provider) int { return strings.Compare(a.Name, b.Name) })
	exists, children := map[string]bool{}, map[string][]wire.Provider{}
	for _, p := range all {
		exists[p.UUID] = true
	}
	for _, p := range all {
		parentRef := p.Parent
		if !exists[parentRef] {
			parentRef = "" // the parent is outside the subtree; omitting it leaves it unchanged
		}
		children[parentRef] = append(children[parentRef], p)
	}
	var below func(parent string) *yaml.Node
	below = func(parent string) *yaml.Node {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, p := range children[parent] {
			n := providerNode(p)
			if len(children[p.UUID]) > 0 {
				n.Content = append(n.Content, textNode("children"), below(p.UUID))
			}
			list.Content = append(list.Content, n)
		}
		return list
	}
	return below("")
}

// providerNode returns the YAML for one provider, without its children.
func providerNode(p wire.Provider) *yaml.Node {
	n := mappingNode("name", textNode(p.Name))
	if _, err := uuid.Parse(p.Name); err == nil { // the name alone would be read as a UUID
		n.Content = append(n.Content, textNode("uuid"), textNode(p.UUID))
	}
	add := func(key string, value *yaml.Node) {
		if len(value.Content) > 0 {
			value.Style = yaml.FlowStyle
			n.Content = append(n.Content, textNode(key), value)
		}
	}
	inventories := &yaml.Node{Kind: yaml.MappingNode}
	for _, class := range slices.Sorted(maps.Keys(p.Inventories)) {
		inventories.Content = append(inventories.Content, textNode(class), inventoryNode(p.Inventories[class].Inventory))
	}
	add("inventories", inventories)
	add("traits", stringsNode(p.Traits))
	aggregates := make([]string, len(p.Aggregates))
	for i, a := range p.Aggregates {
		if aggregates[i] = p.AggregateNames[a]; aggregates[i] == "" {
			aggregates[i] = a
		} else if _, err := uuid.Parse(aggregates[i]); err == nil {
			aggregates[i] = a
		}
	}
	add("aggregates", stringsNode(aggregates))
	resources := &yaml.Node{Kind: yaml.MappingNode}
	for _, class := range slices.Sorted(maps.Keys(p.Resources)) {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, d := range p.Resources[class] {
			one := mappingNode("identifier", textNode(d.Identifier))
			if d.Metadata != "" {
				one.Content = append(one.Content, textNode("metadata"), textNode(d.Metadata))
			}
			list.Content = append(list.Content, one)
		}
		resources.Content = append(resources.Content, textNode(class), list)
	}
	add("resources", resources)
	return n
}

// inventoryNode returns the YAML for an inventory: just the total if all other fields have their
// defaults.
func inventoryNode(i wire.Inventory) *yaml.Node {
	intNode := func(n int64) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: render.Number(n)}
	}
	n := mappingNode("total", intNode(i.Total))
	for _, of := range []struct {
		key             string
		value, standard int64
	}{
		{"reserved", i.Reserved, 0}, {"min_unit", i.MinUnit, 1}, {"max_unit", i.MaxUnit, math.MaxInt32}, {"step_size", i.StepSize, 1},
	} {
		if of.value != of.standard {
			n.Content = append(n.Content, textNode(of.key), intNode(of.value))
		}
	}
	switch i.AllocationRatio {
	case 1:
	case 0:
		n.Content = append(n.Content, textNode("no_ratio"), &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"})
	default:
		n.Content = append(n.Content, textNode("allocation_ratio"), &yaml.Node{Kind: yaml.ScalarNode, Value: render.Ratio(i.AllocationRatio)})
	}
	if len(n.Content) == 2 {
		return n.Content[1]
	}
	return n
}

func mappingNode(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode(key), value}}
}

func stringsNode(all []string) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, one := range all {
		list.Content = append(list.Content, textNode(one))
	}
	return list
}

// textNode returns a YAML string, quoted if necessary.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	render.BlockStyle(n)
	return n
}
