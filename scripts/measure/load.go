package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// runLoad calls f from concurrent clients for duration, after a one-second warm-up, and returns the
// sorted latencies. A client stops at its first error.
func runLoad(ctx context.Context, clients int, duration time.Duration, f func(i int64) error) ([]time.Duration, time.Duration, error) {
	var next atomic.Int64
	var counting, done atomic.Bool
	perClient := make([][]time.Duration, clients)
	failures := make([]error, clients)
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for !done.Load() && ctx.Err() == nil {
				began, counted := time.Now(), counting.Load()
				if err := f(next.Add(1)); err != nil {
					failures[i] = err
					return
				}
				if counted {
					perClient[i] = append(perClient[i], time.Since(began))
				}
			}
		})
	}
	time.Sleep(time.Second)
	counting.Store(true)
	began := time.Now()
	time.Sleep(duration)
	done.Store(true)
	elapsed := time.Since(began)
	wg.Wait()
	all := slices.Concat(perClient...)
	slices.Sort(all)
	return all, elapsed, errors.Join(failures...)
}

// percentile returns the value at the given fraction of sorted.
func percentile(sorted []time.Duration, share float64) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)-1, int(share*float64(len(sorted))))].Round(10 * time.Microsecond)
}
