package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/treenode/treenode/scripts/stage"
)

const (
	// A write starts every writeInterval, and has writeTimeout. It does not wait for earlier ones, so neither a
	// client's backoff nor a request that went to the old leader counts.
	writeInterval = 10 * time.Millisecond
	writeTimeout  = 300 * time.Millisecond
	// The leader fails after one to two times this, so that the failure is out of step with the nodes' timers.
	failoverWarmUp = 500 * time.Millisecond
	// recoveredWrites is how many writes must start and succeed after the failure to end a round.
	recoveredWrites = 20
)

// A failoverSeries is the rounds of one cluster with one kind of failure.
type failoverSeries struct {
	name         string
	store        failoverStore
	nodes        int
	fail, repair func(node int) error
	// attempt is the write whose gaps are measured.
	attempt func(ctx context.Context, node int) error
	gaps    []time.Duration
}

// measureFailover measures for how long writes stop when the leader is killed, or falls silent, and for how
// long claims with a wait and locks stop when it is killed. Each series of writes has a cluster of its own. They run at the same
// time, because they mostly wait. The other series follow, on the clusters whose leaders were killed.
func measureFailover(ctx context.Context, w workload) (failed error) {
	if w.nodes < 3 {
		return errors.New("a cluster needs at least 3 nodes to replace its leader")
	}
	var writes, claims, locks []*failoverSeries
	add := func(name string, store failoverStore, silent bool) {
		s := &failoverSeries{name: name + ", killed", store: store, nodes: w.nodes, fail: store.kill, repair: store.Start, attempt: store.write}
		if silent {
			s.name = name + ", silent"
			s.fail, s.repair = store.Pause, store.Resume
		} else {
			locking := *s
			locking.name, locking.attempt = s.name+": locks", store.lock
			locks = append(locks, &locking)
			if queued, ok := store.(treenodeStore); ok {
				claiming := *s
				claiming.name, claiming.attempt = s.name+": waiting claims", queued.claim
				claims = append(claims, &claiming)
			}
		}
		writes = append(writes, s)
	}
	for _, silent := range []bool{false, true} {
		cluster, err := w.start(ctx)
		if err != nil {
			return err
		}
		defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
		if _, err := cluster.Client.CreateResourceClass(ctx, "CUSTOM_LOCK"); err != nil {
			return err
		}
		add("treenode", treenodeStore{cluster}, silent)
		if w.etcd == "none" {
			continue
		}
		etcd, err := startEtcd(ctx, w, w.etcd)
		if err != nil {
			return err
		}
		defer etcd.stop()
		add("etcd", etcd, silent)
	}
	fmt.Printf("%d rounds each, of about 3 seconds\n", w.kills)
	for _, series := range [][]*failoverSeries{writes, claims, locks} {
		if err := runRounds(ctx, series, w.kills); err != nil {
			return err
		}
	}
	printHeader("leader", "p50", "p90", "max")
	for _, s := range slices.Concat(writes, claims, locks) {
		slices.Sort(s.gaps)
		millis := func(share float64) string { return fmt.Sprint(percentile(s.gaps, share).Milliseconds(), " ms") }
		printRow(s.name, millis(0.5), millis(0.9), millis(1))
	}
	return nil
}

// runRounds runs some series at the same time.
func runRounds(ctx context.Context, all []*failoverSeries, rounds int) error {
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var series sync.WaitGroup
	for _, s := range all {
		series.Go(func() {
			for len(s.gaps) < rounds && running.Err() == nil {
				if err := s.round(running); err != nil {
					stop(fmt.Errorf("%s: %w", s.name, err))
				}
			}
		})
	}
	series.Wait()
	return context.Cause(running)
}

// settle waits until all nodes accept writes, and returns the leader.
func (s *failoverSeries) settle(ctx context.Context) (leader int, err error) {
	err = stage.Until(ctx, stage.WaitTimeout, func() error {
		for node := range s.nodes {
			if err := s.attempt(ctx, node); err != nil {
				return err
			}
		}
		leader, err = s.store.Leader(ctx)
		return err
	})
	return leader, err
}

// round makes the leader fail once, and records the longest gap between two acknowledged writes. It records nothing
// if the leader changes by itself first.
func (s *failoverSeries) round(ctx context.Context) error {
	leader, err := s.settle(ctx)
	if err != nil {
		return err
	}
	var acks acknowledgements
	var writers sync.WaitGroup
	defer writers.Wait()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	writers.Go(func() {
		for i := 0; writing.Err() == nil; i++ {
			follower := (leader + 1 + i%(s.nodes-1)) % s.nodes
			writers.Go(func() {
				if start := time.Now(); s.attempt(writing, follower) == nil {
					acks.add(start)
				}
			})
			time.Sleep(writeInterval)
		}
	})
	time.Sleep(failoverWarmUp + rand.N(failoverWarmUp)) //nolint:gosec // not a secret
	if current, err := s.store.Leader(ctx); err != nil || current != leader {
		return ctx.Err()
	}
	acks.begin()
	if err := s.fail(leader); err != nil {
		return err
	}
	err = stage.Until(ctx, stage.WaitTimeout, acks.recovered)
	stop()
	writers.Wait()
	s.gaps = append(s.gaps, acks.longestGap)
	if err := errors.Join(err, s.repair(leader)); err != nil {
		return err
	}
	_, err = s.settle(ctx)
	return err
}

// acknowledgements follows the successful writes of a round.
type acknowledgements struct {
	mu            sync.Mutex
	failure, last time.Time
	longestGap    time.Duration
	sinceFailure  int
}

// begin marks the time of the failure.
func (a *acknowledgements) begin() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failure = time.Now()
	if a.last.IsZero() {
		a.last = a.failure
	}
	a.longestGap, a.sinceFailure = 0, 0
}

func (a *acknowledgements) add(start time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.longestGap = max(a.longestGap, time.Since(a.last))
	a.last = time.Now()
	if start.After(a.failure) {
		a.sinceFailure++
	}
}

func (a *acknowledgements) recovered() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.sinceFailure < recoveredWrites {
		return fmt.Errorf("only %d writes have succeeded since the leader failed", a.sinceFailure)
	}
	return nil
}
