package agent

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/nvsmi"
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
		want   int64
	}{
		"idle": {func(time.Duration) step { return step{} }, 600},
		"busy": {func(time.Duration) step { return step{Activity: nvsmi.Activity{Busy: true}} }, 0},
		"bursts": {func(at time.Duration) step {
			return step{Activity: nvsmi.Activity{Busy: during(at%time.Minute, 20*time.Second, 2*time.Second)}}
		}, 38},
		"memory changes": {func(at time.Duration) step {
			return step{Activity: nvsmi.Activity{UsedMiB: int64(at / (8 * time.Minute))}}
		}, 120},
		"fails once":    {func(at time.Duration) step { return step{fails: during(at, 5*time.Minute, time.Second)} }, 240},
		"always slow":   {func(time.Duration) step { return step{takes: 3 * time.Second} }, 1},
		"hangs at last": {func(at time.Duration) step { return step{takes: at / (9 * time.Minute) * time.Hour} }, 0},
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
				if got := w.seconds(&hardware.GPUDevice{Location: address}, time.Now()); got != c.want {
					t.Errorf("the card is idle for %d s, want %d", got, c.want)
				}
				if got := w.seconds(&hardware.GPUDevice{Location: address + "/mig0"}, time.Now()); got != 0 {
					t.Errorf("a MIG instance is idle for %d s, want 0", got)
				}
				w.set(t.Context(), system, false)
				if got := w.seconds(&hardware.GPUDevice{Location: address}, time.Now()); got != 0 {
					t.Errorf("after the watch, the card is idle for %d s, want 0", got)
				}
			})
		})
	}
}
