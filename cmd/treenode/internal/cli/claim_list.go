package cli

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// consumerList is what lists of consumers are as JSON.
type consumerList struct {
	Consumers []namedConsumer `json:"consumers"`
}

func claimListing() *cobra.Command {
	var uuids bool
	var filter client.ConsumerFilter
	var limit int
	cmd := &cobra.Command{
		Use:   "list [PROVIDER]",
		Short: "List who has claimed what, from all providers or from some",
		Long: "List who has claimed what: from all providers, from one, or with --below from one and all below it.\n" +
			"\"treenode usage\" with the same flags sums it.",
		Example:           "  treenode claim list\n  treenode claim list node1_NUMA0\n  treenode claim list --below rack-3 --class PGPU\n  treenode claim list --project web",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: oneProvider,
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			if len(args) == 1 {
				filter.Provider = args[0]
			}
			if filter.Provider != "" && filter.Below != "" {
				return usage("%s and --below were given: one of them is needed", filter.Provider)
			}
			if limit < 0 {
				return usage("limit: %d is negative", limit)
			}
			if err := s.spell(ctx, &filter); err != nil {
				return err
			}
			list, more, err := s.consumersOf(ctx, filter, limit)
			own, known, ok := s.ownHolds(ctx, filter, err)
			if ok {
				list, more = own, limit > 0 && len(own) > limit
				if more {
					list = own[:limit]
				}
			} else if err != nil {
				return err
			}
			var providers []string
			for _, c := range list {
				providers = append(providers, providersOf(c)...)
			}
			if len(list) == 0 && filter.Provider != "" && s.format == "table" { // a rack's hosts are meant
				filter.Provider, filter.Below = "", filter.Provider
				if list, more, err = s.consumersOf(ctx, filter, limit); err != nil {
					return err
				}
				for _, c := range list {
					providers = append(providers, providersOf(c)...)
				}
			}
			names := known
			if names == nil {
				names = s.bookOf(ctx, nil, providers...)
			}
			shown := consumerList{make([]namedConsumer, len(list))}
			for i, c := range list {
				shown.Consumers[i] = names.consumerWith(c)
			}
			return s.show(shown, func(out io.Writer) error {
				if err := printClaims(out, list, names, filter, uuids); err != nil {
					return err
				}
				if !more {
					return nil
				}
				_, err := io.WriteString(out, "\nThere are more; --limit shows them.\n")
				return err
			})
		}),
	}
	f := cmd.Flags()
	ownerFilter(f, &filter.Project, &filter.User, &filter.Type, &filter.ResourceClass, &filter.Below)
	f.IntVar(&limit, "limit", 0, "most consumers to show (default: all)")
	uuidsFlag(cmd, &uuids)
	return cmd
}

// consumersOf are the first consumers that a filter lets through, all for a limit of 0,
// and whether there are more.
func (s *session) consumersOf(ctx context.Context, filter client.ConsumerFilter, limit int) (list []wire.Consumer, more bool, err error) {
	list = []wire.Consumer{}
	if limit > 0 && limit <= wire.PageConsumersMax {
		page, err := s.ConsumersOfPage(ctx, filter, limit, "")
		return append(list, page.Consumers...), page.Next != "", err
	}
	for c, err := range s.ConsumersOf(ctx, filter) {
		if err != nil {
			return nil, false, err
		}
		if limit > 0 && len(list) == limit {
			return list, true, nil
		}
		list = append(list, c)
	}
	return list, false, nil
}

// printClaims prints a line for each provider that a consumer claims something of. What
// was asked for is not repeated in each.
func printClaims(out io.Writer, list []wire.Consumer, names book, filter client.ConsumerFilter, uuids bool) error {
	var rows [][]string
	now, ending := time.Now(), false
	for _, c := range list {
		ends := endText(&c, now)
		ending = ending || ends != ""
		for _, a := range c.Allocations {
			claimed := allocationText(a)
			if filter.Provider == "" {
				claimed = names.name(a.Provider) + ":" + claimed
			}
			rows = append(rows, []string{cmp.Or(c.Name, c.UUID), c.UUID, c.Project, c.User, shownType(c), ends, claimed})
		}
	}
	var wide []string
	for column, known := range map[string]bool{
		"uuid": !uuids, "project": filter.Project != "", "user": filter.User != "", "type": filter.Type != "", "ends": !ending,
	} {
		if known {
			wide = append(wide, column)
		}
	}
	err := printTable(out, []string{"consumer", "uuid", "project", "user", "type", "ends", "claims"}, rows, wide...)
	if err == nil && slices.ContainsFunc(list, func(c wire.Consumer) bool { return c.GraceUntil != nil }) {
		_, err = io.WriteString(out, "\ngrace: extra time after an outage, in which the claim could not be extended.\n")
	}
	return err
}

// shownType is a consumer's type as the Placement API has it: a claim may have come without one.
func shownType(c client.Consumer) string {
	if slices.Contains(c.Unset, wire.UnsetType) {
		return "unknown"
	}
	return c.Type
}
