package write

import (
	"cmp"
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/machinemark"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/wire"
)

// A candidate of the Placement API may combine any providers of a tree, so each of Nova's hosts must be a root.
// The state machine can't enforce that, because it must apply stored logs as before. A concurrent change can
// therefore get past this check, as can the Placement API. "treenode doctor" reports the result.

// executeNovaSafe is like execute, but rejects a transaction after which one of Nova's hosts is below
// another provider. A host that was there before may stay, and may be changed. txn is t, converted.
func executeNovaSafe(c *rest.Call, t wire.Txn, txn tree.Txn, dryRun bool) (fsm.Result, error) {
	if t.AllowNestedNovaHosts || !slices.ContainsFunc(t.Ops, changesPlaceOrKind) {
		return execute(c, txn, dryRun)
	}
	if dryRun {
		result, err := DryRun(c, txn)
		return result, cmp.Or(err, nestedNovaHostError(result.Touched))
	}
	if err := checkNovaHosts(c, txn); err != nil {
		return fsm.Result{}, err
	}
	return execute(c, txn, false)
}

// changesPlaceOrKind reports whether an operation can give a provider a parent, or make it one of Nova's hosts.
// A new provider has no traits, so creating it can't.
func changesPlaceOrKind(op wire.Op) bool {
	return op.MoveProvider != nil || op.Populate != nil || op.SetTraits != nil || op.AddTraits != nil ||
		op.SetInventories != nil || op.PutInventories != nil || op.Reshape != nil
}

func checkNovaHosts(c *rest.Call, txn tree.Txn) error {
	if needed, err := needsTrial(c, txn.Ops); err != nil || !needed {
		return err
	}
	trial, err := preview(c, txn) // a write must not wait for other callers' dry runs
	if err != nil {
		return err
	}
	rejected := nestedNovaHostError(trial.Touched)
	if rejected == nil {
		return nil
	}
	view, err := c.Node.Read(c.Context(), cluster.Session, trial.Index)
	if err != nil || !view.IsUnusedID(c.RequestID) { // a repeated request gets its first result
		return err
	}
	return rejected
}

// needsTrial reports whether the operations may concern one of Nova's hosts. A trial costs as much as the transaction,
// so others are spared it. In a cluster without Nova, they don't wait for the current state either.
func needsTrial(c *rest.Call, ops []tree.Op) (bool, error) {
	if slices.ContainsFunc(ops, movesOrMarks) {
		return true, nil
	}
	view, err := c.Node.Read(c.Context(), cluster.Stale, 0)
	if err != nil || !hasNovaTraits(view.Tree) {
		return false, err
	}
	view, err = c.Node.Read(c.Context(), cluster.Linearizable, 0)
	if err != nil {
		return false, err
	}
	for _, op := range ops {
		for target := range tree.Targets(op) {
			if target.Noun != tree.ProviderTarget {
				continue
			}
			if p, exists := view.Tree.Find(target.Ref); exists && slices.ContainsFunc(p.Traits(), machinemark.IsNovaHostTrait) {
				return true, nil
			}
		}
	}
	return false, nil
}

// movesOrMarks reports whether an operation needs a trial even if this node knows of none of Nova's hosts.
// A move does, because the node may be behind.
func movesOrMarks(op tree.Op) bool {
	switch op := op.(type) {
	case tree.MoveProvider:
		return !op.Parent.IsZero()
	case tree.ChangeTraits:
		return slices.ContainsFunc(op.Traits, machinemark.IsNovaHostTrait)
	case tree.Populate:
		return slices.ContainsFunc(op.Providers, func(p tree.PopulateProvider) bool {
			return p.Traits != nil && slices.ContainsFunc(*p.Traits, machinemark.IsNovaHostTrait)
		})
	}
	return false
}

// hasNovaTraits reports whether any provider has a trait of Nova's hosts.
func hasNovaTraits(s *tree.State) (found bool) {
	for _, prefix := range machinemark.NovaTraitPrefixes {
		s.EachTraitWithPrefix(prefix, func(name string, number uint32) {
			found = found || (machinemark.IsNovaHostTrait(name) && s.IndexOfTrait(number).Len() > 0)
		})
	}
	return found
}

func isNestedNovaHost(p tree.Provider) bool {
	return p.Exists() && !p.IsRoot() && machinemark.IsNovaHost(p.Traits(), p.HasClass("VCPU"))
}

// nestedNovaHostError returns the error for the first of Nova's hosts that a transaction has put below another
// provider, or nil. touched is nil if the transaction was rejected for another reason.
func nestedNovaHostError(touched *tree.Touched) error {
	if touched == nil {
		return nil
	}
	for before, host := range touched.Providers() {
		if !isNestedNovaHost(host) || (isNestedNovaHost(before) && before.ParentNumber() == host.ParentNumber()) {
			continue
		}
		parent, _ := host.Parent()
		traits := host.Traits()
		trait := traits[slices.IndexFunc(traits, machinemark.IsNovaHostTrait)]
		e := apierr.New(wire.CodeManagedByNova, "", "%q has the traits of one of Nova's hosts, so it can't be below %q: Nova treats each tree as one machine, "+
			"and could give a server the CPUs of one host and the memory of another; make it a root, and group hosts with an aggregate; "+
			"if Nova does not manage it, use a custom trait in place of %s",
			apierr.Excerpt(host.Name()), apierr.Excerpt(parent.Name()), apierr.Excerpt(trait))
		e.Reason, e.Value = wire.ReasonNestedNovaHost, host.Name()
		return e
	}
	return nil
}
