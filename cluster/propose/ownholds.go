package propose

import (
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// A caller whose only permission is tree.WriteHolds is restricted by the outcome of its change. The
// leader adds the precondition tree.OwnHolds to each command of such a caller, whichever node received
// the request, so the state machine decides in log order: a claim that follows a cordon in the log is
// rejected, even if it was sent or chosen earlier.

// restricted reports whether the caller may change only its project's holds, or only its own.
func (s *source) restricted() bool {
	return s != nil && (s.logged.Action == tree.WriteHolds || s.logged.Action == tree.WriteOwnClaims)
}

// withOwnHolds returns cmd with the tree.OwnHolds or tree.OwnClaims precondition for the caller.
func (s *source) withOwnHolds(cmd fsm.Command) fsm.Command {
	own := tree.Precondition{Kind: tree.OwnHolds, Project: s.logged.Project, User: s.logged.User}
	if s.logged.Action == tree.WriteOwnClaims {
		own.Kind = tree.OwnClaims
	}
	cmd.Txn.Preconditions = append(slices.Clip(cmd.Txn.Preconditions), own)
	return cmd
}

// restrict returns the bytes that the leader proposes for cmd: encoded itself, or cmd with the
// tree.OwnHolds precondition if the caller is restricted.
//
// While some member cannot decode the precondition, the leader checks it against its current state
// instead, and returns errs.Forbidden if it fails. That check misses only a cordon that is being
// committed at the same moment.
func (pr *Proposer) restrict(ctx context.Context, cmd fsm.Command, encoded []byte, from *source) ([]byte, error) {
	if !from.restricted() {
		return encoded, nil
	}
	view := pr.View()
	if view.Executed(cmd.RequestID, encoded) { // a retry of a request from before the upgrade
		return encoded, nil
	}
	cmd = from.withOwnHolds(cmd)
	restricted, _, err := pr.encode(cmd)
	if err == nil && from.respectsQueue() {
		if err := pr.CommandRead(ctx, cmd, restricted); err != nil {
			return nil, err
		}
		return restricted, pr.checkReservations(ctx, cmd, restricted)
	}
	if err != nil || pr.Level() >= fsm.LevelOwnHolds || view.Executed(cmd.RequestID, restricted) {
		return restricted, err
	}
	return encoded, pr.checkOwnHolds(cmd)
}

// restrictChosen is like restrict for a choice, which is never a retry. If the state machine rejects
// the choice because of the restriction, a cordon was committed first, and the next attempt avoids the
// cordoned provider.
func (pr *Proposer) restrictChosen(cmd fsm.Command, req *chooseRequest) (fsm.Command, error) {
	if !req.source.restricted() {
		return cmd, nil
	}
	restricted := req.source.withOwnHolds(cmd)
	if pr.Level() < fsm.LevelOwnHolds {
		return cmd, pr.checkOwnHolds(restricted)
	}
	if r := &req.question.Choice.Request; r.Rules == candidates.PerClass && !r.InService { // ignores cordons: it would choose the same again
		return restricted, pr.checkOwnHolds(restricted)
	}
	return restricted, nil
}

// checkOwnHolds returns errs.Forbidden if cmd violates its restriction in the current state. Other
// rejections are left to the state machine, which records them under the request ID.
func (pr *Proposer) checkOwnHolds(cmd fsm.Command) error {
	_, _, err := pr.View().Tree.Apply(pr.Now(), cmd.Txn, nil)
	if refused, ok := errors.AsType[*tree.Error](err); ok && refused.Code == tree.CodeForbidden {
		return errs.New(errs.Forbidden, nil, "%s", refused.Message)
	}
	return nil
}
