package client

import (
	"time"

	"golang.org/x/sys/unix"
)

// newSuspendClock returns a clock that starts at zero, and runs only while the machine is suspended. Go's
// monotonic clock stops then.
func newSuspendClock() func() time.Duration {
	// Two clocks can't be read at once. In this order, a delay between the readings never looks like a suspension.
	awake := readClock(unix.CLOCK_MONOTONIC)
	before := readClock(unix.CLOCK_BOOTTIME) - awake
	return func() time.Duration {
		sinceBoot := readClock(unix.CLOCK_BOOTTIME)
		return max(0, sinceBoot-readClock(unix.CLOCK_MONOTONIC)-before)
	}
}

func readClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // every kernel that Go supports has both clocks
	return time.Duration(t.Nano())
}
