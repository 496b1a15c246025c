//go:build !linux

package client

import "time"

// sinceBoot reads a clock that keeps running while the machine is suspended, unlike Go's
// monotonic clock.
func sinceBoot() time.Duration { return time.Duration(time.Now().UnixNano()) }
