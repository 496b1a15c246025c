package applycmd

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

const farmSyntax = "  providers:\n  - name: rack-1\n    children:\n    - name: host-1\n      traits: [COMPUTE_NODE]    # this is one machine\n" +
	"      inventories: {VCPU: 64, MEMORY_MB: 512GiB}\n      aggregates: [licences]\n      children:\n" +
	"      - {name: host-1-gpu-0, inventories: {PGPU: 1}}\n      - {name: host-1-gpu-1, inventories: {PGPU: 1}}"

const farmFileHelp = "A provider is identified by its name, or by its uuid if it has one. To place it, list it under its parent's\n" +
	"children, or give its parent. An inventory is an amount, or {total: 64, reserved: 2, allocation_ratio: 4}. To number\n" +
	"its units, write {ids: [100-2099, 3000]} or {ids: [10.8.0.0/20], space: fra}. To have a thing cleaned or rested after each use, " +
	"add after_use: clean or after_use: 5m. Files for \"provider populate\" work too.\n\n" + farmSyntax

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
		Use:         "apply -f FILE",
		Annotations: map[string]string{session.OwnNameCheck: ""},
		Short:       "Create and update providers from a file",
		Long: "Add and change providers to match a YAML or JSON file.\n" +
			"Anything that the file omits is kept and listed; --prune removes it after confirmation.\n" +
			"\"treenode diff\" previews the change.\n\n" +
			"The whole file is checked before anything changes. The change is atomic up to 10,000 operations or 2 MiB: about\n" +
			"400 new hosts with eight GPUs. A larger one is made in steps that are cut only between machines, so after an\n" +
			"interruption every host is complete or untouched, and running the command again applies the rest.\n\n" + farmFileHelp,
		Example: "  treenode apply -f farm.yaml\n  treenode apply -f farm.yaml --prune\n  generate | treenode apply -f - --dry-run",
		Args:    cobra.NoArgs,
		RunE:    session.Run(func(ctx context.Context, s *session.Session, _ []string) error { return apply(ctx, s, a) }),
	}
	cmdutil.AddFilesFlag(cmd, &a.paths)
	cmd.Flags().BoolVar(&a.prune, "prune", false, "also remove what the file omits from its providers and their subtrees")
	cmd.Flags().BoolVar(&a.yes, "yes", false, "do not ask before removing or resetting anything")
	return session.AddFlags(session.AddMutationFlags(cmd))
}

// NewDiff returns the "diff" command.
func NewDiff() *cobra.Command {
	var a applyFlags
	cmd := &cobra.Command{
		Use:   "diff -f FILE",
		Short: "Show what \"treenode apply\" would change",
		Long:  "Show what \"treenode apply\" would change, and change nothing. The whole file is checked.\n\n" + farmFileHelp,
		Example: "  treenode diff -f farm.yaml\n  treenode diff -f farm.yaml --prune      # and what it would remove\n" +
			"  treenode diff -f farm.yaml --exit-code  # 1 if there is a difference",
		Args: cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error { return diff(ctx, s, a) }),
	}
	cmdutil.AddFilesFlag(cmd, &a.paths)
	cmd.Flags().BoolVar(&a.prune, "prune", false, "also show what --prune would remove")
	cmd.Flags().BoolVar(&a.exitCode, "exit-code", false, "exit with code 1 if there is a difference")
	return session.AddFlags(cmd)
}

// apply changes the cluster to match the files.
func apply(ctx context.Context, s *session.Session, a applyFlags) error {
	f, p, err := loadFarm(ctx, s, a)
	if err != nil {
		return err
	}
	if p.isEmpty() {
		return printUnchanged(s, f)
	}
	ctx = f.withNameCheck(ctx)
	dry := s.Cmd.Flags().Lookup("dry-run").Value.String() == "true"
	if a.prune && !dry && !a.yes {
		if err := confirmRemoval(ctx, s, p); err != nil {
			return err
		}
	}
	send := p.commit
	if dry {
		send = p.check
	}
	result, err := send(ctx, s)
	f.freeProviders()
	if s.Format == "table" {
		result.Created = nil // the changes already list them by name
	}
	if err := showResult(ctx, s, result, err); err != nil {
		return err
	}
	f.notes = append(f.unmarked, f.notes...)
	return printKept(s, f)
}

func diff(ctx context.Context, s *session.Session, a applyFlags) error {
	f, p, err := loadFarm(ctx, s, a)
	if err != nil {
		return err
	}
	if p.isEmpty() {
		return printUnchanged(s, f)
	}
	result, err := p.check(f.withNameCheck(ctx), s)
	f.freeProviders()
	if err := showResult(ctx, s, result, err); err != nil {
		return err
	}
	if err := printKept(s, f); err != nil {
		return err
	}
	if a.exitCode && len(result.Changes) > 0 {
		return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: fmt.Errorf("%s differs from the cluster", fileName(strings.Join(a.paths, ", ")))}
	}
	return nil
}

// showResult is like Session.ShowResult, but names the claims whose ids follow their range.
func showResult(ctx context.Context, s *session.Session, result wire.Result, err error) error {
	if s.Format != "json" && s.Format != "yaml" {
		s.LearnHolderNames(ctx, result.Changes)
	}
	return s.ShowResult(result, err)
}

// loadFarm reads the files and returns the plan that makes the cluster match them.
func loadFarm(ctx context.Context, s *session.Session, a applyFlags) (*Farm, *plan, error) {
	f := &Farm{Session: s, tree: client.NewTree(s.Client), prune: a.prune, inFile: map[string]bool{}, aggregates: map[string]string{},
		oldNames: map[string]string{}, missing: map[string]bool{}, removed: map[string]removedProvider{}}
	if len(a.paths) == 0 {
		a.paths = []string{""} // Read reports the missing flag
	}
	if err := f.readAll(ctx, a.paths); err != nil {
		return nil, nil, err
	}
	if err := f.reconcile(ctx); err != nil {
		return nil, nil, err
	}
	s.GeneratedOps, s.Locate = true, f.locate
	for name, id := range f.aggregates {
		s.Names[id] = name
	}
	f.existing, f.inFile = nil, nil // free their memory for the operations
	f.unmarked = f.unmarkedNotes()
	additions, err := f.takeAdditions(stepLimit)
	if err != nil {
		return nil, nil, err
	}
	txn := f.tree.Diff(client.CreateMissing(), client.IgnoreClaims())
	shareInventories(txn.Ops)
	named := make([]wire.Op, len(f.newAggregates))
	for i, name := range f.newAggregates {
		named[i].NameAggregate = &wire.NameAggregate{Aggregate: f.aggregates[name], Name: name}
	}
	txn.Ops = slices.Insert(txn.Ops, 0, slices.Concat(f.aggregateRenames, named)...)
	p, err := f.newPlan(txn, additions, stepLimit)
	f.tree = nil
	return f, p, err
}

// freeProviders makes room for printing a large result. That needs a few large blocks of memory,
// which cannot reuse the scattered space that the providers leave.
func (f *Farm) freeProviders() {
	const many = 10_000
	isLarge := len(f.Providers) > many
	f.Providers = nil
	if isLarge {
		debug.FreeOSMemory()
	}
}

func fileName(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// printUnchanged reports that the file changes nothing.
func printUnchanged(s *session.Session, f *Farm) error {
	err := s.Show(wire.Result{}, func(out io.Writer) error {
		text := "Nothing to change: the cluster matches the file.\n"
		if len(f.kept)+len(f.unspecified) > 0 {
			text = "The file changes nothing, but the cluster has items that the file does not list:\n"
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
func printKept(s *session.Session, f *Farm) error {
	if s.Format != "table" {
		return nil
	}
	var b strings.Builder
	for _, part := range []struct {
		header string
		all    []string
	}{
		{"Not in the file, and kept (--prune removes these):", f.kept},
		{"Not managed by the file, and kept even with --prune:", f.unspecified},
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
			b.WriteString("  " + treeview.Printable(what) + "\n")
		}
	}
	if _, err := io.WriteString(s.Cmd.OutOrStdout(), b.String()); err != nil {
		return err
	}
	notes := make([]string, min(len(f.notes), maxKeptListed))
	for i := range notes {
		notes[i] = treeview.Printable(f.notes[i])
	}
	if more := len(f.notes) - len(notes); more > 0 {
		notes = append(notes, fmt.Sprintf("and %d more", more))
	}
	return render.Notes(s.Cmd.OutOrStdout(), notes)
}

// confirmRemoval shows a dry run and asks for confirmation, if p removes or resets anything.
func confirmRemoval(ctx context.Context, s *session.Session, p *plan) error {
	if !p.farm.resets && !slices.ContainsFunc(p.all.Ops, isRemoval) {
		return nil
	}
	if !render.IsTerminal(s.Cmd.OutOrStdout()) {
		return cmdutil.Usagef("--prune: there is no terminal to confirm the removals: review them with \"treenode diff --prune\", then add --yes")
	}
	result, err := p.check(ctx, s)
	if err := showResult(ctx, s, result, err); err != nil {
		return err
	}
	if s.Confirm("Apply these changes?") {
		return nil
	}
	return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: fmt.Errorf("nothing was changed")}
}

// isRemoval reports whether o removes something.
func isRemoval(o wire.Op) bool {
	return o.RemoveProvider != nil || o.RemoveInventories != nil || o.RemoveTraits != nil || o.RemoveAggregates != nil || o.RemoveResources != nil
}
