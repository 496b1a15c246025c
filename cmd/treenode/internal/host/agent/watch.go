package agent

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/cmd/treenode/internal/host/nvsmi"
	"github.com/treenode/treenode/internal/sleep"
)

// A pass sees only the last second of a GPU's work. That is not enough to stop a job. So while the cluster says that
// a claim with an idle limit looks idle, the agent also reads the GPUs' activity every second.

const (
	watchInterval = time.Second
	// maxWatchGap is the longest time from the start of one reading to the end of the next. A longer gap may hide work.
	maxWatchGap = hardware.SlowDriver
)

// watch reads the activity of the GPUs in the background. The zero value does not run.
type watch struct {
	stop context.CancelFunc // nil unless the watch is running
	done chan struct{}

	mu sync.Mutex
	// idle has the GPUs without work at the latest reading. read is when that reading began.
	idle idleGPUs
	read time.Time
	// worked holds the time at which each GPU was last seen doing more than a desktop does.
	worked map[string]time.Time
}

// set starts or stops the watch.
func (w *watch) set(ctx context.Context, system System, on bool) {
	switch {
	case on && w.stop == nil && system.Activity != nil:
		ctx, w.stop = context.WithCancel(ctx)
		w.done = make(chan struct{})
		go w.run(ctx, system.Activity)
	case !on && w.stop != nil:
		w.stop()
		<-w.done
		w.stop = nil
		w.note(nil, time.Now())
	}
}

func (w *watch) run(ctx context.Context, read func(context.Context) (map[string]nvsmi.Activity, error)) {
	defer close(w.done)
	for ctx.Err() == nil {
		began, pause := time.Now(), watchInterval
		cards, err := read(ctx)
		w.note(cards, began)
		if err != nil || time.Since(began) > maxWatchGap { // the reading proves nothing; a slow driver must not be kept busy
			pause = time.Minute
		}
		sleep.For(ctx, pause)
	}
}

// note records a reading that has just ended. cards is empty if the reading failed.
func (w *watch) note(cards map[string]nvsmi.Activity, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, next := time.Now(), idleGPUs{}
	if w.worked == nil {
		w.worked = map[string]time.Time{}
	}
	for address, card := range cards {
		if card.Percent != 0 {
			if card.Percent >= minAnonymousPercent {
				w.worked[address] = now
			}
			continue
		}
		state, wasIdle := w.idle[address]
		if !wasIdle || card.UsedMiB != state.usedMiB || now.Sub(w.read) > maxWatchGap {
			state = idleGPU{now, card.UsedMiB}
		}
		next[address] = state
	}
	w.idle, w.read = next, began
}

// seconds refines byPasses, which is how long the agent's passes have seen a GPU idle. idle is the part of that time in
// which the watch has seen no work either. watched is the part of idle that the watch's readings cover without a gap.
func (w *watch) seconds(g *hardware.GPUDevice, byPasses int64, now time.Time) (idle, watched int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	idle = byPasses
	if worked, ok := w.worked[g.Location]; ok {
		idle = min(idle, int64(now.Sub(worked).Seconds()))
	}
	if now.Sub(w.read) > maxWatchGap {
		return idle, 0
	}
	return idle, min(idle, w.idle.seconds(g, now))
}
