package main

import (
	"context"
	"sync"
	"time"
)

// Timing of the probe.
const (
	probeInterval  = 10 * time.Millisecond
	minRecordedLag = 20 * time.Millisecond // shorter delays are ignored
)

// delayedTick is one delayed tick of the driver.
type delayedTick struct {
	At int64         `json:"at"` // when it fired
	By time.Duration `json:"by_nanos"`
}

// lagProbe measures how busy the machine was: if the driver waited for a CPU, the nodes did too.
type lagProbe struct {
	now func() int64

	mu    sync.Mutex
	ticks []delayedTick
}

// run measures until the context ends.
func (l *lagProbe) run(ctx context.Context) {
	t := time.NewTimer(probeInterval)
	defer t.Stop()
	for {
		due := time.Now().Add(probeInterval)
		t.Reset(probeInterval)
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		if by := time.Since(due); by >= minRecordedLag {
			l.mu.Lock()
			l.ticks = append(l.ticks, delayedTick{l.now(), by})
			l.mu.Unlock()
		}
	}
}

// within returns the largest delay of any tick that was due or fired between begin and end.
func (l *lagProbe) within(begin, end int64) (worst time.Duration) {
	if l == nil {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.ticks {
		if t.At >= begin && t.At-t.By.Nanoseconds() <= end {
			worst = max(worst, t.By)
		}
	}
	return worst
}
