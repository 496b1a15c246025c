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
	watchersPause   = 50 * time.Millisecond // between two changes
	watchersClients = 16                    // that claim
	// watchersProviders has a host, and a project, for each of 1,000 watchers.
	watchersProviders = 1000 * largeTree
)

// audience are some who watch: who of them watches what, and how many see a change.
type audience struct {
	what  string
	watch func(f *forest, i int) client.WatchOptions
	sees  func(n int) int
}

func one(int) int { return 1 }

var audiences = []audience{
	{"another project", func(*forest, int) client.WatchOptions { return client.WatchOptions{Project: "nobody"} }, nil},
	{"a project each", func(_ *forest, i int) client.WatchOptions {
		return client.WatchOptions{Project: fmt.Sprintf("%032x", i)}
	}, one},
	{"a host each", func(f *forest, i int) client.WatchOptions {
		return client.WatchOptions{Below: f.providers[i*largeTree%len(f.providers)]}
	}, one},
	{"everything", func(*forest, int) client.WatchOptions { return client.WatchOptions{} }, func(n int) int { return n }},
}

// watchers measures how long it takes until everybody who watches has seen a change, and
// what it takes from those who write.
func watchers(ctx context.Context, w workload) (failed error) {
	cluster, err := w.start(ctx)
	if err != nil {
		return err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, watchersProviders); err != nil {
		return err
	}
	head("they watch", "claims/s", "processor time of all nodes for a claim", "until all have seen a lone claim, p50", "p99")
	cells, err := f.beside(ctx, cluster, w, "nothing")
	if err != nil {
		return err
	}
	row(append(cells, "", "")...)
	for _, a := range audiences {
		if w.watch != "" && w.watch != a.what {
			continue
		}
		c, err := a.gather(ctx, f, cluster, w.watchers)
		if err != nil {
			return err
		}
		cells, err := f.beside(ctx, cluster, w, a.what)
		p50, p99 := any(""), any("")
		if err == nil && a.sees != nil {
			p50, p99, err = c.see(ctx, f)
		}
		row(append(cells, p50, p99)...)
		if err := errors.Join(err, c.leave()); err != nil {
			return err
		}
	}
	return nil
}

// beside claims for a while, and returns what that took.
func (f *forest) beside(ctx context.Context, cluster *stage.Cluster, w workload, who string) ([]any, error) {
	var claims atomic.Int64
	before := processorTime(cluster)
	latencies, took, err := hammer(ctx, watchersClients, w.duration, func(i int64) error {
		claims.Add(1)
		return f.claim(ctx, i)
	})
	spent := processorTime(cluster) - before
	return []any{who, int(float64(len(latencies)) / took.Seconds()), (spent / time.Duration(max(claims.Load(), 1))).Round(time.Microsecond)}, err
}

// processorTime is what all members have taken, of users' and the system's.
func processorTime(cluster *stage.Cluster) (all time.Duration) {
	const tick = time.Second / 100 // the kernel's for user space, on every architecture
	for _, n := range cluster.Members() {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cluster.PID(n)))
		if err != nil {
			continue
		}
		// The name, in parentheses, may hold anything. Behind it the state is the third field.
		fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
		for _, field := range fields[14-3 : 16-3] {
			if ticks, err := strconv.Atoi(string(field)); err == nil {
				all += time.Duration(ticks) * tick
			}
		}
	}
	return all
}

// crowd are all who watch.
type crowd struct {
	sees  int
	leave func() error
	// counting is off while many claim: then it would take more than what it counts.
	counting atomic.Bool

	mu   sync.Mutex
	seen map[uint64]int       // by how many, by index
	all  map[uint64]time.Time // when the last one has
	news chan struct{}
}

// gather has so many watch, the nodes in turn, and returns when all do.
func (a *audience) gather(ctx context.Context, f *forest, cluster *stage.Cluster, n int) (*crowd, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wait sync.WaitGroup
	c := &crowd{seen: map[uint64]int{}, all: map[uint64]time.Time{}, news: make(chan struct{}, 1)}
	if a.sees != nil {
		c.sees = a.sees(n)
	}
	failures := make(chan error, n)
	c.leave = func() error {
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
			at := client.WithEndpoint(ctx, cluster.Endpoint(members[i%len(members)]))
			for e, err := range f.c.Watch(at, a.watch(f, i)) {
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
					c.saw(e.Change.Index)
				}
			}
		})
	}
	late := time.After(stage.WaitTimeout)
	for i := range n {
		select {
		case <-began:
		case <-ctx.Done():
			return nil, errors.Join(ctx.Err(), c.leave())
		case <-late:
			return nil, errors.Join(fmt.Errorf("only %d of %d watch after %v", i, n, stage.WaitTimeout), c.leave())
		}
	}
	return c, nil
}

func (c *crowd) saw(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen[index]++; c.seen[index] == c.sees {
		c.all[index] = time.Now()
		select {
		case c.news <- struct{}{}:
		default:
		}
	}
}

// until waits until everybody who is to see the change has.
func (c *crowd) until(ctx context.Context, index uint64) (time.Time, error) {
	late := time.After(stage.WaitTimeout)
	for {
		c.mu.Lock()
		when, all := c.all[index]
		c.mu.Unlock()
		if all {
			return when, nil
		}
		select {
		case <-c.news:
		case <-late:
			return when, fmt.Errorf("not all have seen the change at %d after %v", index, stage.WaitTimeout)
		case <-ctx.Done():
			return when, ctx.Err()
		}
	}
}

// see makes one change after the other, and returns how long it takes until everybody has
// seen it.
func (c *crowd) see(ctx context.Context, f *forest) (p50, p99 any, err error) {
	c.counting.Store(true)
	var seen []time.Duration
	for i := range watchersChanges + 1 {
		began := time.Now()
		result, err := f.c.Claim(ctx, f.holder(i*7919))
		if err != nil {
			return "", "", err
		}
		when, err := c.until(ctx, result.Index)
		if err != nil {
			return "", "", err
		}
		if i > 0 { // with the first one they catch up with what was before
			seen = append(seen, when.Sub(began))
		}
		time.Sleep(watchersPause)
	}
	slices.Sort(seen)
	return at(seen, 0.5), at(seen, 0.99), nil
}
