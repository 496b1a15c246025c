//go:build !failpoints

package clock

import "time"

// Now returns the node's wall-clock time.
func Now() time.Time { return time.Now() }
