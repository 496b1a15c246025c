package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

const (
	wideProviders = 100
	wideWrites    = 5 // writes of each size
)

// measureWide measures the latency of one change to very many consumers, and its effect on a concurrent
// writer.
func measureWide(ctx context.Context, w workload) (failed error) {
	c, err := w.client(ctx, &failed)
	if err != nil {
		return err
	}
	defer c.end()
	f := &forest{c: c.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, wideProviders); err != nil {
		return err
	}
	printHeader("consumers", "the change, p50", "max", "a claim beside it, p50", "max", "elections")
	for _, consumers := range []int{0, 1000, w.consumers, 2 * w.consumers} {
		before, err := f.c.Cluster(ctx)
		if err != nil {
			return err
		}
		var concurrent []time.Duration
		var written atomic.Bool
		done := make(chan error, 1)
		go func() {
			for i := int64(0); !written.Load(); i++ {
				began := time.Now()
				if err := f.claim(ctx, i); err != nil {
					done <- err
					return
				}
				concurrent = append(concurrent, time.Since(began))
			}
			done <- nil
		}()
		var times []time.Duration
		for range wideWrites {
			if consumers == 0 {
				time.Sleep(300 * time.Millisecond) // baseline: only the concurrent writer
				continue
			}
			all := make([]wire.ConsumerClaim, consumers)
			for i := range all {
				all[i] = f.newClaim(i * largeTree) // roots, which have all three classes
				all[i].Allocations[0].Resources = map[string]int64{"VCPU": 1, "MEMORY_MB": 1, "DISK_GB": 1}
			}
			began := time.Now()
			if _, err = f.c.Claim(ctx, all...); err != nil {
				break
			}
			times = append(times, time.Since(began))
		}
		written.Store(true)
		if err := errors.Join(err, <-done); err != nil {
			return err
		}
		after, err := f.c.Cluster(ctx)
		if err != nil {
			return err
		}
		slices.Sort(times)
		slices.Sort(concurrent)
		printRow(consumers, percentile(times, 0.5), percentile(times, 1), percentile(concurrent, 0.5), percentile(concurrent, 1), after.Term-before.Term)
	}
	return nil
}

// target is a cluster to measure and a function that stops it.
type target struct {
	*client.Client
	end func()
}

// client starts a cluster, or connects to -target, which is left running.
func (w workload) client(ctx context.Context, failed *error) (*target, error) {
	if w.target != "" {
		c, err := client.New(strings.Split(w.target, ","))
		return &target{c, func() {}}, err
	}
	cluster, err := w.start(ctx)
	if err != nil {
		return nil, err
	}
	return &target{cluster.Client, func() { *failed = errors.Join(*failed, cluster.End(ctx)) }}, nil
}
