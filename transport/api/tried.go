package api

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// triesMax bounds the transactions that a node tries at once: each costs what it
	// would cost to execute, and nobody else waits for it.
	triesMax = 2
	// changesMax bounds the values that an answer tells.
	changesMax = 10_000
)

// try executes a transaction on the state as it is, and keeps nothing of it.
func (c *call) try(txn tree.Txn) (fsm.Result, error) {
	select {
	case c.s.tries <- struct{}{}:
		defer func() { <-c.s.tries }()
	case <-c.r.Context().Done():
		return fsm.Result{}, reject(wire.CodeBusy, wire.ParamDryRun, "others try their transactions")
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return fsm.Result{}, err
	}
	result := fsm.Result{Index: view.Index, Revision: view.Tree.Revision()}
	batch := view.Tree.Batch()
	effect, err := batch.Apply(c.s.node.Now(), c.restricted(txn), nil)
	if err != nil {
		refused, ok := err.(*tree.Error) //nolint:errorlint // refusals are never wrapped
		if !ok {
			return fsm.Result{}, err
		}
		result.Refused = refused
		return result, nil
	}
	result.Effect, result.Touched = effect, batch.Touched()
	return result, nil
}

// tellChanges adds what the change has changed, as far as that is known.
func (c *call) tellChanges(told *wire.Result, result fsm.Result) {
	touched := result.Touched
	if touched == nil {
		touched = c.s.node.Changed(c.r.Context(), result.Index, c.requestID)
	}
	if touched == nil {
		return
	}
	told.Changes = []wire.Change{}
	// Who may change claims, and not read them, does not read them here. Claims of the own
	// project that end are the caller's.
	rights := c.s.rightsOf(c.out.identity)
	rights.consumers = rights.consumers || c.action == policy.WriteHolds
	for change := range touched.Changes() {
		if !rights.may(showChange(change)) {
			continue
		}
		if len(told.Changes) == changesMax {
			told.MoreChanges++
			continue
		}
		told.Changes = append(told.Changes, showChange(change))
	}
}

func showChange(c tree.Change) wire.Change {
	return wire.Change{
		Kind: string(c.Kind), Provider: uuidText(c.Provider), Name: c.Name, Consumer: uuidText(c.Consumer),
		Class: c.Class, Field: c.Field, Before: c.Before, After: c.After,
	}
}

// uuidText is empty for the zero UUID.
func uuidText(u tree.UUID) string {
	if u.IsZero() {
		return ""
	}
	return u.String()
}
