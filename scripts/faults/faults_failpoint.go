package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/scripts/stage"
)

// reachTimeout limits the wait for a node to reach an armed failpoint. Not reaching it proves nothing
// and is not a failure.
const reachTimeout = 12 * time.Second

// crashSpec describes how to crash a node at a failpoint.
type crashSpec struct {
	point    failpoint.Point
	maxCount int // crash on a random hit from 1 to maxCount
	// pick chooses the node; trigger drives it to the armed failpoint.
	pick    func(ctx context.Context, r *run) (int, error)
	trigger func(ctx context.Context, r *run, node int) error
}

func failpointFaults() []fault {
	of := func(name, what string, b bounds, all ...crashSpec) fault {
		return fault{name: name, summary: "a node crashes " + what, usesFailpoints: true, bounds: b,
			inject: func(ctx context.Context, r *run, record recordFunc) error {
				return r.crashAt(ctx, record, all[r.rng.IntN(len(all))])
			}}
	}
	again := []crashSpec{
		{failpoint.SnapshotWritten, 1, someFollower, fallBehind}, {failpoint.SnapshotUnsealed, 1, someFollower, fallBehind},
		{failpoint.SnapshotPlaced, 1, someFollower, fallBehind}, {failpoint.SnapshotInstalled, 1, someFollower, fallBehind},
		{failpoint.TrimBefore, 1, someFollower, fallBehind}, {failpoint.TrimUnmarked, 1, someFollower, fallBehind},
		{failpoint.TrimAfter, 1, someFollower, fallBehind},
	}
	all := []fault{
		of("failpoint-append", "while it writes entries to its log", bounds{},
			crashSpec{failpoint.AppendBefore, 200, anyNode, noTrigger}, crashSpec{failpoint.AppendUnmarked, 200, anyNode, noTrigger},
			crashSpec{failpoint.AppendAfter, 200, anyNode, noTrigger}, crashSpec{failpoint.AppendUnmarked, 20, anyNode, startAgain}),
		of("failpoint-commit", "before it sends a response", bounds{},
			crashSpec{failpoint.CommitAnswer, 100, theLeader, noTrigger}, crashSpec{failpoint.CommitForwarded, 100, theLeader, noTrigger},
			crashSpec{failpoint.CommitRelayed, 50, someFollower, noTrigger}),
		of("failpoint-apply", "while it applies entries, including during startup", bounds{},
			crashSpec{failpoint.ApplyBefore, 200, anyNode, noTrigger}, crashSpec{failpoint.ApplyAfter, 200, anyNode, noTrigger},
			crashSpec{failpoint.ApplyBefore, 100, anyNode, startAgain}, crashSpec{failpoint.ApplyAfter, 100, anyNode, startAgain}),
		of("failpoint-snapshot", "while it saves a snapshot and trims the log", bounds{},
			crashSpec{failpoint.SnapshotWritten, 2, anyNode, noTrigger}, crashSpec{failpoint.SnapshotUnsealed, 2, anyNode, noTrigger},
			crashSpec{failpoint.SnapshotPlaced, 2, anyNode, noTrigger}, crashSpec{failpoint.TrimBefore, 2, anyNode, noTrigger},
			crashSpec{failpoint.TrimAfter, 2, anyNode, noTrigger}),
		of("failpoint-install", "while it installs a leader's snapshot", bounds{}, again...),
		of("failpoint-vote", "while it saves its term and vote", rebuildBounds,
			crashSpec{failpoint.VoteBefore, 4, anyNode, elect}, crashSpec{failpoint.VoteAfter, 4, anyNode, elect},
			crashSpec{failpoint.VoteUnlisted, 1, anyNode, loseAll}),
		of("failpoint-aside", "while it quarantines its corrupt directory", rebuildBounds,
			crashSpec{failpoint.QuarantineStep, 10, anyNode, loseSegment}),
	}
	for i := range all {
		if name := all[i].name; name == "failpoint-snapshot" || name == "failpoint-install" {
			all[i].flag, all[i].args = "snapshot-threshold", []string{"--snapshot-threshold", "200"}
		}
	}
	return all
}

func theLeader(ctx context.Context, r *run) (int, error) { return r.fleet.Leader(ctx) }

func someFollower(ctx context.Context, r *run) (int, error) {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return 0, err
	}
	return r.pickNodes(r.followers(leader), 1)[0], nil
}

// anyNode picks the leader or a random follower with equal probability.
func anyNode(ctx context.Context, r *run) (int, error) {
	if r.rng.IntN(2) == 0 {
		return r.fleet.Leader(ctx)
	}
	return someFollower(ctx, r)
}

// noTrigger is for failpoints that normal load reaches.
func noTrigger(context.Context, *run, int) error { return nil }

// startAgain kills the node, so that it reaches the point while it starts.
func startAgain(_ context.Context, r *run, node int) error {
	return errors.Join(r.fleet.Kill(node), r.start(node))
}

// fallBehind keeps the node down until it needs a snapshot.
func fallBehind(ctx context.Context, r *run, node int) error {
	if err := r.fleet.Kill(node); err != nil {
		return err
	}
	if err := r.sleepBetween(ctx, 4*time.Second, 8*time.Second); err != nil {
		return err
	}
	return r.start(node)
}

// elect transfers leadership until the node crashes. Transfers may fail because of that crash.
func elect(ctx context.Context, r *run, node int) error {
	for range 6 {
		if !r.fleet.Running(node) {
			return nil
		}
		leader, err := r.fleet.Leader(ctx)
		if err != nil {
			return err
		}
		to := r.pickNodes(r.followers(leader), 1)[0]
		reqCtx, cancel := context.WithTimeout(ctx, stage.RequestTimeout)
		_ = r.fleet.Client.TransferLeadership(reqCtx, r.fleet.Name(to))
		cancel()
		if err := r.sleepBetween(ctx, 300*time.Millisecond, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// loseAll wipes the node, so that it restarts as a new server.
func loseAll(_ context.Context, r *run, node int) error {
	return errors.Join(r.fleet.Kill(node), r.fleet.Wipe(node), r.start(node))
}

// loseSegment deletes a file of the node's log.
func loseSegment(_ context.Context, r *run, node int) error {
	return errors.Join(r.fleet.Kill(node), r.loseLog(node), r.start(node))
}

// crashAt arms a failpoint, waits for the node to crash, and restarts it.
func (r *run) crashAt(ctx context.Context, record recordFunc, d crashSpec) error {
	node, err := d.pick(ctx, r)
	if err != nil {
		return err
	}
	old, err := r.memberOf(ctx, node, "")
	if err != nil {
		return &unhealthyError{err}
	}
	count := 1 + r.rng.IntN(d.maxCount)
	b := record(false, "%s at %s, hit %d", r.fleet.Name(node), d.point, count)
	if err := r.writeControlFile(node, failpointFile, fmt.Sprintf("%s@%d", d.point, count)); err != nil {
		return err
	}
	if err := d.trigger(ctx, r, node); err != nil {
		return err
	}
	select {
	case <-r.fleet.Exited(node):
		r.markInjected()
	case <-time.After(reachTimeout):
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := r.writeControlFile(node, failpointFile, ""); err != nil {
		return err
	}
	switch output := sinceStart(r.fleet.LogTail(node)); {
	case r.fleet.Running(node):
		b.What += ": not reached"
	case !strings.Contains(output, fmt.Sprintf("failpoint: %s\n", d.point)):
		return &unhealthyError{fmt.Errorf("%s exited, but not at %s: %s", r.fleet.Name(node), d.point, lastLine(output))}
	default:
		if err := r.sleepBetween(ctx, 300*time.Millisecond, 2*time.Second); err != nil {
			return err
		}
		if err := r.start(node); err != nil {
			return err
		}
	}
	if d.point == failpoint.QuarantineStep || d.point == failpoint.VoteUnlisted {
		return r.awaitVoter(ctx, node, old.RaftID) // under a new identity
	}
	return nil
}

// sinceStart returns the part of a node's log after its last start.
func sinceStart(output string) string {
	return output[strings.LastIndex(output, "--- started")+1:]
}
