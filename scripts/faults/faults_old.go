package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

func oldFaults() []fault {
	return []fault{{
		name:    "old-directory",
		summary: "the directories of as many nodes as the leader needs are restored from old copies, while the leader is down and the other nodes lag",
		needs:   stage.Network, bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp}, inject: restoreOldCopies,
	}, {
		name:    "any-old-directory",
		summary: "a directory is copied, as a voter or not; members change; any copy is put back, at the same or a new address, while the other nodes lag or are down",
		spare:   2, flag: "exit-when-removed", bounds: bounds{writeGap: restartBounds.writeGap, catchUp: rebuildBounds.catchUp}, inject: restoreAnyCopy,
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

// restoreAnyCopy copies a directory, changes the members, and puts back one of the run's copies.
func restoreAnyCopy(ctx context.Context, r *run, record recordFunc) error {
	changes := []func(context.Context, *run, recordFunc) error{transferLeader, replaceNode, removeLeader, growShrink, changeMembers, replaceMachines}
	for _, step := range []func(context.Context, *run, recordFunc) error{copyDirectory, changes[r.rng.IntN(len(changes))]} {
		before := len(r.injections)
		if err := step(ctx, r, record); err != nil {
			return err
		}
		if err := r.recover(ctx, r.injections[before:]); err != nil {
			return err
		}
	}
	copied := slices.DeleteFunc(r.fleet.Members(), func(node int) bool { return len(r.copies[node]) == 0 })
	if len(copied) == 0 {
		return nil // the copied nodes have left the cluster
	}
	node := r.pickNodes(copied, 1)[0]
	return r.putBack(ctx, record, node, r.copies[node][r.rng.IntN(len(r.copies[node]))])
}

// copyDirectory copies the directory of a member. Half of the time, that is a non-voter for the moment.
func copyDirectory(ctx context.Context, r *run, record recordFunc) error {
	node, nonVoter := r.pickNodes(r.fleet.Members(), 1)[0], r.rng.IntN(2) == 0
	record(false, "the directory of %s is copied; as a non-voter: %t", r.fleet.Name(node), nonVoter)
	if nonVoter {
		program, env := r.programOf(node)
		if err := errors.Join(r.fleet.Stop(ctx, node), r.fleet.StartWith(node, program, append(env, "TREENODE_NONVOTER=true")...)); err != nil {
			return err
		}
		err := stage.Until(ctx, stage.WaitTimeout, func() error {
			m, err := r.memberOf(client.WithEndpoint(ctx, r.fleet.Endpoint(node)), node, "")
			if err == nil && m.Role == "voter" {
				err = fmt.Errorf("%s still votes", m.ID)
			}
			return err
		})
		if err != nil {
			return &unhealthyError{err}
		}
	}
	to, err := os.MkdirTemp(r.dir, "copy")
	if err != nil {
		return err
	}
	if err := errors.Join(r.fleet.Kill(node), os.CopyFS(to, os.DirFS(r.fleet.DataDir(node))), r.start(node)); err != nil {
		return err
	}
	if r.copies == nil {
		r.copies = map[int][]string{}
	}
	r.copies[node] = append(r.copies[node], to)
	return r.awaitVoter(ctx, node, "")
}

// putBack starts a node on a copy of its directory, together with only those nodes that have missed the
// latest writes. They would be a majority if the copy were allowed to vote.
func (r *run) putBack(ctx context.Context, record recordFunc, node int, copied string) error {
	m, err := r.memberOf(ctx, node, "")
	if err != nil {
		return &unhealthyError{err}
	}
	rest, move := others(r.fleet.Members(), []int{node}), r.rng.IntN(2) == 0
	behind := r.pickNodes(rest, len(rest)/2)
	ahead := others(rest, behind)
	record(true, "%v behind, %v down, %s restored from an old copy; at a new address: %t", r.names(behind), r.names(ahead), m.RaftID, move)
	if err := r.fleet.Kill(behind...); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 1500*time.Millisecond, 2500*time.Millisecond); err != nil {
		return err
	}
	err = errors.Join(r.fleet.Kill(append([]int{node}, ahead...)...), r.fleet.Wipe(node), os.CopyFS(r.fleet.DataDir(node), os.DirFS(copied)))
	if err == nil && move {
		err = r.fleet.Move(node)
	}
	if err != nil {
		return err
	}
	if err := r.start(append(behind, node)...); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 2*time.Second, 4*time.Second); err != nil {
		return err
	}
	r.markHealed()
	if err := r.start(ahead...); err != nil {
		return err
	}
	if err := r.awaitVoter(ctx, node, m.RaftID); err != nil {
		return err
	}
	for _, other := range rest { // it may have lost its vote while the node was being rebuilt
		if err := r.awaitVoter(ctx, other, ""); err != nil {
			return err
		}
	}
	return nil
}
