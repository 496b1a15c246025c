//go:build failpoints

package clock

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cluster/failpoint"
)

// skewedClock is a clock that jumped by offset at since, and has run at its own
// rate from then on.
type skewedClock struct {
	since  time.Time
	offset time.Duration
	rate   float64
}

var current atomic.Pointer[skewedClock]

func init() { failpoint.Watch("TREENODE_CLOCK_FILE", set) }

// set parses "TIME OFFSET RATE": the RFC 3339 time at which the skew starts, how
// far ahead the clock is then, and its seconds per real second. An empty string
// removes the skew.
func set(text string) error {
	if text == "" {
		current.Store(nil)
		return nil
	}
	var since, offset string
	w := &skewedClock{}
	if _, err := fmt.Sscan(text, &since, &offset, &w.rate); err != nil {
		return fmt.Errorf("clock: %q is not of the form TIME OFFSET RATE: %w", text, err)
	}
	var err error
	w.since, err = time.Parse(time.RFC3339Nano, since)
	if err != nil {
		return fmt.Errorf("clock: %w", err)
	}
	w.offset, err = time.ParseDuration(offset)
	if err != nil {
		return fmt.Errorf("clock: %w", err)
	}
	current.Store(w)
	return nil
}

// Now returns the node's wall-clock time.
func Now() time.Time {
	now := time.Now()
	if w := current.Load(); w != nil {
		return w.at(now)
	}
	return now
}

// at returns the clock's reading at the real time now.
func (w *skewedClock) at(now time.Time) time.Time {
	elapsed := now.Sub(w.since)
	return w.since.Add(w.offset + time.Duration(float64(elapsed)*w.rate))
}
