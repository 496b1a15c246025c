package providercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// NewAggregate returns the "aggregate" command.
func NewAggregate() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:   "aggregate",
		Short: "Group providers, such as those that share licences",
		Long: "List and change the aggregates of providers. An aggregate is a group of providers: one with the\n" +
			"trait MISC_SHARES_VIA_AGGREGATE shares what it has with the others.\n\n" +
			"An aggregate has a UUID, and may have a name. Use either.",
		Example: "  treenode aggregate create farm\n  treenode aggregate add node1 farm\n  treenode aggregate list",
	}, aggregateList(), aggregateCreate(), aggregateRename(),
		membershipCommand("aggregate", "replace", "Replace all aggregates of a provider", (*client.Client).SetAggregates),
		membershipCommand("aggregate", "add", "Add a provider to aggregates", (*client.Client).AddAggregates),
		membershipCommand("aggregate", "remove", "Remove a provider from aggregates", (*client.Client).RemoveAggregates)))
}

func aggregateList() *cobra.Command {
	return &cobra.Command{
		Use:               "list [PROVIDER]",
		Short:             "List all aggregates, or those that a provider is in",
		Example:           "  treenode aggregate list\n  treenode aggregate list node1",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completion.OneProvider,
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if len(args) == 1 {
				p, err := s.Provider(ctx, args[0])
				if err != nil {
					return err
				}
				return s.Show(nameList{append([]string{}, p.Aggregates...)}, func(out io.Writer) error {
					var rows []string
					for _, aggregate := range p.Aggregates {
						rows = append(rows, cmp.Or(p.AggregateNames[aggregate], aggregate))
					}
					return render.Names(out, rows)
				})
			}
			list := []wire.Aggregate{}
			for a, err := range s.Aggregates(ctx, "") {
				if err != nil {
					return err
				}
				list = append(list, a)
			}
			return s.Show(struct {
				Aggregates []wire.Aggregate `json:"aggregates"`
			}{list}, func(out io.Writer) error {
				var rows [][]string
				for _, a := range list {
					rows = append(rows, []string{render.OrDash(a.Name), a.UUID, render.Number(a.Providers)})
				}
				return render.Table(out, []string{"name", "uuid", "providers"}, rows)
			})
		}),
	}
}

func aggregateCreate() *cobra.Command {
	return session.AddMutationFlags(&cobra.Command{
		Use:     "create NAME",
		Short:   "Create a named aggregate",
		Example: "  treenode aggregate create farm",
		Args:    cobra.ExactArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			id, err := uuid.NewRandom()
			if err != nil {
				return err
			}
			// A retry must use the same UUID.
			s.RetryCommand = []string{"treenode", "aggregate", "rename", id.String(), args[0]}
			result, err := s.NameAggregate(ctx, id.String(), args[0])
			if err != nil {
				return err
			}
			return s.Show(struct {
				Aggregate string `json:"aggregate"`
				wire.Result
			}{id.String(), result}, func(out io.Writer) error {
				return render.Names(out, []string{"aggregate " + id.String()})
			})
		}),
	})
}

func aggregateRename() *cobra.Command {
	return session.AddMutationFlags(&cobra.Command{
		Use:     "rename AGGREGATE NAME",
		Short:   "Name or rename an aggregate",
		Example: "  treenode aggregate rename 6f9619ff-8b86-4011-b42d-00c04fc964ff farm",
		Args:    cobra.ExactArgs(2),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			found, err := resolveAggregates(ctx, s, args[:1])
			if err != nil {
				return err
			}
			// A retry cannot use the old name, which may be gone.
			s.RetryCommand = []string{"treenode", "aggregate", "rename", found[0], args[1]}
			return s.ShowResult(s.NameAggregate(ctx, found[0], args[1]))
		}),
	})
}

// resolveAggregates converts aggregate names or UUIDs to UUIDs.
func resolveAggregates(ctx context.Context, s *session.Session, refs []string) ([]string, error) {
	uuids := make([]string, len(refs))
	for i, ref := range refs {
		if _, err := uuid.Parse(ref); err == nil {
			uuids[i] = ref
			continue
		}
		for a, err := range s.Aggregates(ctx, ref) {
			if err != nil {
				return nil, err
			}
			uuids[i], s.Names[a.UUID] = a.UUID, ref
		}
		if uuids[i] == "" {
			return nil, unknownAggregateError(ctx, s, ref)
		}
	}
	return uuids, nil
}

// unknownAggregateError returns the error for an unknown aggregate name, with a suggestion.
func unknownAggregateError(ctx context.Context, s *session.Session, ref string) error {
	var names []string
	for a, err := range s.Aggregates(ctx, "") {
		if err != nil {
			break // suggest from the names seen so far
		}
		if a.Name != "" {
			names = append(names, a.Name)
		}
	}
	advice := cmdutil.DidYouMean(cmdutil.Nearest(ref, names))
	if advice == "" {
		advice = "to create it: " + s.WithConnection(phrase.ShellCommand("treenode aggregate create", []string{ref}))
	}
	return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: fmt.Errorf("no aggregate named %q; %s", ref, advice)}
}
