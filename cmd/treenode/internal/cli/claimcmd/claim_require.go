package claimcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/conditiontext"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

func claimRequire() *cobra.Command {
	q := search.Flags{Moves: true}
	var forget bool
	cmd := &cobra.Command{
		Use:   "require CONSUMER [PROVIDER:]CLASS[,CLASS]...",
		Short: "Tell a claim the conditions that its moves and additions must meet",
		Long: "Add conditions to some classes of a claim, without moving it. A claim that a search has found remembers its " +
			"conditions already. One that has named its providers, or is from an older version, has none. " +
			"The command does not check that the present providers meet them.",
		Example: "  treenode claim require web VCPU --trait HW_CPU_X86_AVX2\n  treenode claim require db DISK_GB --below eu\n" +
			"  treenode claim require web VCPU --forget    # removes its conditions",
		Args: cobra.MinimumNArgs(2),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			question, err := q.Question(nil)
			if err != nil {
				return err
			}
			if err := s.Terms.ResolveIn(ctx, &question); err != nil {
				return err
			}
			if !forget && conditiontext.Describe(new(withConditionsOf(wire.Conditions{}, &question, gpu.Class)), strings.Clone) == "" {
				return cmdutil.Usagef("a condition is required, such as --trait HW_CPU_X86_AVX2")
			}
			if q.AsksForGPUs() && !strings.Contains(strings.ToUpper(strings.Join(args[1:], " ")), "GPU") {
				return cmdutil.Usagef("--model and --gpu-memory apply only to the class %s", gpu.Class)
			}
			if err := checkTraits(ctx, s, &question); err != nil {
				return err
			}
			return require(ctx, s, args, func(c wire.Conditions, class string) wire.Conditions {
				if forget {
					c = wire.Conditions{Side: c.Side}
				}
				return withConditionsOf(c, &question, class)
			})
		}),
	}
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	q.Add(all)
	for _, name := range []string{"trait", "member-of", "root-trait", "below", "model", "gpu-memory"} {
		cmd.Flags().AddFlag(all.Lookup(name))
	}
	cmd.Flags().BoolVar(&forget, "forget", false, "first remove the conditions that these classes have")
	cmd.Flags().Bool("dry-run", false, "show the changes without making them")
	return cmd
}

// checkTraits fails if q has a trait that does not exist. A claim stores any name, and a mistyped one would block its moves.
func checkTraits(ctx context.Context, s *session.Session, q *wire.Question) error {
	g := &q.Groups[0]
	known := lookup.TraitNames(ctx, s.Client, nil)
	for _, trait := range slices.Concat(g.Traits, slices.Concat(g.AnyTraits...), g.Forbidden, q.RootTraits, q.RootForbidden) {
		if known != nil && !slices.Contains(known, trait) { // nil means that the caller may not list them
			return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: fmt.Errorf("there is no trait %q", trait)}
		}
	}
	return nil
}

// withConditionsOf returns c with the conditions of q that concern a class. q has one group.
func withConditionsOf(c wire.Conditions, q *wire.Question, class string) wire.Conditions {
	g := &q.Groups[0]
	c.Traits = slices.Concat(c.Traits, g.Traits)
	c.AnyTraits = slices.Concat(c.AnyTraits, g.AnyTraits)
	c.Forbidden = slices.Concat(c.Forbidden, g.Forbidden)
	c.Aggregates = slices.Concat(c.Aggregates, g.Aggregates)
	c.AnyAggregates = slices.Concat(c.AnyAggregates, g.AnyAggregates)
	c.NotAggregates = slices.Concat(c.NotAggregates, g.NotAggregates)
	c.RootTraits = slices.Concat(c.RootTraits, q.RootTraits)
	c.RootForbidden = slices.Concat(c.RootForbidden, q.RootForbidden)
	c.Below = cmp.Or(q.Below, c.Below)
	if q.GPUs != nil && class == gpu.Class {
		old := cmp.Or(c.GPUs, &wire.GPUConditions{})
		c.GPUs = &wire.GPUConditions{Model: cmp.Or(q.GPUs.Model, old.Model), MemoryMiB: cmp.Or(q.GPUs.MemoryMiB, old.MemoryMiB), OneModel: old.OneModel}
	}
	return c
}

// require replaces the claim in args[0] with itself. change returns the new conditions of each allocation that the other
// arguments select.
func require(ctx context.Context, s *session.Session, args []string, change func(c wire.Conditions, class string) wire.Conditions) error {
	id, err := consumerUUID(ctx, s, args[0])
	if err != nil {
		return err
	}
	c, err := s.Consumer(ctx, id)
	if err != nil {
		return err
	}
	if c.LeaseSeconds != 0 {
		return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: fmt.Errorf("%s has a lease, so only its holder can change it", args[0])}
	}
	names := lookup.Names(ctx, s.Client, nil, lookup.ProvidersOf(c)...)
	for _, arg := range args[1:] {
		provider, classes, hasProvider := cutProvider(arg)
		for _, class := range s.Terms.Resolve(ctx, "class", strings.Split(strings.ToUpper(classes), ",")) {
			matches := false
			for i := range c.Allocations {
				a := &c.Allocations[i]
				isOther := hasProvider && provider != a.Provider && provider != names.Name(a.Provider)
				if isOther || a.Resources[class] == 0 {
					continue
				}
				if a.Conditions == nil {
					a.Conditions = map[string]wire.Conditions{}
				}
				a.Conditions[class], matches = change(a.Conditions[class], class), true
			}
			if !matches {
				return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: fmt.Errorf("%s has nothing that matches %q", args[0], arg)}
			}
		}
	}
	// With the owner named, the cluster refuses a colleague, who would otherwise take the claim over.
	claim := wire.ConsumerClaim{UUID: id, Allocations: c.Allocations}
	if !slices.Contains(c.Unset, "user") {
		claim.User = c.User
	}
	return writeIfChanged(ctx, s, wire.Txn{
		Preconditions: []wire.Precondition{{ConsumerGeneration: &wire.ConsumerGeneration{Consumer: id, Generation: c.Generation}}},
		Ops:           []wire.Op{{Claim: &wire.Claim{Consumers: []wire.ConsumerClaim{claim}}}},
	})
}

// writeIfChanged applies txn unless it changes no condition. So the command is safe to repeat, without a request ID.
func writeIfChanged(ctx context.Context, s *session.Session, txn wire.Txn) error {
	isOther := func(c wire.Change) bool { return c.Kind != "conditions" }
	result, err := s.Txn(client.WithDryRun(ctx), txn)
	if err == nil && !isDryRun(s) && len(slices.DeleteFunc(slices.Clone(result.Changes), isOther)) > 0 {
		result, err = s.Txn(ctx, txn)
	}
	result.DryRun = isDryRun(s)
	result.Changes = slices.DeleteFunc(result.Changes, isOther)
	s.UndoCommand = new("")
	return s.ShowResult(result, err)
}
