package memlimit

import "runtime/debug"

// What happens at which share of a node's memory, in percent of live heap. Each state ends below the share at which
// it begins, so that it does not come and go with every collection. The memory above FullPercent is for
// requests in progress, for the changes that are never refused, and for garbage.
const (
	// A node warns from LowPercent, until it is below EnoughPercent.
	EnoughPercent = 50
	LowPercent    = 55
	// A node is full from FullPercent, until it is below RecoveredPercent.
	RecoveredPercent = 65
	FullPercent      = 70
)

// Share returns one of the given number of equal parts of the memory limit, but at most maxBytes.
func Share(parts, maxBytes int) int {
	limit := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	return int(min(limit/int64(parts), int64(maxBytes)))
}
