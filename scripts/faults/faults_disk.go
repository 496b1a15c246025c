package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

func diskFaults() []fault {
	all := []fault{
		{name: "power-cut-one", summary: "one node loses power and its unsynced writes", inject: powerCutOne},
		{name: "power-cut-majority", summary: "the same for a majority at once", bounds: restartBounds, inject: powerCutMajority},
		{name: "power-cut-all", summary: "the same for all nodes at once", bounds: restartBounds, inject: powerCutAll},
		{name: "disk-full", summary: "no space on one node's disk (the leader's half of the time) for 4 to 9 s", fillsLog: true,
			bounds: reopenBounds, inject: diskFull},
		{name: "disk-hung", summary: "one node's disk (the leader's half of the time) hangs for 4 to 12 s",
			bounds: bounds{writeGap: 10 * time.Second, catchUp: reopenBounds.catchUp}, inject: diskHung},
		{name: "disk-readonly", summary: "the same disk is read-only for 2 to 6 s, then checked while the node is down",
			bounds: reopenBounds, inject: diskReadOnly},
		{name: "fsync-error", summary: "one node's flushes (the leader's half of the time) fail with EIO for 2 to 5 s", needs: stage.Trace,
			bounds: reopenBounds, inject: syncFails},
	}
	for i := range all {
		if all[i].needs == "" {
			all[i].needs = stage.Disk
		}
	}
	return all
}

func powerCutOne(ctx context.Context, r *run, record recordFunc) error {
	return r.powerCut(ctx, record, false, 1)
}

func powerCutMajority(ctx context.Context, r *run, record recordFunc) error {
	return r.powerCut(ctx, record, true, len(r.fleet.Members())/2+1)
}

func powerCutAll(ctx context.Context, r *run, record recordFunc) error {
	return r.powerCut(ctx, record, true, len(r.fleet.Members()))
}

func (r *run) powerCut(ctx context.Context, record recordFunc, quorumLost bool, n int) error {
	nodes := r.pickNodes(r.fleet.Members(), n)
	record(quorumLost, "power cut of %v", r.names(nodes))
	if err := r.fleet.PowerCut(nodes...); err != nil {
		return err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 300*time.Millisecond, 2*time.Second); err != nil {
		return err
	}
	return r.start(nodes...)
}

// leaderOrFollower picks the leader or a random follower with equal probability.
func (r *run) leaderOrFollower(ctx context.Context) (node int, who string, err error) {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return 0, "", err
	}
	if r.rng.IntN(2) == 0 {
		node = r.pickNodes(r.followers(leader), 1)[0]
		return node, "follower " + r.fleet.Name(node), nil
	}
	return leader, "leader " + r.fleet.Name(leader), nil
}

func diskFull(ctx context.Context, r *run, record recordFunc) error {
	node, who, err := r.leaderOrFollower(ctx)
	if err != nil {
		return err
	}
	record(false, "disk of %s full", who)
	if err := r.fleet.Fill(node, 0); err != nil {
		return err
	}
	r.markInjected()
	if err := r.holdDiskFault(ctx, node, 4*time.Second, 9*time.Second); err != nil {
		return err
	}
	r.markHealed()
	return r.fleet.Free(node)
}

func diskHung(ctx context.Context, r *run, record recordFunc) error {
	node, who, err := r.leaderOrFollower(ctx)
	if err != nil {
		return err
	}
	record(false, "disk of %s hangs", who)
	if err := r.fleet.Hang(node); err != nil {
		return err
	}
	r.markInjected()
	err = r.holdDiskFault(ctx, node, 4*time.Second, 12*time.Second)
	r.markHealed()
	return errors.Join(err, r.fleet.Unhang(node))
}

// diskReadOnly stops the node before the repair, because its open crash log would block the unmount.
func diskReadOnly(ctx context.Context, r *run, record recordFunc) error {
	node, who, err := r.leaderOrFollower(ctx)
	if err != nil {
		return err
	}
	record(false, "disk of %s read-only", who)
	if err := r.fleet.ReadOnly(node); err != nil {
		return err
	}
	r.markInjected()
	if err := r.holdDiskFault(ctx, node, 2*time.Second, 6*time.Second); err != nil {
		return err
	}
	if r.fleet.Running(node) {
		stopCtx, cancel := context.WithTimeout(ctx, stopTimeout)
		err := r.fleet.Stop(stopCtx, node)
		cancel()
		if bad := new(stage.ExitError); err != nil && !errors.As(err, &bad) { // a non-zero exit is expected, since it cannot write
			return &unhealthyError{err}
		}
	}
	if err := r.fleet.Repair(node); err != nil {
		return err
	}
	r.markHealed()
	return r.start(node)
}

func syncFails(ctx context.Context, r *run, record recordFunc) error {
	node, who, err := r.leaderOrFollower(ctx)
	if err != nil {
		return err
	}
	record(false, "flushes of %s fail", who)
	if err := r.fleet.FailSyncs(node); err != nil {
		return err
	}
	r.markInjected()
	err = r.holdDiskFault(ctx, node, 2*time.Second, 5*time.Second)
	r.markHealed()
	return errors.Join(err, r.fleet.Sync(node))
}

// holdDiskFault waits while a disk fault is active. The node must stay running and keep serving stale
// reads.
func (r *run) holdDiskFault(ctx context.Context, node int, lo, most time.Duration) error {
	if err := r.sleepBetween(ctx, lo, most); err != nil {
		return err
	}
	if !r.fleet.Running(node) {
		return &unhealthyError{fmt.Errorf("%s exited because of its disk: %s", r.fleet.Name(node), lastLine(r.fleet.LogTail(node)))}
	}
	err := stage.Until(ctx, readsBound, func() error {
		reqCtx, cancel := context.WithTimeout(client.WithEndpoint(ctx, r.fleet.Endpoint(node)), stage.RequestTimeout)
		defer cancel()
		_, err := r.fleet.Client.Digest(client.WithConsistency(reqCtx, wire.Stale))
		return err
	})
	if err != nil && ctx.Err() == nil {
		r.addFinding("stale reads stop", "%s, while its disk rejects writes: %v", r.fleet.Name(node), err)
	}
	return ctx.Err()
}

// readsBound is how long stale reads may fail during a disk fault, since the node may be reopening its
// storage.
const readsBound = 3 * time.Second
