package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

// distances are the round-trip times between nodes to measure.
var distances = []time.Duration{0, 2 * time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond}

// distanceClients is enough clients to keep the cluster busy during a round trip.
const distanceClients = 64

// distanceProviders is the number of providers on which the clients claim.
const distanceProviders = 100

// measureDistance measures latencies with nodes in different sites, each client being next to its node.
func measureDistance(ctx context.Context, w workload) (failed error) {
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		return err
	}
	cluster, err := stage.StartCluster(ctx, stage.Config{Program: w.binary, Dir: dir, Nodes: w.nodes})
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	if err := cluster.Can(stage.Wires); err != nil {
		return err
	}
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, distanceProviders); err != nil {
		return err
	}
	printHeader("round trip", "claim, at the leader", "claim, at another node", "linearizable read, at another", "stale read", fmt.Sprintf("small claims/s, %d clients", distanceClients))
	for _, roundTrip := range distances {
		if err := cluster.Shape(stage.Wire{Delay: roundTrip / 2}); err != nil {
			return err
		}
		leader, err := cluster.Leader(ctx)
		if err != nil {
			return err
		}
		leaderCtx := client.WithEndpoint(ctx, cluster.Endpoint(leader))
		followerCtx := client.WithEndpoint(ctx, cluster.Endpoint((leader+1)%w.nodes))
		cells := []any{roundTrip}
		for _, call := range []func(int64) error{
			func(i int64) error { return f.claim(leaderCtx, i) },
			func(i int64) error { return f.claim(followerCtx, i) },
			func(i int64) error { return f.read(followerCtx, i) },
			func(i int64) error { return f.read(client.WithConsistency(followerCtx, client.Stale), i) },
		} {
			latencies, _, err := runLoad(ctx, 1, w.duration, call)
			if err != nil {
				return err
			}
			cells = append(cells, percentile(latencies, 0.5))
		}
		latencies, elapsed, err := runLoad(ctx, distanceClients, w.duration, func(i int64) error { return f.claim(leaderCtx, i) })
		if err != nil {
			return err
		}
		printRow(append(cells, int(float64(len(latencies))/elapsed.Seconds()))...)
	}
	return nil
}

func (f *forest) read(ctx context.Context, i int64) error {
	_, err := f.c.Provider(ctx, f.providers[i%int64(len(f.providers))])
	return err
}
