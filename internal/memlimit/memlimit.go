package memlimit

import "runtime/debug"

// Share returns one of the given number of equal parts of the memory limit, but at most maxBytes.
func Share(parts, maxBytes int) int {
	limit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	return int(min(limit/int64(parts), int64(maxBytes)))
}
