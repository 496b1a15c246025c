package providercmd

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// providerList is the JSON output for a list of providers.
type providerList struct {
	Providers []wire.Provider `json:"providers"`
}

// NewTree returns the "tree" command.
func NewTree() *cobra.Command {
	var o treeview.Options
	var whole bool
	var depth int
	cmd := &cobra.Command{
		Use:   "tree [PROVIDER]",
		Short: "Show provider trees and their usage",
		Long: "Show all trees, or the subtree of a provider. Each inventory has a bar and the\n" +
			"amount claimed of its capacity, which is (total - reserved) * allocation ratio. Jobs and timed claims are named after it.\n\n" +
			"With --depth, fewer levels are shown, and each provider shows the totals of its\n" +
			"subtree.",
		Example: "  treenode tree\n  treenode tree rack1 --depth 1    # how full is each host, and the rack as a whole\n  treenode tree node1 --traits\n  treenode tree node1_NUMA0 --whole    # the tree that it is in\n" +
			"  treenode tree -o json",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completion.OneProvider,
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			list, err := fetchTree(ctx, s, args, whole)
			if err != nil {
				return err
			}
			if depth >= 0 {
				list, o.Below = treeview.Sum(list, depth)
			} else if s.Format == "table" && len(list) > 0 {
				below := ""
				if len(args) > 0 {
					below = list[0].UUID
				}
				o.Holders = treeHolders(ctx, s, list, below)
			}
			return s.Show(providerList{list}, func(out io.Writer) error {
				if len(list) == 0 && render.IsTerminal(out) {
					render.Linef(s.Cmd.ErrOrStderr(), "there are no providers yet; to add some: treenode apply --help")
				}
				o.Colour = render.UseColor(out)
				return treeview.Tree(out, list, o)
			})
		}),
	}
	f := cmd.Flags()
	f.BoolVar(&whole, "whole", false, "show the whole tree that contains PROVIDER")
	f.IntVar(&depth, "depth", -1, "show this many levels below the top, with totals; -1 shows all levels, without totals")
	f.BoolVar(&o.Traits, "traits", false, "list the traits")
	f.BoolVar(&o.Aggregates, "aggregates", false, "list the aggregates")
	f.BoolVar(&o.UUIDs, "uuids", false, "show the UUIDs")
	f.BoolVar(&o.Generations, "generations", false, "show the generations")
	f.BoolVar(&o.ASCII, "ascii", false, "use only ASCII characters")
	return session.AddFlags(cmd)
}

func fetchTree(ctx context.Context, s *session.Session, args []string, whole bool) ([]wire.Provider, error) {
	if len(args) == 0 {
		if whole {
			return nil, cmdutil.Usagef("--whole requires a PROVIDER argument")
		}
		return listProviders(ctx, s, client.ProviderFilter{})
	}
	fetch := s.Subtree
	if whole {
		fetch = s.Tree
	}
	resp, err := fetch(ctx, args[0])
	return resp.Providers, err
}

// listProviders fetches all pages. The result is never nil.
func listProviders(ctx context.Context, s *session.Session, filter client.ProviderFilter) ([]wire.Provider, error) {
	list := []wire.Provider{}
	for p, err := range s.Providers(ctx, filter) {
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

// maxTreeClaims is the number of claims above which a tree does not name holders.
const maxTreeClaims = 5000

// treeHolders returns the labels of jobs and timed claims in the subtree of below, or anywhere if
// below is empty. It returns nil if the caller may not read claims, or there are too many.
func treeHolders(ctx context.Context, s *session.Session, providers []wire.Provider, below string) map[treeview.Inventory][]string {
	inUse := func(p wire.Provider) bool {
		for _, inventory := range p.Inventories {
			if inventory.Used > 0 {
				return true
			}
		}
		return false
	}
	if !slices.ContainsFunc(providers, inUse) {
		return nil
	}
	claims, more, err := lookup.Consumers(ctx, s.Client, client.ConsumerFilter{Below: below}, maxTreeClaims)
	if err != nil || more {
		return nil
	}
	holders := map[treeview.Inventory][]string{}
	for _, c := range claims {
		hasCommand := c.Details != nil && c.Details.Command != ""
		if !hasCommand && (c.Until == nil || c.Label() == c.UUID) {
			continue // lasting claims, such as servers, would crowd the tree
		}
		for _, a := range c.Allocations {
			for class := range a.Resources {
				key := treeview.Inventory{Provider: a.Provider, Class: class}
				label := c.Label()
				if ids := a.IDs[class]; len(ids) > 0 {
					label += " (" + treeview.ShortRanges(strings.Join(ids, ",")) + ")"
				}
				holders[key] = append(holders[key], label)
			}
		}
	}
	return holders
}
