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
	watchersChanges = 100
	watchersPause   = 50 * time.Millisecond // pause between two changes
	watchersClients = 16                    // clients that claim
	// watchersProviders is enough to give each of 1,000 watchers its own host and project.
	watchersProviders = 1000 * largeTree
)

// watchScenario describes what each watcher watches, and how many of them see a given change.
type watchScenario struct {
	what       string
	watch      func(f *forest, i int) client.WatchOptions
	recipients func(n int) int
}

func one(int) int { return 1 }

var watchScenarios = []watchScenario{
	{"another project", func(*forest, int) client.WatchOptions { return client.WatchOptions{Project: "nobody"} }, nil},
	{"a project each", func(_ *forest, i int) client.WatchOptions {
		return client.WatchOptions{Project: fmt.Sprintf("%032x", i)}
	}, one},
	{"a host each", func(f *forest, i int) client.WatchOptions {
		return client.WatchOptions{Below: f.providers[i*largeTree%len(f.providers)]}
	}, one},
	{"everything", func(*forest, int) client.WatchOptions { return client.WatchOptions{} }, func(n int) int { return n }},
}

// measureWatchers measures how long a change takes to reach all its watchers, and how much they slow down
// writers.
func measureWatchers(ctx context.Context, w workload) (failed error) {
	cluster, err := w.start(ctx)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, watchersProviders); err != nil {
		return err
	}
	printHeader("they watch", "claims/s", "processor time of all nodes for a claim", "until all have seen a lone claim, p50", "p99")
	cells, err := f.measureClaims(ctx, cluster, w, "nothing")
	if err != nil {
		return err
	}
	printRow(append(cells, "", "")...)
	for _, a := range watchScenarios {
		if w.watch != "" && w.watch != a.what {
			continue
		}
		c, err := a.startWatchers(ctx, f, cluster, w.watchers)
		if err != nil {
			return err
		}
		cells, err := f.measureClaims(ctx, cluster, w, a.what)
		p50, p99 := any(""), any("")
		if err == nil && a.recipients != nil {
			p50, p99, err = c.measureLatency(ctx, f)
		}
		printRow(append(cells, p50, p99)...)
		if err := errors.Join(err, c.stop()); err != nil {
			return err
		}
	}
	return nil
}

// measureClaims claims for a while and returns table cells with the rate and the CPU time per claim.
func (f *forest) measureClaims(ctx context.Context, cluster *stage.Cluster, w workload, who string) ([]any, error) {
	var claims atomic.Int64
	before := cpuTime(cluster)
	latencies, elapsed, err := runLoad(ctx, watchersClients, w.duration, func(i int64) error {
		claims.Add(1)
		return f.claim(ctx, i)
	})
	spent := cpuTime(cluster) - before
	return []any{who, int(float64(len(latencies)) / elapsed.Seconds()), (spent / time.Duration(max(claims.Load(), 1))).Round(time.Microsecond)}, err
}

// cpuTime returns the user and system CPU time of all members.
func cpuTime(cluster *stage.Cluster) (all time.Duration) {
	const tick = time.Second / 100 // USER_HZ, the same on every architecture
	for _, n := range cluster.Members() {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cluster.PID(n)))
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
	recipients int
	stop       func() error
	// counting is turned off under heavy load, where counting would distort the measurement.
	counting atomic.Bool

	mu     sync.Mutex
	seen   map[uint64]int       // number of watchers, by index
	all    map[uint64]time.Time // when the last watcher saw the index
	notify chan struct{}
}

// startWatchers starts n watchers, spread over the nodes, and returns when all are watching.
func (a *watchScenario) startWatchers(ctx context.Context, f *forest, cluster *stage.Cluster, n int) (*watcherGroup, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	c := &watcherGroup{seen: map[uint64]int{}, all: map[uint64]time.Time{}, notify: make(chan struct{}, 1)}
	if a.recipients != nil {
		c.recipients = a.recipients(n)
	}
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
	if c.seen[index]++; c.seen[index] == c.recipients {
		c.all[index] = time.Now()
		select {
		case c.notify <- struct{}{}:
		default:
		}
	}
}

// waitForAll waits until all expected watchers have seen the change.
func (c *watcherGroup) waitForAll(ctx context.Context, index uint64) (time.Time, error) {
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
			return when, fmt.Errorf("not all have seen the change at %d after %v", index, stage.WaitTimeout)
		case <-ctx.Done():
			return when, ctx.Err()
		}
	}
}

// measureLatency makes changes one at a time and returns how long they take to reach all watchers.
func (c *watcherGroup) measureLatency(ctx context.Context, f *forest) (p50, p99 any, err error) {
	c.counting.Store(true)
	var seen []time.Duration
	for i := range watchersChanges + 1 {
		began := time.Now()
		result, err := f.c.Claim(ctx, f.newClaim(i*7919))
		if err != nil {
			return "", "", err
		}
		when, err := c.waitForAll(ctx, result.Index)
		if err != nil {
			return "", "", err
		}
		if i > 0 { // the first change includes catching up
			seen = append(seen, when.Sub(began))
		}
		time.Sleep(watchersPause)
	}
	slices.Sort(seen)
	return percentile(seen, 0.5), percentile(seen, 0.99), nil
}
