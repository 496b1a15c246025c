//go:build !linux

package client

import "time"

// newSuspendClock returns a clock that starts at zero, and runs only while the machine is suspended. Go's
// monotonic clock stops then, and the wall clock does not.
func newSuspendClock() func() time.Duration {
	start := time.Now()
	return func() time.Duration {
		now := time.Now()
		return max(0, now.Round(0).Sub(start.Round(0))-now.Sub(start))
	}
}
