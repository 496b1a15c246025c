package agent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
)

func TestWatch(t *testing.T) {
	const address, length = "0000:3b:00.0", 10*time.Minute + time.Second/2
	during := func(at, from, length time.Duration) bool { return from <= at && at < from+length }
	// step is what the driver does at some time.
	type step struct {
		nvsmi.Activity
		fails bool
		takes time.Duration
	}
	for name, c := range map[string]struct {
		driver func(at time.Duration) step
		// The passes see no work for an hour.
		wantIdle, wantWatched int64
	}{
		"idle":    {func(time.Duration) step { return step{} }, 3600, 600},
		"busy":    {func(time.Duration) step { return step{Percent: 90} }, 0, 0},
		"desktop": {func(time.Duration) step { return step{Percent: 3} }, 3600, 0},
		"unknown": {func(time.Duration) step { return step{Percent: -1} }, 3600, 0},
		"bursts": {func(at time.Duration) step {
			if during(at%time.Minute, 20*time.Second, 2*time.Second) {
				return step{Percent: 90}
			}
			return step{}
		}, 39, 38},
		"memory changes": {func(at time.Duration) step {
			return step{UsedMiB: int64(at / (8 * time.Minute))}
		}, 3600, 120},
		"fails once":  {func(at time.Duration) step { return step{fails: during(at, 5*time.Minute, time.Second)} }, 3600, 240},
		"always slow": {func(time.Duration) step { return step{takes: 3 * time.Second} }, 3600, 1},
		"hangs at last": {func(at time.Duration) step {
			if at < 9*time.Minute {
				return step{}
			}
			return step{takes: time.Hour}
		}, 3600, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				system := System{Activity: func(ctx context.Context) (map[string]nvsmi.Activity, error) {
					s := c.driver(time.Since(start))
					select {
					case <-time.After(s.takes):
					case <-ctx.Done():
					}
					if s.fails {
						return nil, errors.New("no driver")
					}
					return map[string]nvsmi.Activity{address: s.Activity}, nil
				}}
				var w watch
				w.set(t.Context(), system, true)
				time.Sleep(length)
				want := func(what, location string, wantIdle, wantWatched int64) {
					t.Helper()
					idle, watched := w.seconds(&hardware.GPUDevice{Location: location}, 3600, time.Now())
					if idle != wantIdle || watched != wantWatched {
						t.Errorf("%s: got %d s idle and %d s watched, want %d and %d", what, idle, watched, wantIdle, wantWatched)
					}
				}
				want("the card", address, c.wantIdle, c.wantWatched)
				want("a MIG instance", address+"/mig0", 3600, 0)
				w.set(t.Context(), system, false)
				want("after the watch", address, c.wantIdle, 0)
			})
		})
	}
}
