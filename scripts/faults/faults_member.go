package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

// leaveTimeout is how long a node may run on after it was removed from the
// cluster.
const leaveTimeout = 20 * time.Second

func memberFaults() []fault {
	return []fault{
		{name: "transfer-leader", summary: "leadership transferred to another node, three times", bounds: bounds{writeGap: 300 * time.Millisecond}, inject: transferLeader},
		{name: "replace-node", summary: "a node killed and its data removed; it rejoins", bounds: rebuildBounds, inject: replaceNode},
		{name: "remove-leader", summary: "the leader removed from the cluster; it rejoins", bounds: rebuildBounds, inject: removeLeader},
		{name: "grow-shrink", summary: "two nodes join, then any two are removed", spare: 2, inject: growShrink},
		{name: "change-members", summary: "members removed and replaced at random while others are down", spare: 1, flag: "exit-when-removed",
			bounds: rebuildBounds, inject: changeMembers},
		{name: "replace-machines", summary: "two machines are lost in turn, before or after new ones with other names join; the old ones are not removed", spare: 2,
			bounds: rebuildBounds, inject: replaceMachines},
		{name: "snapshot-install", summary: "a node that was down for 4 to 8 s gets a snapshot, as the log is short", flag: "snapshot-threshold",
			args: []string{"--snapshot-threshold", "200"}, inject: installSnapshot},
	}
}

// memberOf returns a node's entry in the cluster configuration, ignoring the entry whose Raft ID is
// except.
func (r *run) memberOf(ctx context.Context, node int, except string) (wire.Member, error) {
	c, err := r.fleet.Client.Members(ctx)
	if err != nil {
		return wire.Member{}, err
	}
	return r.memberIn(c.Members, node, except)
}

func (r *run) memberIn(members []wire.Member, node int, except string) (wire.Member, error) {
	for _, m := range members {
		if m.ID == r.fleet.Name(node) && m.RaftID != except {
			return m, nil
		}
	}
	return wire.Member{}, fmt.Errorf("%s is not a member", r.fleet.Name(node))
}

// rejoin wipes a stopped node, starts it, waits until it is a voter and removes its old entry.
func (r *run) rejoin(ctx context.Context, node int, old string) error {
	if err := r.fleet.Wipe(node); err != nil {
		return err
	}
	if err := r.start(node); err != nil {
		return err
	}
	r.fleet.Member[node] = true
	return r.awaitVoter(ctx, node, old)
}

// awaitVoter waits until a node that started without data is a voter, and removes its old entry.
func (r *run) awaitVoter(ctx context.Context, node int, old string) error {
	err := stage.Until(ctx, stage.WaitTimeout, func() error {
		if !r.fleet.Running(node) {
			return fmt.Errorf("%s is not running: %s", r.fleet.Name(node), r.fleet.LogTail(node))
		}
		m, err := r.memberOf(ctx, node, old)
		switch {
		case err != nil:
			return err
		case m.Role != "voter" || !m.Healthy:
			return fmt.Errorf("%s is %s, healthy: %v %s", r.fleet.Name(node), m.Role, m.Healthy, m.Error)
		}
		return nil
	})
	if err != nil {
		return &unhealthyError{err}
	}
	return r.removeMember(ctx, old)
}

// removeMember removes a member if it exists.
func (r *run) removeMember(ctx context.Context, raftID string) error {
	if raftID == "" {
		return nil
	}
	err := stage.Until(ctx, stage.WaitTimeout, func() error {
		err := r.fleet.Client.RemoveMember(ctx, raftID)
		if client.CodeOf(err) == wire.CodeMemberNotFound {
			return nil
		}
		return err
	})
	if err != nil {
		return &unhealthyError{err}
	}
	return nil
}

func transferLeader(ctx context.Context, r *run, record recordFunc) error {
	for range 3 {
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		to := r.pickNodes(r.followers(leader), 1)[0]
		b := record(false, "%s transfers leadership to %s", r.fleet.Name(leader), r.fleet.Name(to))
		if err := r.fleet.Client.TransferLeadership(ctx, r.fleet.Name(to)); err != nil {
			b.What += ": " + err.Error()
			b.Refused = true
		}
		b.Healed = r.rec.Now()
		if err := r.recover(ctx, []*injection{b}); err != nil {
			return err
		}
		if err := r.sleepBetween(ctx, 500*time.Millisecond, 1500*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func replaceNode(ctx context.Context, r *run, record recordFunc) error {
	node := r.pickNodes(r.fleet.Members(), 1)[0]
	m, err := r.memberOf(ctx, node, "")
	if err != nil {
		return &unhealthyError{err}
	}
	record(false, "%s loses its data and rejoins", m.RaftID)
	if err := r.fleet.Kill(node); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 200*time.Millisecond, 2*time.Second); err != nil {
		return err
	}
	r.markHealed()
	return r.rejoin(ctx, node, m.RaftID)
}

// remove removes a node from the cluster and waits for it to exit.
func (r *run) remove(ctx context.Context, node int) error {
	m, err := r.memberOf(ctx, node, "")
	if err != nil {
		return &unhealthyError{err}
	}
	if err := r.removeMember(ctx, m.RaftID); err != nil {
		return err
	}
	r.fleet.Member[node] = false
	select {
	case <-r.fleet.Exited(node):
	case <-time.After(leaveTimeout):
		return &unhealthyError{fmt.Errorf("%s was removed and still runs %v later", m.RaftID, leaveTimeout)}
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

func removeLeader(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	record(false, "leader %s is removed and rejoins", r.fleet.Name(leader))
	if err := r.remove(ctx, leader); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 200*time.Millisecond, 2*time.Second); err != nil {
		return err
	}
	r.markHealed()
	return r.rejoin(ctx, leader, "")
}

// twoSpares returns two nodes that are not members.
func (r *run) twoSpares() ([]int, error) {
	var spares []int
	for i, member := range r.fleet.Member {
		if !member {
			spares = append(spares, i)
		}
	}
	if len(spares) < 2 {
		return nil, errors.New("there are no spare nodes")
	}
	return spares[:2], nil
}

func growShrink(ctx context.Context, r *run, record recordFunc) error {
	fresh, err := r.twoSpares()
	if err != nil {
		return err
	}
	record(false, "%v join", r.names(fresh))
	for _, n := range fresh {
		if err := r.rejoin(ctx, n, ""); err != nil {
			return err
		}
	}
	if err := r.sleepBetween(ctx, 500*time.Millisecond, 2*time.Second); err != nil {
		return err
	}
	gone := r.pickNodes(r.fleet.Members(), 2)
	r.injections[len(r.injections)-1].What += fmt.Sprintf(", then %v are removed", r.names(gone))
	for _, n := range gone {
		if err := r.remove(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// replaceMachines replaces members as an auto-scaling group does. Of three nodes, the second loss leaves
// a majority only if the first one has lost its vote.
func replaceMachines(ctx context.Context, r *run, record recordFunc) error {
	fresh, err := r.twoSpares()
	if err != nil {
		return err
	}
	var lost []int
	for _, next := range fresh {
		old := r.pickNodes(r.fleet.Members(), 1)[0]
		newFirst := r.rng.IntN(2) == 0
		if newFirst {
			if err := r.rejoin(ctx, next, ""); err != nil {
				return err
			}
		}
		b := record(false, "%s is lost, and replaced by %s; the new one first: %t", r.fleet.Name(old), r.fleet.Name(next), newFirst)
		if err := r.fleet.Kill(old); err != nil {
			return err
		}
		r.fleet.Member[old], lost = false, append(lost, old)
		r.markInjected()
		if err := r.sleepBetween(ctx, 200*time.Millisecond, 2*time.Second); err != nil {
			return err
		}
		r.markHealed()
		if !newFirst {
			if err := r.rejoin(ctx, next, ""); err != nil {
				return err
			}
		}
		err := stage.Until(ctx, stage.WaitTimeout, func() error {
			m, err := r.memberOf(ctx, old, "")
			if err == nil && m.Role == "voter" {
				err = fmt.Errorf("%s still votes after %s has replaced it", r.fleet.Name(old), r.fleet.Name(next))
			}
			return err
		})
		if err != nil {
			return &unhealthyError{err}
		}
		if err := r.recover(ctx, []*injection{b}); err != nil {
			return err
		}
	}
	// The cluster would remove them after a day. Later faults need them as spare nodes now.
	for _, old := range lost {
		if err := r.removeMember(ctx, r.fleet.Name(old)); err != nil {
			return err
		}
	}
	return nil
}

// snapshotCopied is what Raft logs once a follower has got the leader's snapshot.
const snapshotCopied = "copied to local snapshot"

func installSnapshot(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	one := r.pickNodes(r.followers(leader), 1)
	b := record(false, "kill -9 %v, a snapshot is needed", r.names(one))
	if err := r.killFor(ctx, 4*time.Second, 8*time.Second, one...); err != nil {
		return err
	}
	if err := r.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return &unhealthyError{err}
	}
	words := r.fleet.LogTail(one[0])
	if !strings.Contains(words[max(0, strings.LastIndex(words, stage.Started)):], snapshotCopied) {
		b.What += ", but the log was sufficient"
	}
	return nil
}
