package cli

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/quantity"
	"github.com/treenode/treenode/transport/wire"
)

const claimSyntax = "Each claim is PROVIDER:CLASS=AMOUNT, with more CLASS=AMOUNT after commas. Amounts may have a unit,\n" +
	"and are rounded down, to 1 at least: MEMORY_MB=4GiB."

func newClaim() *cobra.Command {
	return clientFlags(noun(&cobra.Command{
		Use:   "claim",
		Short: "Claim resources for consumers, show and release them",
		Long: "Claim resources for consumers, show and release them. A CONSUMER is a UUID or, once it has one,\n" +
			"its name.\n\n" + claimSyntax,
		Example: "  treenode claim new node1_NUMA0:VCPU=2,MEMORY_MB=4096 node1_disk_sda:DISK_GB=20\n" +
			"  treenode claim list node1_NUMA0\n  treenode claim release 6f9619ff-8b86-4011-b42d-00c04fc964ff",
	}, claimNew(), claimSet(), claimExtend(), claimShow(), claimListing(), claimRelease()))
}

// ownerFlags are whom a consumer belongs to.
func ownerFlags(cmd *cobra.Command, claim *wire.ConsumerClaim) {
	f := cmd.Flags()
	f.StringVar(&claim.Project, "project", "", "project of the consumer (default: as it is; unknown for a new one)")
	f.StringVar(&claim.User, "user", "", "user of the consumer (default: as it is; unknown for a new one)")
	f.StringVar(&claim.Type, "type", "", "type of the consumer (default: as it is; INSTANCE for a new one)")
}

func claimNew() *cobra.Command {
	var claim wire.ConsumerClaim
	var name string
	var end time.Duration
	var found findClaimFlags
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "new [PROVIDER:CLASS=AMOUNT[,CLASS=AMOUNT]...]",
		Short: "Claim resources for a new consumer, or for many wherever there is room",
		Long: "Claim resources for a new consumer, and print its new UUID. With --name, you can also use that name while\n" +
			"the consumer holds something. With --for, the claim ends by itself; \"treenode claim extend\" changes when.\n" +
			"To run a command on the claim's GPUs, use \"treenode run --claim\" on their machine.\n\n" +
			claimSyntax + "\n\n" +
			"With --find, treenode chooses the places, for all --count consumers or for none. The flags are those of\n" +
			"\"treenode find\". If there is no room, the command explains why, as \"treenode why\" does. With --wait, it\n" +
			"waits for room, in order of arrival.",
		Example: "  treenode claim new node1_NUMA0:VCPU=2,MEMORY_MB=4GiB --name train-7 --project web\n" +
			"  treenode claim new --find VCPU=2,MEMORY_MB=4GiB --count 20 --spread rack\n" +
			"  treenode claim new --find VCPU=8,PGPU=2 --name train-8 --wait 10m\n" +
			"  treenode claim new --find PGPU=1 --for 4h --name eva-notebook",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: completeProviders(0, 0, ":"),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			lasts, err := secondsOf(s.cmd, end)
			if err != nil {
				return err
			}
			if choose, err := found.given(s.cmd, args); err != nil {
				return err
			} else if choose {
				return s.claimFound(ctx, &found, claim, name, lasts, wait)
			}
			if wait != 0 {
				return usage("wait: it goes with --find only")
			}
			id, err := uuid.NewRandom()
			if err != nil {
				return err
			}
			claim.UUID = id.String()
			// A repetition must name the same consumer.
			s.again = append([]string{"treenode", "claim", "set", claim.UUID}, args...)
			return s.claim(ctx, claim, name, lasts, args)
		}),
	}
	ownerFlags(cmd, &claim)
	found.add(cmd)
	cmd.Flags().DurationVar(&wait, "wait", 0, "with --find: how long to wait for room, such as 10m (default: not at all)")
	forFlag(cmd, &end, "when it is released")
	cmd.Flags().StringVar(&name, "name", "", "a name for the consumer that no other has; several get NAME-1, NAME-2 and so on")
	return mutation(cmd)
}

func claimSet() *cobra.Command {
	var claim wire.ConsumerClaim
	var name string
	var end time.Duration
	cmd := &cobra.Command{
		Use:   "replace CONSUMER PROVIDER:CLASS=AMOUNT[,CLASS=AMOUNT]...",
		Short: "Replace all that a consumer claims",
		Long:  "Replace all that a consumer claims, in one step. The consumer need not exist before.\n\n" + claimSyntax,
		Example: "  treenode claim replace 6f9619ff-8b86-4011-b42d-00c04fc964ff node1_NUMA0:VCPU=4,MEMORY_MB=8192 \\\n" +
			"    node1_disk_sda:DISK_GB=20",
		Args:              cobra.MinimumNArgs(2),
		ValidArgsFunction: completeProviders(1, 0, ":"),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			lasts, err := secondsOf(s.cmd, end)
			if err != nil {
				return err
			}
			if claim.UUID, err = s.consumer(ctx, args[0]); err != nil {
				return err
			}
			s.again = append([]string{"treenode", "claim", "set", claim.UUID}, args[1:]...)
			return s.claim(ctx, claim, name, lasts, args[1:])
		}),
	}
	ownerFlags(cmd, &claim)
	forFlag(cmd, &end, "as it is; for a new claim when it is released")
	cmd.Flags().StringVar(&name, "name", "", "a name for the consumer that no other has (default: as it is)")
	return mutation(cmd)
}

func (s *session) claim(ctx context.Context, claim wire.ConsumerClaim, name string, lasts int64, args []string) error {
	for _, arg := range args {
		a, err := parseAllocation(arg)
		if err != nil {
			return err
		}
		claim.Allocations = append(claim.Allocations, a)
	}
	var result wire.Result
	var err error
	if name == "" && lasts == 0 {
		result, err = s.Claim(ctx, claim)
	} else {
		txn := wire.Txn{Ops: []wire.Op{{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{claim}}}}}
		if lasts != 0 {
			txn.Ops = append(txn.Ops, wire.Op{Hold: &wire.HoldConsumer{Consumer: claim.UUID, ForSeconds: lasts}})
		}
		if name != "" {
			txn.Ops = append(txn.Ops, wire.Op{NameConsumer: &wire.NameConsumer{Consumer: claim.UUID, Name: name}})
		}
		result, err = s.Txn(ctx, txn)
	}
	if err != nil {
		return err
	}
	shown := struct {
		Consumer string `json:"consumer"`
		wire.Result
	}{claim.UUID, result}
	if s.format != "table" {
		return s.show(shown, nil)
	}
	s.quiet()
	if err := printNames(s.cmd.OutOrStdout(), []string{"consumer " + claim.UUID}); err != nil {
		return err
	}
	hasGPU := slices.ContainsFunc(claim.Allocations, func(a wire.Allocation) bool { return devicelock.HasGPU(a.Resources) })
	if hasGPU && s.cmd.Name() == "new" && !result.DryRun {
		if err := s.printRunHints(ctx, s.cmd.OutOrStdout(), []string{claim.UUID}); err != nil {
			return err
		}
	}
	return s.done(result, nil)
}

// parseAllocation reads PROVIDER:CLASS=AMOUNT[,CLASS=AMOUNT]... A provider's
// name may hold colons, a class can't.
func parseAllocation(arg string) (wire.Allocation, error) {
	at := strings.LastIndexByte(arg, ':')
	if at <= 0 {
		return wire.Allocation{}, usage("%q is not of the form PROVIDER:CLASS=AMOUNT, such as host-1:VCPU=2", arg)
	}
	a := wire.Allocation{Provider: arg[:at], Resources: map[string]int64{}}
	for _, part := range quantity.Split(arg[at+1:]) {
		class, text, ok := strings.Cut(part, "=")
		if !ok || class == "" {
			return wire.Allocation{}, usage("%q: %q is not of the form CLASS=AMOUNT, such as VCPU=2", arg, part)
		}
		class = strings.ToUpper(class)
		amount, err := quantity.Parse(class, text, quantity.DownToOne)
		if err != nil {
			return wire.Allocation{}, amountError(class, err)
		}
		if _, twice := a.Resources[class]; twice {
			return wire.Allocation{}, usage("%q: %s is given twice", arg, class)
		}
		a.Resources[class] = amount
	}
	return a, nil
}

func allocationText(a wire.Allocation) string {
	var parts []string
	for _, class := range slices.Sorted(maps.Keys(a.Resources)) {
		parts = append(parts, class+"="+number(a.Resources[class]))
	}
	return strings.Join(parts, ",")
}

func claimShow() *cobra.Command {
	var uuids bool
	cmd := &cobra.Command{
		Use:     "show CONSUMER",
		Short:   "Show what a consumer claims",
		Example: "  treenode claim show 6f9619ff-8b86-4011-b42d-00c04fc964ff",
		Args:    cobra.ExactArgs(1),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			c, names, err := s.consumerOf(ctx, args[0])
			if err != nil {
				return err
			}
			if names == nil {
				names = s.bookOf(ctx, nil, providersOf(c)...)
			}
			return s.show(names.consumerWith(c), func(out io.Writer) error {
				rows := [][]string{
					{"consumer", c.UUID}, {"project", c.Project}, {"user", c.User}, {"type", shownType(c)}, {"generation", number(c.Generation)},
					{"created", c.CreatedAt.Format(time.RFC3339)}, {"updated", c.UpdatedAt.Format(time.RFC3339)},
				}
				if c.CreatedAt.IsZero() { // members are told no more
					rows = rows[:3]
				}
				if c.Name != "" {
					rows = slices.Insert(rows, 1, []string{"name", c.Name})
				}
				if ends := endText(&c, time.Now()); ends != "" {
					rows = append(rows, []string{"ends", ends})
				}
				for _, a := range c.Allocations {
					rows = append(rows, []string{"claim", names.says(a.Provider, uuids) + ":" + allocationText(a)})
				}
				return printPairs(out, rows)
			})
		}),
	}
	uuidsFlag(cmd, &uuids)
	return cmd
}

func claimRelease() *cobra.Command {
	return mutation(&cobra.Command{
		Use:     "release CONSUMER...",
		Short:   "Release everything that consumers have claimed",
		Example: "  treenode claim release 6f9619ff-8b86-4011-b42d-00c04fc964ff",
		Args:    cobra.MinimumNArgs(1),
		RunE: talk(func(ctx context.Context, s *session, args []string) error {
			s.again = []string{"treenode", "claim", "release"}
			for i, ref := range args {
				uuid, err := s.consumer(ctx, ref)
				if err != nil {
					return err
				}
				args[i] = uuid
			}
			s.again = append(s.again, args...)
			return s.done(s.Release(ctx, args...))
		}),
	})
}
