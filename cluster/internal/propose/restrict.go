package propose

import (
	"context"

	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// restricted reports whether the caller may change only its project's holds, or only its own.
func (s *source) restricted() bool {
	return s != nil && (&tree.Caller{Action: s.logged.Action}).Confined()
}

// check returns an error if the leader must not propose cmd, whose encoding is encoded.
func (pr *Proposer) check(ctx context.Context, cmd fsm.Command, encoded []byte, from *source) error {
	if cmd.IsMarker() { // a marker changes nothing, and is found by its bytes
		return nil
	}
	if err := pr.checkRemoval(cmd); err != nil { // first, because checkMemory may try cmd
		return err
	}
	if err := pr.checkMemory(cmd, from); err != nil {
		return err
	}
	if from.restricted() {
		if !pr.View().IsUnusedID(cmd.RequestID) { // the state machine repeats the result, or rejects the ID
			return nil
		}
		if err := pr.checkJobIDs(ctx, from, nil, cmd.Txn.Ops...); err != nil {
			return err
		}
		cmd.Txn.Caller = from.logged.Caller()
	}
	return pr.checkReservations(ctx, cmd, encoded, from)
}
