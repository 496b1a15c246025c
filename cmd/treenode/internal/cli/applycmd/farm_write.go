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
			all, err := farmOf(ctx, s, args)
			if err != nil {
				return err
			}
			file := keyed("providers", growing(all))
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

// farmOf reads the providers that a file is to have.
func farmOf(ctx context.Context, s *remote.Session, args []string) ([]wire.Provider, error) {
	if len(args) == 1 {
		told, err := s.Subtree(ctx, args[0])
		return told.Providers, err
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

// growing is a list of providers with their children within them, by name.
func growing(all []wire.Provider) *yaml.Node {
	slices.SortFunc(all, func(a, b wire.Provider) int { return strings.Compare(a.Name, b.Name) })
	there, children := map[string]bool{}, map[string][]wire.Provider{}
	for _, p := range all {
		there[p.UUID] = true
	}
	for _, p := range all {
		above := p.Parent
		if !there[above] {
			above = "" // of one that is not asked for: it stays where it is
		}
		children[above] = append(children[above], p)
	}
	var below func(parent string) *yaml.Node
	below = func(parent string) *yaml.Node {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, p := range children[parent] {
			n := written(p)
			if len(children[p.UUID]) > 0 {
				n.Content = append(n.Content, textNode("children"), below(p.UUID))
			}
			list.Content = append(list.Content, n)
		}
		return list
	}
	return below("")
}

// written is one provider without its children.
func written(p wire.Provider) *yaml.Node {
	n := keyed("name", textNode(p.Name))
	if _, err := uuid.Parse(p.Name); err == nil { // it would be taken for another's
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
		inventories.Content = append(inventories.Content, textNode(class), writtenInventory(p.Inventories[class].Inventory))
	}
	add("inventories", inventories)
	add("traits", texts(p.Traits))
	aggregates := make([]string, len(p.Aggregates))
	for i, a := range p.Aggregates {
		if aggregates[i] = p.AggregateNames[a]; aggregates[i] == "" {
			aggregates[i] = a
		} else if _, err := uuid.Parse(aggregates[i]); err == nil {
			aggregates[i] = a
		}
	}
	add("aggregates", texts(aggregates))
	resources := &yaml.Node{Kind: yaml.MappingNode}
	for _, class := range slices.Sorted(maps.Keys(p.Resources)) {
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for _, d := range p.Resources[class] {
			one := keyed("identifier", textNode(d.Identifier))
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

// writtenInventory is an amount alone where all else is as usual.
func writtenInventory(i wire.Inventory) *yaml.Node {
	whole := func(n int64) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: render.Number(n)}
	}
	n := keyed("total", whole(i.Total))
	for _, of := range []struct {
		key          string
		value, usual int64
	}{
		{"reserved", i.Reserved, 0}, {"min_unit", i.MinUnit, 1}, {"max_unit", i.MaxUnit, math.MaxInt32}, {"step_size", i.StepSize, 1},
	} {
		if of.value != of.usual {
			n.Content = append(n.Content, textNode(of.key), whole(of.value))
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

func keyed(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode(key), value}}
}

func texts(all []string) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, one := range all {
		list.Content = append(list.Content, textNode(one))
	}
	return list
}

// textNode is a text, with quotes where a reader needs them.
func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	render.BlockStyle(n)
	return n
}
