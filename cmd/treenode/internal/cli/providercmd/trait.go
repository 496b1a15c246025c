package providercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// nameList is the JSON output for a list of names.
type nameList struct {
	Names []string `json:"names"`
}

// NewTrait returns the "trait" command.
func NewTrait() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:     "trait",
		Short:   "Manage traits and assign them to providers",
		Example: "  treenode trait list node1\n  treenode trait create CUSTOM_GOLD\n  treenode trait add node1 CUSTOM_GOLD",
	}, traitList(),
		membershipCommand("trait", "replace", "Replace all traits of a provider", (*client.Client).SetTraits),
		traitAdd(),
		membershipCommand("trait", "remove", "Remove traits from a provider, without deleting the traits", (*client.Client).RemoveTraits),
		createNameCommand("trait", "CUSTOM_GOLD", "HW_CPU_X86_NEWER", (*client.Client).CreateTrait,
			func(name string) wire.StandardNames { return wire.StandardNames{Traits: []string{name}} }),
		nameCommand("delete NAME", "Delete a custom trait that no provider has", "treenode trait delete CUSTOM_GOLD", (*client.Client).RemoveTrait)))
}

// traitAdd returns the "trait add" command, which updates one or more providers atomically. Leading
// arguments that are not valid trait names are providers.
func traitAdd() *cobra.Command {
	cmd := membershipCommand("trait", "add", "Add traits to providers", (*client.Client).AddTraits)
	runSingle := cmd.RunE
	cmd.Use = "add PROVIDER... TRAIT..."
	cmd.Example += "\n  treenode trait add host-1 host-2 COMPUTE_NODE"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		n := 1
		for n < len(args) && !traitNamePattern.MatchString(args[n]) {
			n++
		}
		if n == 1 || n == len(args) || cmd.Flags().Changed("if-generation") {
			return runSingle(cmd, args)
		}
		return session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			var txn wire.Txn
			for _, p := range args[:n] {
				txn.Ops = append(txn.Ops, wire.Op{AddTraits: &wire.ChangeTraits{Provider: p, Traits: args[n:]}})
			}
			return s.ShowResult(s.Txn(ctx, txn))
		})(cmd, args)
	}
	return cmd
}

var traitNamePattern = lazyregexp.New(`^[A-Z0-9_]+$`)

func traitList() *cobra.Command {
	var custom bool
	cmd := &cobra.Command{
		Use:               "list [PROVIDER]",
		Short:             "List all traits, or those of a provider",
		Example:           "  treenode trait list --custom\n  treenode trait list node1",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completion.OneProvider,
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if len(args) == 0 {
				names, err := s.Traits(ctx)
				return showNames(s, names, custom, err)
			}
			p, err := s.Provider(ctx, args[0])
			return showNames(s, p.Traits, custom, err)
		}),
	}
	addCustomFlag(cmd, &custom)
	return cmd
}

func addCustomFlag(cmd *cobra.Command, custom *bool) {
	cmd.Flags().BoolVar(custom, "custom", false, "only custom names")
}

func showNames(s *session.Session, names []string, custom bool, err error) error {
	if err != nil {
		return err
	}
	if custom {
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "CUSTOM_") })
	}
	if names == nil {
		names = []string{}
	}
	return s.Show(nameList{names}, func(out io.Writer) error { return render.Names(out, names) })
}

// membershipCommand returns a command that replaces, adds or removes a provider's traits or
// aggregates.
func membershipCommand(kind, verb, short string, change func(*client.Client, context.Context, string, []string, ...client.WriteOption) (wire.Result, error)) *cobra.Command {
	example, minArgs := "CUSTOM_GOLD COMPUTE_NODE", 2
	if kind == "aggregate" {
		example = "6f9619ff-8b86-4011-b42d-00c04fc964ff"
	}
	use := verb + " PROVIDER " + strings.ToUpper(kind) + "..."
	if verb == "replace" {
		minArgs, use = 1, verb+" PROVIDER ["+strings.ToUpper(kind)+"...]"
	}
	var generation uint64
	cmd := &cobra.Command{
		Use:               use,
		Short:             short,
		Example:           "  treenode " + kind + " " + verb + " node1 " + example,
		Args:              cobra.MinimumNArgs(minArgs),
		ValidArgsFunction: completion.OneProvider,
	}
	cmd.RunE = session.Run(func(ctx context.Context, s *session.Session, args []string) error {
		values := args[1:]
		if kind == "aggregate" {
			var err error
			if values, err = resolveAggregates(ctx, s, values); err != nil {
				return err
			}
		} else {
			values = s.Terms.Resolve(ctx, "trait", values)
		}
		return s.ShowResult(change(s.Client, ctx, args[0], values, ifGeneration(cmd, generation)...))
	})
	if verb == "replace" {
		requireValuesOrNone(cmd, kind+"s")
	}
	addGenerationFlag(cmd, &generation)
	return session.AddMutationFlags(cmd)
}

// createNameCommand returns the command that creates a trait or class.
func createNameCommand(kind, custom, standard string, create func(*client.Client, context.Context, string) (wire.Result, error), names func(string) wire.StandardNames) *cobra.Command {
	cmd := nameCommand("create NAME", "Create a custom "+kind+" (CUSTOM_...), unless it exists",
		fmt.Sprintf("treenode %s create %s\n  treenode %[1]s create --standard %[3]s", kind, custom, standard), nil)
	isStandard := cmd.Flags().Bool("standard", false, "add NAME as a standard name from a newer OpenStack release; "+
		"administrators only, and permanent: standard names can't be deleted")
	cmd.RunE = session.Run(func(ctx context.Context, s *session.Session, args []string) error {
		if !*isStandard {
			return s.ShowResult(create(s.Client, ctx, args[0]))
		}
		add := names(args[0])
		return s.ShowResult(s.Txn(ctx, wire.Txn{Ops: []wire.Op{{AddStandardNames: &add}}}))
	})
	return cmd
}

// nameCommand returns a command that calls change with the name of a trait or class.
func nameCommand(use, short, example string, change func(*client.Client, context.Context, string) (wire.Result, error)) *cobra.Command {
	return session.AddMutationFlags(&cobra.Command{
		Use:     use,
		Short:   short,
		Example: "  " + example,
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			return s.ShowResult(change(s.Client, ctx, args[0]))
		}),
	})
}
