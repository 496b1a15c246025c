package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/scripts/stage"
)

// failoverProviders is how many providers the claims are spread over.
const failoverProviders = 1000

// failover measures from SIGKILL of the leader to the next write that a client
// is told of.
func failover(ctx context.Context, w workload) (failed error) {
	cluster, err := w.start(ctx)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, failoverProviders); err != nil {
		return err
	}
	var times []time.Duration
	for i := range int64(w.kills) {
		if err := f.claim(ctx, i); err != nil {
			return err
		}
		victim, err := cluster.Leader(ctx)
		if err != nil {
			return err
		}
		if err := cluster.Kill(victim); err != nil {
			return err
		}
		began := time.Now()
		if err := f.claim(ctx, i); err != nil {
			return err
		}
		times = append(times, time.Since(began))
		if err := cluster.Start(victim); err != nil {
			return err
		}
		if err := cluster.Ready(ctx, stage.WaitTimeout, cluster.Members()...); err != nil {
			return err
		}
	}
	slices.Sort(times)
	head("kills", "p50", "p90", "max")
	row(len(times), at(times, 0.5), at(times, 0.9), at(times, 1))
	return nil
}
