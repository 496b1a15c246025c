package cluster

import (
	"context"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/gate"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// addNewerNames gives the cluster the standard names that this program knows and the
// state lacks, once every member reads how. This node leads until the context ends.
func (n *Node) addNewerNames(ctx context.Context) {
	names := tree.NewerNames()
	if n.config.newerNames != nil {
		names = *n.config.newerNames
	}
	for pause := gate.Pause; n.gate.Level() >= fsm.LevelRules; pause = min(2*pause, gate.PauseMax) {
		lacking := n.replica.View().Tree.LacksOf(names)
		if lacking.IsEmpty() {
			return
		}
		err := n.proposeOwn(ctx, lacking)
		if err == nil {
			n.log.Info("added standard names of newer releases", "classes", lacking.Classes, "traits", lacking.Traits)
			return
		}
		n.log.Warn("standard names of newer releases are not added yet", "error", err, "again", pause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// writeOwn puts an operation about who is silent into this node's log, or nowhere: Propose would
// pass it on to another leader, which may know better.
func (n *Node) writeOwn(op tree.Op) error {
	if n.gate.Level() < fsm.LevelCordons { // keepNewest sees to that
		return errs.New(errs.NotReady, nil, "not every member reads entries of level %d yet", fsm.LevelCordons)
	}
	id, err := n.RequestID()
	if err != nil {
		return err
	}
	command := fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{op}}}
	encoded, err := command.Encode()
	if err != nil {
		return errs.New(errs.Internal, err, "%s can't be encoded", op.Kind())
	}
	at, err := n.roster.Stamp()
	if err != nil {
		return err
	}
	_, err = n.replica.Append(fsm.EncodeBatch(at, [][]byte{encoded}))()
	return err
}

// writeHeartbeat is writeOwn for an empty entry.
func (n *Node) writeHeartbeat() error {
	at, err := n.roster.Stamp()
	if err != nil {
		return err
	}
	_, err = n.replica.Append(fsm.EncodeBatch(at, nil))()
	return err
}

// proposeOwn proposes an operation of the node itself. A refusal is an error.
func (n *Node) proposeOwn(ctx context.Context, op tree.Op) error {
	id, err := n.RequestID()
	if err != nil {
		return err
	}
	result, err := n.Propose(ctx, fsm.Command{RequestID: id, Txn: tree.Txn{Ops: []tree.Op{op}}})
	if err == nil && result.Refused != nil {
		return result.Refused
	}
	return err
}
