package servecmd

import (
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/snapstore"
)

// By default Go lets the heap grow to twice the live data, so a gigabyte of state needs two, and it
// collects a small heap needlessly often. The headroom for garbage is therefore set from the live
// size: it is minHeadroom, but between minGCPercent and maxGCPercent of that size.
const (
	minHeadroom    = 160 << 20
	minGCPercent   = 60
	maxGCPercent   = 300 // limits heap growth between two samples
	gcTuneInterval = 250 * time.Millisecond
	gcHysteresis   = 10 // ignore changes smaller than 1/gcHysteresis
)

// While a large heap is collected, new allocations use up the remaining headroom. Once it is gone,
// allocating goroutines must assist the collector, and claims stall. The runtime starts a cycle
// between 70% of the headroom and 4 MiB before its end, based on earlier cycles, so after a quiet
// hour it starts too late. tuneGC therefore starts the cycle earlier. If the heap grows past both
// thresholds between two samples, the runtime has seen the growth in time.
const (
	earlyGCPercent   = 58 // percent of the headroom
	runtimeGCPercent = 70
)

// gcDue reports whether to start a collection, given the live, goal and current heap sizes.
func gcDue(live, goal, now uint64) bool {
	if live < minHeadroom || goal <= live || now <= live {
		return false
	}
	used := (now - live) * 100 / (goal - live)
	return used >= earlyGCPercent && used < runtimeGCPercent
}

// gcPercentFor returns the GOGC value for a live heap size.
func gcPercentFor(live uint64) int {
	percent := uint64(maxGCPercent)
	if live > 0 {
		percent = min(percent, minHeadroom*100/live)
	}
	return int(max(percent, minGCPercent))
}

// expectedHeapSize estimates a node's heap: three times its snapshot size, plus headroom for
// garbage.
func expectedHeapSize(dataDir string) int {
	largest := int64(0)
	states, _ := filepath.Glob(filepath.Join(dataDir, datadir.SnapshotDir, "*", snapstore.StateFile)) // the pattern is valid
	for _, name := range states {
		if info, err := os.Stat(name); err == nil { // the snapshot may have been deleted
			largest = max(largest, info.Size())
		}
	}
	return int(3*largest) + 2*minHeadroom
}

// hugePageBytes returns how much of the heap should use huge pages: none if it may come close to the memory limit.
// The kernel fills the gaps in a huge page with memory that Go has released and no longer counts, so the process
// could be killed although its heap is within the limit.
func hugePageBytes(heapSize int, limit int64) int {
	if int64(heapSize) > limit/2 {
		return 0
	}
	return heapSize
}

// hugePagesOnce limits the advice to once per process, because it persists.
var hugePagesOnce sync.Once

// advisedBytes is how much of the heap uses huge pages.
var advisedBytes int

// tuneGC adjusts the garbage collector until stop is closed. It does nothing if GOGC or GOMEMLIMIT
// is set. It must be called after watchMemory, which sets the collector's memory limit in any case.
func tuneGC(dataDir string, stop <-chan struct{}) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	hugePagesOnce.Do(func() {
		advisedBytes = hugePageBytes(expectedHeapSize(dataDir), debug.SetMemoryLimit(-1))
		adviseHugePages(advisedBytes)
	})
	go func() {
		tick := time.NewTicker(gcTuneInterval)
		defer tick.Stop()
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
		before := debug.SetGCPercent(maxGCPercent)
		defer func() { debug.SetGCPercent(before) }()
		for current := maxGCPercent; ; {
			select {
			case <-stop:
				return
			case <-tick.C:
			}
			limitHugePages(advisedBytes, debug.SetMemoryLimit(-1))
			metrics.Read(heap)
			live := heap[0].Value.Uint64()
			if gcDue(live, heap[1].Value.Uint64(), heap[2].Value.Uint64()) {
				runtime.GC()
				continue
			}
			percent := gcPercentFor(live)
			diff := max(percent-current, current-percent)
			reachesMin := percent == minGCPercent && current != percent
			if diff*gcHysteresis > current || reachesMin {
				debug.SetGCPercent(percent)
				current = percent
			}
		}
	}()
}
