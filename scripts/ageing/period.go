package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

// nobody is the value of trial.away while all nodes should run.
const nobody = -1

// catchUpTimeout limits the wait for a node that has been away.
const catchUpTimeout = 3 * time.Minute

// trial is a cluster under test.
type trial struct {
	cluster      *stage.Cluster
	reconciler   *reconciler
	profilePorts []int
	rounds       int // in each period
	played       int // rounds so far
	away         int // the node that has been stopped on purpose
	peakDisk     int64
}

// play runs the ten periods, and returns the usage after the first and after the last.
func (t *trial) play(ctx context.Context) (first, last usage, err error) {
	undisturbed := func(ctx context.Context) error { return t.playRounds(ctx, t.rounds) }
	// A third of a period is within the log that the leader keeps, so the follower applies what it has missed.
	shortAbsence := func(ctx context.Context) error { return t.playWithoutFollower(ctx, t.rounds/3) }
	// After a whole period, it needs a snapshot.
	longAbsence := func(ctx context.Context) error { return t.playWithoutFollower(ctx, t.rounds) }
	periods := []func(context.Context) error{
		undisturbed, shortAbsence, t.playWithLeaderKilled, longAbsence, t.playWithLeaderKilled, shortAbsence,
		// The last periods have no restart, which would hide a leak.
		undisturbed, undisturbed, undisturbed, undisturbed,
	}
	for i, period := range periods {
		err = period(ctx)
		if err == nil {
			last, err = t.settle(ctx)
		}
		if err != nil {
			return first, last, fmt.Errorf("after %d rounds: %w", t.played, errors.Join(t.checkNodes(), err))
		}
		fmt.Printf("%s %v\n", time.Now().Format(time.TimeOnly), last)
		if i == 0 {
			first = last
		}
	}
	return first, last, nil
}

func (t *trial) playRounds(ctx context.Context, rounds int) error {
	for range rounds {
		if err := t.reconciler.round(ctx, t.played); err != nil {
			return err
		}
		t.played++
		if err := t.checkNodes(); err != nil {
			return err
		}
	}
	return nil
}

// playWithoutFollower plays a period, for whose first rounds a follower is stopped. It catches up under load.
func (t *trial) playWithoutFollower(ctx context.Context, absentRounds int) error {
	leader, err := t.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	t.away = (leader + 1) % nodes
	stopCtx, cancel := context.WithTimeout(ctx, stage.WaitTimeout)
	defer cancel()
	if err := t.cluster.Stop(stopCtx, t.away); err != nil {
		return err
	}
	return t.playUntilReturn(ctx, absentRounds)
}

// playWithLeaderKilled plays a period that begins with the leader's death.
func (t *trial) playWithLeaderKilled(ctx context.Context) error {
	leader, err := t.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	t.away = leader
	if err := t.cluster.Kill(leader); err != nil {
		return err
	}
	return t.playUntilReturn(ctx, 1)
}

// playUntilReturn plays a period, and starts the absent node after absentRounds.
func (t *trial) playUntilReturn(ctx context.Context, absentRounds int) error {
	if err := t.playRounds(ctx, absentRounds); err != nil {
		return err
	}
	if err := t.cluster.Start(t.away); err != nil {
		return err
	}
	t.away = nobody
	return t.playRounds(ctx, t.rounds-absentRounds)
}

// settle waits until all nodes have the same state, and measures them.
func (t *trial) settle(ctx context.Context) (usage, error) {
	if err := t.cluster.WaitHealthy(ctx, catchUpTimeout); err != nil {
		return usage{}, err
	}
	if _, err := t.cluster.Digest(ctx); err != nil {
		return usage{}, err
	}
	if err := t.checkNodes(); err != nil {
		return usage{}, err
	}
	return t.measure(ctx)
}
