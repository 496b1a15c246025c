package memlimit

import (
	"math"
	"runtime/metrics"
)

// heapPercent is the share of the limit that live objects can take. The rest is lost to fragmentation and to the
// runtime's own data. With a larger heap, the collector falls behind and the process exceeds the limit.
const heapPercent = 85

// Free returns how many bytes were free after the last collection. It is at least 1, and math.MaxInt without a limit.
func Free() int {
	limit := Share(1, math.MaxInt)
	if limit == math.MaxInt {
		return limit
	}
	used := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(used)
	return max(1, limit/100*heapPercent-int(used[0].Value.Uint64())) //nolint:gosec // the size of a heap fits an int
}
