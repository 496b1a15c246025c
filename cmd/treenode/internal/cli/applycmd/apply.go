package applycmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

const farmSyntax = "  providers:\n  - name: rack-1\n    children:\n    - name: host-1\n      traits: [COMPUTE_NODE]    # this is one machine\n" +
	"      inventories: {VCPU: 64, MEMORY_MB: 512GiB}\n      aggregates: [licences]\n      children:\n" +
	"      - {name: host-1-gpu-0, inventories: {PGPU: 1}}\n      - {name: host-1-gpu-1, inventories: {PGPU: 1}}"

const farmFileHelp = "A provider is known by its name, or by its uuid, and stands below the one that has it among its children, or\n" +
	"below its parent. An inventory is an amount, or {total: 64, reserved: 2, allocation_ratio: 4}. What \"provider populate\"\n" +
	"reads is read here too.\n\n" + farmSyntax

// applyFlags holds the flags of apply and diff.
type applyFlags struct {
	paths    []string
	prune    bool
	yes      bool
	exitCode bool
}

// NewApply returns the "apply" command.
func NewApply() *cobra.Command {
	var a applyFlags
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Make the trees as a file has them, and leave the rest alone",
		Long: "Make providers as a YAML or JSON file has them, in one step: what is missing is added, what differs is changed.\n" +
			"What the file does not name stays as it is, and is listed; --prune removes it, after it has shown what goes.\n" +
			"\"treenode diff\" only shows.\n\n" + farmFileHelp,
		Example: "  treenode apply -f farm.yaml\n  treenode apply -f farm.yaml --prune\n  generate | treenode apply -f - --dry-run",
		Args:    cobra.NoArgs,
		RunE:    remote.Run(func(ctx context.Context, s *remote.Session, _ []string) error { return apply(ctx, s, a) }),
	}
	cmdutil.AddFilesFlag(cmd, &a.paths)
	cmd.Flags().BoolVar(&a.prune, "prune", false, "also remove what the file leaves out, of its providers and below them")
	cmd.Flags().BoolVar(&a.yes, "yes", false, "don't ask before something is removed")
	return remote.AddFlags(remote.AddMutationFlags(cmd))
}

// NewDiff returns the "diff" command.
func NewDiff() *cobra.Command {
	var a applyFlags
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Show what \"treenode apply\" would change",
		Long:  "Show what \"treenode apply\" would change, and change nothing.\n\n" + farmFileHelp,
		Example: "  treenode diff -f farm.yaml\n  treenode diff -f farm.yaml --prune      # and what it would remove\n" +
			"  treenode diff -f farm.yaml --exit-code  # 1 if there is a difference",
		Args: cobra.NoArgs,
		RunE: remote.Run(func(ctx context.Context, s *remote.Session, _ []string) error { return diff(ctx, s, a) }),
	}
	cmdutil.AddFilesFlag(cmd, &a.paths)
	cmd.Flags().BoolVar(&a.prune, "prune", false, "show also what the file leaves out, and --prune would remove")
	cmd.Flags().BoolVar(&a.exitCode, "exit-code", false, "end with exit code 1 if there is a difference")
	return remote.AddFlags(cmd)
}

// apply changes the cluster to match the files.
func apply(ctx context.Context, s *remote.Session, a applyFlags) error {
	f, txn, err := loadFarm(ctx, s, a)
	if err != nil {
		return err
	}
	if len(txn.Ops) == 0 {
		return printUnchanged(s, f)
	}
	dry := s.Cmd.Flags().Lookup("dry-run").Value.String() == "true"
	if a.prune && !dry && !a.yes {
		if err := confirmRemoval(ctx, s, txn); err != nil {
			return err
		}
	}
	result, err := sendInSteps(ctx, s, txn)
	if s.Format == "table" {
		result.Created = nil // the changes already list them by name
	}
	if err := s.ShowResult(result, err); err != nil {
		return err
	}
	if err := printUnmarked(s, f); err != nil {
		return err
	}
	return printKept(s, f)
}

func diff(ctx context.Context, s *remote.Session, a applyFlags) error {
	f, txn, err := loadFarm(ctx, s, a)
	if err != nil {
		return err
	}
	if len(txn.Ops) == 0 {
		return printUnchanged(s, f)
	}
	result, err := sendInSteps(client.WithDistinctNames(client.WithDryRun(ctx)), s, txn)
	if err := s.ShowResult(result, err); err != nil {
		return err
	}
	if err := printKept(s, f); err != nil {
		return err
	}
	if a.exitCode && len(result.Changes) > 0 {
		return &cmdutil.CodeError{cmdutil.ExitFailure, fmt.Errorf("%s differs from what is there", fileName(s, strings.Join(a.paths, ", ")))}
	}
	return nil
}

// loadFarm reads the files and returns the transaction that makes the cluster match them.
func loadFarm(ctx context.Context, s *remote.Session, a applyFlags) (*Farm, wire.Txn, error) {
	f := &Farm{Session: s, tree: client.NewTree(s.Client), prune: a.prune, inFile: map[string]bool{}, aggregates: map[string]string{},
		oldNames: map[string]string{}, missing: map[string]bool{}, removed: map[string]bool{}}
	if len(a.paths) == 0 {
		a.paths = []string{""} // ReadFile reports the missing flag
	}
	for _, path := range a.paths {
		if err := f.Read(path); err != nil {
			return nil, wire.Txn{}, err
		}
	}
	if err := f.reconcile(ctx); err != nil {
		return nil, wire.Txn{}, err
	}
	s.GeneratedOps, s.Locate = true, f.locate
	for name, id := range f.aggregates {
		s.Names[id] = name
	}
	txn := f.tree.Diff(client.CreateMissing())
	var named []wire.Op // first, so that a rerun after an interruption finds them
	for _, name := range f.newAggregates {
		named = append(named, wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: f.aggregates[name], Name: name}})
	}
	txn.Ops = append(named, txn.Ops...)
	return f, txn, nil
}

func fileName(s *remote.Session, path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// printUnchanged reports that the file changes nothing.
func printUnchanged(s *remote.Session, f *Farm) error {
	err := s.Show(wire.Result{}, func(out io.Writer) error {
		text := "Nothing to change: all is as the file has it.\n"
		if len(f.kept)+len(f.unspecified) > 0 {
			text = "The file changes nothing. There is more than it has:\n"
		}
		_, err := io.WriteString(out, text)
		return err
	})
	if err != nil {
		return err
	}
	return printKept(s, f)
}

// maxKeptListed limits each list that printKept prints.
const maxKeptListed = 10

// printKept lists what the cluster has and the file does not name.
func printKept(s *remote.Session, f *Farm) error {
	if s.Format != "table" {
		return nil
	}
	var b strings.Builder
	for _, part := range []struct {
		header string
		all    []string
	}{
		{"Left as it is, since the file does not name it (--prune removes it):", f.kept},
		{"Kept in any case, since the file says nothing of the kind:", f.unspecified},
	} {
		if len(part.all) == 0 {
			continue
		}
		b.WriteString(part.header + "\n")
		for i, what := range part.all {
			if i == maxKeptListed {
				fmt.Fprintf(&b, "  and %d more\n", len(part.all)-i)
				break
			}
			b.WriteString("  " + what + "\n")
		}
	}
	if _, err := io.WriteString(s.Cmd.OutOrStdout(), b.String()); err != nil {
		return err
	}
	return render.Notes(s.Cmd.OutOrStdout(), f.notes)
}

// confirmRemoval shows a dry run and asks for confirmation, if txn removes anything.
func confirmRemoval(ctx context.Context, s *remote.Session, txn wire.Txn) error {
	if !slices.ContainsFunc(txn.Ops, isRemoval) {
		return nil
	}
	if !render.IsTerminal(s.Cmd.OutOrStdout()) {
		return cmdutil.Usagef("prune: it would remove something (treenode diff --prune shows it), and nobody can be asked here: add --yes")
	}
	if err := s.ShowResult(sendInSteps(client.WithDryRun(ctx), s, txn)); err != nil {
		return err
	}
	if s.Confirm("Do it?") {
		return nil
	}
	return &cmdutil.CodeError{cmdutil.ExitFailure, fmt.Errorf("nothing was changed")}
}

// isRemoval reports whether o removes something.
func isRemoval(o wire.Op) bool {
	return o.RemoveProvider != nil || o.RemoveInventories != nil || o.RemoveTraits != nil || o.RemoveAggregates != nil || o.RemoveResources != nil
}
