package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
)

const (
	watchersChanges = 30
	watchersPause   = 100 * time.Millisecond // between two changes
	watchersClients = 16                     // clients that claim
	// watchersProviders has a host, and a project, for each of 1,000 watchers.
	watchersProviders = 1000 * largeTree
)

// watchScenario describes watchers that each watch a part, so that one of them sees a given change.
type watchScenario struct {
	what  string
	watch func(f *forest, i int) client.WatchOptions
}

var watchScenarios = []watchScenario{
	{"a project each", func(_ *forest, i int) client.WatchOptions {
		return client.WatchOptions{Project: fmt.Sprintf("%032x", i)}
	}},
	{"a host each", func(f *forest, i int) client.WatchOptions {
		return client.WatchOptions{Below: f.providers[i*largeTree%len(f.providers)]}
	}},
}

// measureWatchers measures how long a change takes to reach all its watchers, and how much they slow down
// writers.
func measureWatchers(ctx context.Context, w workload) error {
	printHeader("store", "watchers of", "writes/s", "rate kept", "CPU time of all nodes per write", "lone change reaches all, p50", "all caught up after the load")
	if err := treenodeWatchers(ctx, w); err != nil || w.etcd == "none" {
		return err
	}
	return etcdWatchers(ctx, w)
}

func treenodeWatchers(ctx context.Context, w workload) (failed error) {
	cluster, err := w.start(ctx)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, watchersProviders); err != nil {
		return err
	}
	s := &watchedStore{name: "treenode", write: func(ctx context.Context, i int64) (uint64, error) {
		result, err := f.c.Claim(ctx, f.newClaim(int(i)*7919))
		if err != nil {
			return 0, err
		}
		return result.Index, nil
	}}
	for _, n := range cluster.Members() {
		s.endpoints, s.pids = append(s.endpoints, cluster.Endpoint(n)), append(s.pids, cluster.PID(n))
	}
	unwatched, err := s.measureUnwatched(ctx, w)
	if err != nil {
		return err
	}
	for _, a := range []struct{ reader, what string }{{"stream", "everything"}, {"client", "everything, decoded"}} {
		if w.watch != "" && w.watch != a.what {
			continue
		}
		if err := s.measureWatched(ctx, w, a.reader, a.what, unwatched); err != nil {
			return err
		}
	}
	for _, a := range watchScenarios {
		if w.watch != "" && w.watch != a.what {
			continue
		}
		c, err := a.startWatchers(ctx, f, cluster, w.watchers)
		if err != nil {
			return err
		}
		rate, cpu, _, err := s.measureWrites(ctx, w)
		var p50 time.Duration
		if err == nil {
			p50, err = c.measureLatency(ctx, f)
		}
		printRow(s.name, a.what, rate, share(rate, unwatched), cpu, p50, "")
		if err := errors.Join(err, c.stop()); err != nil {
			return err
		}
	}
	return nil
}

// cpuTime returns the user and system CPU time of the processes.
func cpuTime(pids []int) (all time.Duration) {
	const tick = time.Second / 100 // USER_HZ, the same on every architecture
	for _, pid := range pids {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		// The command name, in parentheses, may contain anything. The state, field 3, follows it.
		fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
		for _, field := range fields[14-3 : 16-3] {
			if ticks, err := strconv.Atoi(string(field)); err == nil {
				all += time.Duration(ticks) * tick
			}
		}
	}
	return all
}

// watcherGroup is a set of running watchers.
type watcherGroup struct {
	stop func() error
	// counting is off under heavy load, when it would cost more than what it measures.
	counting atomic.Bool

	mu     sync.Mutex
	all    map[uint64]time.Time // when its watcher saw the index
	notify chan struct{}
}

// startWatchers starts n watchers, spread over the nodes, and returns when all are watching.
func (a *watchScenario) startWatchers(ctx context.Context, f *forest, cluster *stage.Cluster, n int) (*watcherGroup, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	c := &watcherGroup{all: map[uint64]time.Time{}, notify: make(chan struct{}, 1)}
	failures := make(chan error, n)
	c.stop = func() error {
		cancel()
		wait.Wait()
		select {
		case err := <-failures:
			return err
		default:
			return nil
		}
	}
	members, began := cluster.Members(), make(chan struct{}, n)
	for i := range n {
		wait.Go(func() {
			there := false
			nodeCtx := client.WithEndpoint(ctx, cluster.Endpoint(members[i%len(members)]))
			for e, err := range f.c.Watch(nodeCtx, a.watch(f, i)) {
				if err != nil {
					if ctx.Err() == nil {
						failures <- err
						cancel()
					}
					return
				}
				if !there {
					there = true
					began <- struct{}{}
				}
				if e.Change != nil && c.counting.Load() {
					c.recordSeen(e.Change.Index)
				}
			}
		})
	}
	timeout := time.After(stage.WaitTimeout)
	for i := range n {
		select {
		case <-began:
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), c.stop())
		case <-timeout:
			return nil, errors.Join(fmt.Errorf("only %d of %d watch after %v", i, n, stage.WaitTimeout), c.stop())
		}
	}
	return c, nil
}

func (c *watcherGroup) recordSeen(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all[index] = time.Now()
	select {
	case c.notify <- struct{}{}:
	default:
	}
}

// waitSeen waits until a watcher has seen the change.
func (c *watcherGroup) waitSeen(ctx context.Context, index uint64) (time.Time, error) {
	timeout := time.After(stage.WaitTimeout)
	for {
		c.mu.Lock()
		when, all := c.all[index]
		c.mu.Unlock()
		if all {
			return when, nil
		}
		select {
		case <-c.notify:
		case <-timeout:
			return when, fmt.Errorf("no watcher has seen the change at %d after %v", index, stage.WaitTimeout)
		case <-ctx.Done():
			return when, ctx.Err()
		}
	}
}

// measureLatency makes changes one at a time and returns how long they take to reach their watcher.
func (c *watcherGroup) measureLatency(ctx context.Context, f *forest) (p50 time.Duration, err error) {
	c.counting.Store(true)
	var seen []time.Duration
	for i := range watchersChanges + 1 {
		began := time.Now()
		result, err := f.c.Claim(ctx, f.newClaim(i*7919))
		if err != nil {
			return 0, err
		}
		when, err := c.waitSeen(ctx, result.Index)
		if err != nil {
			return 0, err
		}
		if i > 0 { // the first change includes catching up
			seen = append(seen, when.Sub(began))
		}
		time.Sleep(watchersPause)
	}
	slices.Sort(seen)
	return percentile(seen, 0.5), nil
}
