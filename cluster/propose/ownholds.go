package propose

import (
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A caller that has only the right tree.WriteHolds is restricted by what its change results in.
// The leader adds the precondition tree.OwnHolds to each command of such a caller, whichever
// node took the request, so the state machine decides in the order of the log: a claim that
// comes after a cordon is refused, even if it was sent or chosen before.

// restricted reports whether the caller may change only its project's holds.
func (s *source) restricted() bool { return s != nil && s.logged.Action == tree.WriteHolds }

// withOwnHolds returns cmd with the restriction of its caller.
func (s *source) withOwnHolds(cmd fsm.Command) fsm.Command {
	own := tree.Precondition{Kind: tree.OwnHolds, Project: s.logged.Project, User: s.logged.User}
	cmd.Txn.Preconditions = append(slices.Clip(cmd.Txn.Preconditions), own)
	return cmd
}

// restrict returns the bytes that the leader proposes for cmd, whose own encoding is given.
//
// While some member can't read the precondition, the leader checks it on its current state
// instead, which misses only a cordon that is being committed at that moment. The error is
// then errs.Forbidden.
func (pr *Proposer) restrict(cmd fsm.Command, encoded []byte, from *source) ([]byte, error) {
	if !from.restricted() {
		return encoded, nil
	}
	view := pr.View()
	if view.Executed(cmd.RequestID, encoded) { // a retry of a request from before the upgrade
		return encoded, nil
	}
	cmd = from.withOwnHolds(cmd)
	restricted, _, err := pr.encode(cmd)
	if err != nil || pr.Level() >= fsm.LevelOwnHolds || view.Executed(cmd.RequestID, restricted) {
		return restricted, err
	}
	return encoded, pr.checkOwnHolds(cmd)
}

// restrictChosen is restrict for a choice, which is never a retry. If the state machine refuses
// the choice for its restriction, a cordon has overtaken it, and the next choice avoids that.
func (pr *Proposer) restrictChosen(cmd fsm.Command, a *asking) (fsm.Command, error) {
	if !a.source.restricted() {
		return cmd, nil
	}
	restricted := a.source.withOwnHolds(cmd)
	if pr.Level() < fsm.LevelOwnHolds {
		return cmd, pr.checkOwnHolds(restricted)
	}
	if r := &a.question.Choice.Request; r.Rules == candidates.PerClass && !r.InService { // ignores cordons: it would choose the same again
		return restricted, pr.checkOwnHolds(restricted)
	}
	return restricted, nil
}

// checkOwnHolds returns errs.Forbidden if the current state refuses cmd for its restriction.
// Any other refusal is left to the state machine, which remembers it under the request id.
func (pr *Proposer) checkOwnHolds(cmd fsm.Command) error {
	_, _, err := pr.View().Tree.Apply(pr.Now(), cmd.Txn, nil)
	if refused, ok := errors.AsType[*tree.Error](err); ok && refused.Code == tree.CodeForbidden {
		return errs.New(errs.Forbidden, nil, "%s", refused.Message)
	}
	return nil
}
