package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

const (
	watchersProviders = 1000 * largeTree
	// watchersClients write without pause under full load. pacedClients write at a given rate; they are more,
	// so that slow responses do not limit the rate.
	watchersClients = 16
	pacedClients    = 64
	// maxWatcherLag is how far watchers that keep up may lag.
	maxWatcherLag = time.Second
	// The search for the highest rate doubles firstRate until a trial fails, and then halves the gap.
	firstRate, rateBisections = 125, 3
	// narrowInterval is the time between two writes for the narrow watcher. narrowTimeout limits the wait for
	// the last one.
	narrowInterval, narrowTimeout = 20 * time.Millisecond, 10 * time.Second
	// narrowName is the project, or the key, of the narrow watcher.
	narrowName = "narrow"
)

// watchedStore is a running cluster of treenode or etcd.
type watchedStore struct {
	name      string // a key of watchReaders
	endpoints []string
	// write makes change i, which the narrow watcher sees if narrow is true. It returns the log index or
	// revision.
	write func(ctx context.Context, i int64, narrow bool) (uint64, error)
}

// watchFigures are the results for one store.
type watchFigures struct {
	followedRate       int
	narrowLag          time.Duration
	unwatched, watched int // writes per second under full load
}

// measureWatchers measures how many writes watchers of everything can follow, and what they cost others.
//
// The watchers are spread over three nodes, run in a second process, and receive every event uncompressed: about
// 1 KiB for a claim in treenode, and 300 bytes for a put in etcd. A write's lag is the time from its response until
// the last watcher has it. A fixed rate of 64 writers passes if the store reaches 95% of it, and no lag is a second
// or more. Buffers absorb a part of so short a trial, so the rate that a store can sustain is lower. For full load,
// 16 clients write as fast as they can, and each node also has a narrow watcher of a single project or key.
func measureWatchers(ctx context.Context, w workload) error {
	own, err := treenodeWatchers(ctx, w)
	if err != nil {
		return err
	}
	header, all := []any{"measure", "treenode"}, []watchFigures{own}
	if w.etcd != "none" {
		version, figures, err := etcdWatchers(ctx, w)
		if err != nil {
			return err
		}
		header, all = append(header, "etcd "+version), append(all, figures)
	}
	rate := []any{fmt.Sprintf("highest write rate at which %d watchers of everything stay within one second", w.watchers)}
	lag, kept := []any{"lag of a narrow watcher beside them, under full load, p99"}, []any{"writers' rate beside them"}
	for _, f := range all {
		rate, lag = append(rate, fmt.Sprintf("%d/s", f.followedRate)), append(lag, f.narrowLag.Round(time.Millisecond))
		kept = append(kept, fmt.Sprintf("%d%% (%d of %d/s)", 100*f.watched/max(f.unwatched, 1), f.watched, f.unwatched))
	}
	printHeader(header...)
	printRow(rate...)
	printRow(lag...)
	printRow(kept...)
	return nil
}

func treenodeWatchers(ctx context.Context, w workload) (_ watchFigures, failed error) {
	cluster, err := w.start(ctx)
	if err != nil {
		return watchFigures{}, err
	}
	defer func() { failed = errors.Join(failed, cluster.End(ctx)) }()
	f := &forest{c: cluster.Client, aggregate: uuid.NewString()}
	if err := f.grow(ctx, watchersProviders); err != nil {
		return watchFigures{}, err
	}
	s := &watchedStore{name: "treenode", write: func(ctx context.Context, i int64, narrow bool) (uint64, error) {
		claim := f.newClaim(int(i) * 7919)
		if narrow {
			claim.Project = narrowName
		}
		result, err := f.c.Claim(ctx, claim)
		return result.Index, err
	}}
	for _, n := range cluster.Members() {
		s.endpoints = append(s.endpoints, cluster.Endpoint(n))
	}
	return s.measure(ctx, w)
}

func (s *watchedStore) measure(ctx context.Context, w workload) (f watchFigures, err error) {
	f.unwatched, _, err = s.writeFully(ctx, w)
	if err != nil {
		return f, err
	}
	f.watched, f.narrowLag, err = s.measureFullLoad(ctx, w)
	if err != nil {
		return f, err
	}
	f.followedRate, err = highestRate(func(rate int) (bool, error) { return s.keepsUp(ctx, w, rate) })
	return f, err
}

// highestRate returns the highest rate that passed the trial, or 0.
func highestRate(trial func(rate int) (bool, error)) (int, error) {
	passed, failed := 0, 0
	for rate, bisections := firstRate, 0; bisections <= rateBisections; {
		ok, err := trial(rate)
		if err != nil {
			return 0, err
		}
		if ok {
			passed = rate
		} else {
			failed = rate
		}
		if rate *= 2; failed > 0 {
			rate, bisections = (passed+failed)/2, bisections+1
		}
	}
	return passed, nil
}

// keepsUp writes at a rate, and reports whether the store reached it and every write reached every watcher
// within maxWatcherLag.
func (s *watchedStore) keepsUp(ctx context.Context, w workload, rate int) (_ bool, failed error) {
	p, err := startWatcherProcess(ctx, s.name, "", w.watchers, s.endpoints)
	if err != nil {
		return false, err
	}
	defer func() { failed = errors.Join(failed, p.stop()) }()
	var next atomic.Int64
	var acks timeline
	var clients sync.WaitGroup
	start, failures := time.Now(), make([]error, pacedClients)
	for c := range failures {
		clients.Go(func() {
			for failures[c] == nil && time.Since(start) < w.duration {
				i := next.Add(1)
				due := time.Duration(i) * time.Second / time.Duration(rate)
				if due > w.duration {
					return
				}
				time.Sleep(due - time.Since(start))
				var position uint64
				position, failures[c] = s.write(ctx, i, false)
				acks.add(position, time.Now())
			}
		})
	}
	clients.Wait()
	if err := errors.Join(failures...); err != nil {
		return false, err
	}
	reached := float64(len(acks.points)) / time.Since(start).Seconds()
	lag := percentile(p.lags(acks.points, maxWatcherLag), 1)
	fmt.Fprintf(os.Stderr, "%s: %.0f of %d writes/s, largest lag %v\n", s.name, reached, rate, lag.Round(time.Millisecond))
	return reached >= 0.95*float64(rate) && lag < maxWatcherLag, nil
}

// measureFullLoad returns the writers' rate beside the watchers of everything, and the p99 of a narrow
// watcher's lag.
func (s *watchedStore) measureFullLoad(ctx context.Context, w workload) (rate int, lag time.Duration, failed error) {
	wide, err := startWatcherProcess(ctx, s.name, "", w.watchers, s.endpoints)
	if err != nil {
		return 0, 0, err
	}
	defer func() { failed = errors.Join(failed, wide.stop()) }()
	narrow, err := startWatcherProcess(ctx, s.name, narrowName, len(s.endpoints), s.endpoints) // one on each node
	if err != nil {
		return 0, 0, err
	}
	defer func() { failed = errors.Join(failed, narrow.stop()) }()
	rate, acks, err := s.writeFully(ctx, w)
	if err != nil {
		return 0, 0, err
	}
	return rate, percentile(narrow.lags(acks, narrowTimeout), 0.99), nil
}

// writeFully writes as fast as the store allows. It returns the rate, and the writes for the narrow watcher.
func (s *watchedStore) writeFully(ctx context.Context, w workload) (int, []point, error) {
	var acks timeline
	narrowDue := time.NewTicker(narrowInterval)
	defer narrowDue.Stop()
	latencies, elapsed, err := runLoad(ctx, watchersClients, w.duration, func(i int64) error {
		select {
		case <-narrowDue.C:
			position, err := s.write(ctx, i, true)
			acks.add(position, time.Now())
			return err
		default:
			_, err := s.write(ctx, i, false)
			return err
		}
	})
	return int(float64(len(latencies)) / elapsed.Seconds()), acks.points, err
}

// point is a log index or revision, and when it was reached.
type point struct {
	position uint64
	at       time.Time
}

// timeline collects points from several goroutines.
type timeline struct {
	mu     sync.Mutex
	points []point
}

func (t *timeline) add(position uint64, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.points = append(t.points, point{position, at})
}

// reached returns when the position was first reached.
func (t *timeline) reached(position uint64) (time.Time, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.points, func(p point) bool { return p.position >= position })
	if i < 0 {
		return time.Time{}, false
	}
	return t.points[i].at, true
}
