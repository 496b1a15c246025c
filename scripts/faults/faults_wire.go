package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/scripts/stage"
)

const (
	slowThreshold = 200
	// slowBehind is how many entries the slow receiver lags by. It must exceed what the log retains:
	// twice the snapshot threshold before the last snapshot, which may be a few seconds old.
	slowBehind = 5 * slowThreshold
	slowWait   = 20 * time.Second
	// slowTry is long enough for the leader to retry replication to a node that was down.
	slowTry = 11 * time.Second
)

func wireFaults() []fault {
	all := []fault{
		{name: "delay", summary: "every packet between nodes delayed by 10 to 200 ms with up to 50% jitter, for 3 to 6 s", clientFactor: 4, inject: delayPackets},
		{name: "reorder", summary: "5 to 30 percent of packets held back, 1 to 5 percent duplicated, for 3 to 6 s", inject: reorderPackets},
		{name: "slow-receiver", summary: "a follower behind a link of 256 kbit/s to 2 Mbit/s gets a snapshot", flag: "snapshot-threshold",
			args: []string{"--snapshot-threshold", fmt.Sprint(slowThreshold)}, inject: slowReceiver},
	}
	for i := range all {
		all[i].needs = stage.Wires
	}
	return all
}

// shapeFor shapes traffic for a random time and adds the packet counts to b.
func (r *run) shapeFor(ctx context.Context, b *injection, w stage.Wire, lo, most time.Duration) error {
	w.Seed = r.rng.Uint64()
	if err := r.fleet.Shape(w); err != nil {
		return err
	}
	r.markInjected()
	return errors.Join(r.sleepBetween(ctx, lo, most), r.stopShaping(b))
}

func (r *run) stopShaping(b *injection) error {
	b.What += fmt.Sprintf(": %v", r.fleet.Traffic())
	return r.fleet.Join()
}

func delayPackets(ctx context.Context, r *run, record recordFunc) error {
	w := stage.Wire{Delay: r.randomDuration(10*time.Millisecond, 200*time.Millisecond)}
	w.Jitter = r.randomDuration(0, w.Delay/2)
	// A leader steps down if no majority responds within its lease.
	losesLeader := 2*(w.Delay+w.Jitter) >= cluster.DefaultTiming().Lease
	b := record(losesLeader, "packets delayed by %v with %v of jitter", w.Delay.Round(time.Millisecond), w.Jitter.Round(time.Millisecond))
	return r.shapeFor(ctx, b, w, 3*time.Second, 6*time.Second)
}

func reorderPackets(ctx context.Context, r *run, record recordFunc) error {
	w := stage.Wire{
		Delay: r.randomDuration(0, 3*time.Millisecond), HoldBack: r.randomDuration(5*time.Millisecond, 30*time.Millisecond),
		Reorder: 5 + r.rng.IntN(26), Duplicate: 1 + r.rng.IntN(5),
	}
	b := record(false, "%d%% of packets held back by up to %v, %d%% duplicated", w.Reorder, w.HoldBack.Round(time.Millisecond), w.Duplicate)
	return r.shapeFor(ctx, b, w, 3*time.Second, 6*time.Second)
}

// committed waits for the given number of new entries and returns how many were committed. A timeout is
// not an error, because the load may be light.
func (r *run) committed(ctx context.Context, node int, entries uint64, most time.Duration) (more uint64, err error) {
	first := uint64(0)
	err = stage.Until(ctx, most, func() error {
		c, err := r.fleet.Status(ctx, node)
		if err != nil {
			return err
		}
		if first == 0 {
			first = c.Commit
		}
		if more = c.Commit - first; more < entries {
			return fmt.Errorf("%d of %d entries", more, entries)
		}
		return nil
	})
	if ctx.Err() == nil {
		err = nil
	}
	return more, err
}

func slowReceiver(ctx context.Context, r *run, record recordFunc) error {
	leader, err := r.fleet.Leader(ctx)
	if err != nil {
		return err
	}
	one := r.pickNodes(r.followers(leader), 1)[0]
	w := stage.Wire{Nodes: []int{one}, Rate: 256_000 + r.rng.IntN(1_744_001), Queue: 16_000 + r.rng.IntN(48_001), Seed: r.rng.Uint64()}
	b := record(false, "%s behind %d kbit/s, with a buffer of %d kB", r.fleet.Name(one), w.Rate/1000, w.Queue/1000)
	if err := r.fleet.Kill(one); err != nil {
		return err
	}
	behind, err := r.committed(ctx, leader, slowBehind, slowWait)
	if err != nil {
		return err
	}
	b.What += fmt.Sprintf(", %d entries behind", behind)
	before, err := r.snapshots(one)
	if err != nil {
		return err
	}
	if err := r.fleet.Shape(w); err != nil {
		return err
	}
	if err := r.start(one); err != nil {
		return err
	}
	r.markInjected()
	started, err := r.awaitSnapshot(ctx, one, before)
	if err != nil {
		return err
	}
	if !started {
		b.What += ", no snapshot transfer started"
	}
	return errors.Join(r.sleepBetween(ctx, 4*time.Second, 8*time.Second), r.stopShaping(b))
}

// awaitSnapshot waits until a node starts writing a snapshot that is not in before. The leader does not
// send one immediately.
func (r *run) awaitSnapshot(ctx context.Context, node int, before []string) (bool, error) {
	err := stage.Until(ctx, slowTry, func() error {
		current, err := r.snapshots(node)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(current, func(name string) bool { return !slices.Contains(before, name) }) {
			return errors.New("no snapshot transfer started")
		}
		return nil
	})
	return err == nil, ctx.Err()
}

// snapshots returns the paths of a node's snapshots, including incomplete ones.
func (r *run) snapshots(node int) ([]string, error) {
	return filepath.Glob(filepath.Join(r.fleet.DataDir(node), "snapshots", "*"))
}
