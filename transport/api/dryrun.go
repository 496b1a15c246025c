package api

import (
	"slices"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// maxDryRuns limits concurrent dry runs. Each costs as much as a real transaction, but no log
	// serializes them.
	maxDryRuns = 2
	// maxChanges limits the changed values listed in one response.
	maxChanges = 10_000
)

// dryRun applies a transaction to the current state and discards the new state.
func (c *call) dryRun(txn tree.Txn) (fsm.Result, error) {
	select {
	case c.s.dryRunSlots <- struct{}{}:
		defer func() { <-c.s.dryRunSlots }()
	case <-c.r.Context().Done():
		return fsm.Result{}, reject(wire.CodeBusy, wire.ParamDryRun, "too many dry runs are in progress; try again")
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return fsm.Result{}, err
	}
	result := fsm.Result{Index: view.Index, Revision: view.Tree.Revision()}
	batch := view.Tree.Batch()
	if caller := c.caller(); view.Tree.Rules() >= tree.RulesFifth {
		txn.Caller = caller
	} else if caller.Confined() { // as the leader would propose it
		txn.Preconditions = append(slices.Clip(txn.Preconditions), caller.AsPrecondition())
	}
	effect, err := batch.Apply(c.s.node.Now(), txn, nil)
	if err != nil {
		rejected, ok := err.(*tree.Error) //nolint:errorlint // rejections are never wrapped
		if !ok {
			return fsm.Result{}, err
		}
		result.Refused = rejected
		return result, nil
	}
	result.Effect, result.Touched = effect, batch.Touched()
	return result, nil
}

// addChanges adds the changed values to resp, if they are still known.
func (c *call) addChanges(resp *wire.Result, result fsm.Result) {
	touched := result.Touched
	if touched == nil {
		touched = c.s.node.Changed(c.r.Context(), result.Index, c.requestID)
	}
	if touched == nil {
		return
	}
	resp.Changes = []wire.Change{}
	// A caller who may write claims but not read them must not see them here. Callers with
	// policy.WriteHolds change only their project's holds, which they may see.
	rights := c.s.rightsOf(c.out.identity)
	rights.consumers = rights.consumers || c.caller().Confined()
	for change := range touched.Changes() {
		if !rights.canSee(showChange(change)) {
			continue
		}
		if len(resp.Changes) == maxChanges {
			resp.MoreChanges++
			continue
		}
		resp.Changes = append(resp.Changes, showChange(change))
	}
}

func showChange(c tree.Change) wire.Change {
	return wire.Change{
		Kind: string(c.Kind), Provider: formatUUID(c.Provider), Name: c.Name, Consumer: formatUUID(c.Consumer),
		Class: c.Class, Field: c.Field, Before: c.Before, After: c.After,
	}
}

// formatUUID returns u as a string, or "" for the zero UUID.
func formatUUID(u tree.UUID) string {
	if u.IsZero() {
		return ""
	}
	return u.String()
}
