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

// measureFailover measures the time from SIGKILL of the leader to the next acknowledged write.
func measureFailover(ctx context.Context, w workload) (failed error) {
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
	printHeader("kills", "p50", "p90", "max")
	printRow(len(times), percentile(times, 0.5), percentile(times, 0.9), percentile(times, 1))
	return nil
}
