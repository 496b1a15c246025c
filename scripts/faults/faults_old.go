package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

func oldFaults() []fault {
	return []fault{{
		name:    "old-directory",
		summary: "the directories of as many nodes as the leader needs are restored from old copies, while the leader is down and the other nodes lag",
		needs:   stage.Network, bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp}, inject: restoreOldCopies,
	}}
}

// restoreOldCopies is like loseAcknowledgedState, but replaces directories with intact older copies:
// one in a three-node cluster, two in a five-node cluster.
func restoreOldCopies(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	behind := r.pickNodes(r.followers(leader), (len(r.fleet.Members())-1)/2)
	old := others(r.followers(leader), behind)
	servers := make([]string, len(old))
	for i, node := range old {
		m, err := r.memberOf(ctx, node, "")
		if err != nil {
			return &unhealthyError{err}
		}
		servers[i] = m.RaftID
		copied := r.fleet.DataDir(node) + ".copy"
		if err := errors.Join(os.RemoveAll(copied), r.fleet.Kill(node), os.CopyFS(copied, os.DirFS(r.fleet.DataDir(node))), r.start(node)); err != nil {
			return err
		}
		if err := r.awaitVoter(ctx, node, ""); err != nil {
			return err
		}
	}
	if leader, err = r.fleet.Leader(ctx); err != nil { // it may have moved meanwhile
		return err
	}
	if behind = others(r.followers(leader), old); len(behind) != (len(r.fleet.Members())-1)/2 {
		return nil // a copied node now leads, so the scenario does not apply
	}
	record(true, "%v behind, leader %s down, %v restored from old copies", r.names(behind), r.fleet.Name(leader), servers)
	if err := r.partition(behind, others(r.fleet.Members(), behind)); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 300*time.Millisecond, time.Second); err != nil {
		return err
	}
	if err := errors.Join(r.fleet.Kill(append([]int{leader}, old...)...), r.fleet.Join()); err != nil {
		return err
	}
	for _, node := range old {
		dir := r.fleet.DataDir(node)
		// Keep the newer directory for now, so that its inodes are not reused.
		if err := errors.Join(os.RemoveAll(dir+".newer"), os.Rename(dir, dir+".newer"), os.Rename(dir+".copy", dir)); err != nil {
			return err
		}
	}
	if err := r.start(old...); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 2*time.Second, 4*time.Second); err != nil {
		return err
	}
	r.markHealed()
	if err := r.start(leader); err != nil {
		return err
	}
	for i, node := range old {
		if err := errors.Join(r.awaitVoter(ctx, node, servers[i]), os.RemoveAll(r.fleet.DataDir(node)+".newer")); err != nil {
			return err
		}
	}
	return nil
}
