package applycmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/transport/wire"
)

// sendInSteps sends a transaction, split into steps if it has too many operations. Each step is
// atomic, and an interrupted command can be rerun. A dry run covers only the first step.
func sendInSteps(ctx context.Context, s *remote.Session, all wire.Txn) (wire.Result, error) {
	steps := splitTxn(all, wire.OpsPerTxnMax)
	if len(steps) == 1 {
		return sendTxn(ctx, s, all)
	}
	var total wire.Result
	done := 0
	for i, step := range steps {
		result, err := sendTxn(ctx, s, step)
		if err != nil {
			if i > 0 {
				s.PartialResult = fmt.Sprintf("%d of %d operations are done; the same command does the rest.", done, len(all.Ops))
			}
			return result, err
		}
		done += len(step.Ops)
		result.Changes, result.MoreChanges = append(total.Changes, result.Changes...), total.MoreChanges+result.MoreChanges
		result.Created = append(total.Created, result.Created...)
		total = result
		s.StopProgress()
		if total.DryRun {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "These are the first %d of %d operations.\n", done, len(all.Ops))
			return total, nil
		}
		fmt.Fprintf(s.Cmd.ErrOrStderr(), "%d of %d operations are done.\n", done, len(all.Ops))
		if ctx, err = withNewRequestID(ctx); err != nil { // each step is a separate request
			return total, err
		}
	}
	return total, nil
}

// sendTxn sends txn and, if it is rejected, records the file position of the failing operation.
func sendTxn(ctx context.Context, s *remote.Session, txn wire.Txn) (wire.Result, error) {
	result, err := s.Txn(ctx, txn)
	if e, ok := errors.AsType[*client.Error](err); ok && s.Locate != nil {
		var i int
		if _, err := fmt.Sscanf(e.Field, "ops[%d]", &i); err == nil && i >= 0 && i < len(txn.Ops) {
			s.Location = s.Locate(providersOfOp(txn.Ops[i])[0])
		}
	}
	return result, err
}

func withNewRequestID(ctx context.Context) (context.Context, error) {
	id, err := client.NewRequestID()
	if err != nil {
		return ctx, err
	}
	return client.WithRequestID(ctx, id), nil
}

// splitTxn splits a transaction into steps of at most maxOps. A provider's preconditions go with
// the first step that touches it, since that step changes its generation.
func splitTxn(all wire.Txn, maxOps int) []wire.Txn {
	if len(all.Ops) <= maxOps {
		return []wire.Txn{all}
	}
	first := map[string]int{} // the first step that touches each provider
	var steps []wire.Txn
	for i := 0; i < len(all.Ops); i += maxOps {
		step := wire.Txn{Ops: all.Ops[i:min(i+maxOps, len(all.Ops))]}
		for _, o := range step.Ops {
			for _, p := range providersOfOp(o) {
				if _, known := first[p]; !known {
					first[p] = len(steps)
				}
			}
		}
		steps = append(steps, step)
	}
	for _, p := range all.Preconditions {
		at := 0
		switch {
		case p.ProviderGeneration != nil:
			at = first[p.ProviderGeneration.Provider]
		case p.ProviderParent != nil:
			at = first[p.ProviderParent.Provider]
		case p.ProviderAbsent != nil:
			at = first[*p.ProviderAbsent]
		}
		steps[at].Preconditions = append(steps[at].Preconditions, p)
	}
	return steps
}

// providersOfOp returns the references by which preconditions may name the provider that o creates
// or changes.
func providersOfOp(o wire.Op) []string {
	if c := o.CreateProvider; c != nil {
		return []string{c.UUID, c.Name}
	}
	return []string{providerOf(o)}
}

func providerOf(o wire.Op) string {
	switch {
	case o.RemoveProvider != nil:
		return o.RemoveProvider.Provider
	case o.RenameProvider != nil:
		return o.RenameProvider.Provider
	case o.MoveProvider != nil:
		return o.MoveProvider.Provider
	case o.PutInventories != nil:
		return o.PutInventories.Provider
	case o.RemoveInventories != nil:
		return o.RemoveInventories.Provider
	case o.AddTraits != nil:
		return o.AddTraits.Provider
	case o.RemoveTraits != nil:
		return o.RemoveTraits.Provider
	case o.AddAggregates != nil:
		return o.AddAggregates.Provider
	case o.RemoveAggregates != nil:
		return o.RemoveAggregates.Provider
	case o.AddResources != nil:
		return o.AddResources.Provider
	case o.RemoveResources != nil:
		return o.RemoveResources.Provider
	}
	return ""
}
