package client

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot reads a clock that keeps running while the machine is suspended, unlike Go's
// monotonic clock.
func sinceBoot() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		return time.Duration(time.Now().UnixNano()) // a kernel before 2.6.39
	}
	return time.Duration(t.Nano())
}
