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

// Go lets the heap grow to twice what is live before it collects: a gigabyte of
// state would take two. And it collects a small heap so often that collections
// cost more than they need to. So the room for garbage is set by what is live:
// about half of it, and at least garbageMin.
const (
	garbageMin       = 160 << 20
	garbagePercent   = 60
	garbageMost      = 300 // percent; bounds what a heap can grow to between two looks
	collectorLooks   = 250 * time.Millisecond
	collectorInertia = 10 // percent
)

// While a large heap is collected, what is allocated takes up the rest of the room, and once
// that is full, whoever needs memory has to collect first: claims stand still. Go begins
// between 70% of the room and 4 MiB before its end, as late as the collections before let
// it, of which those of a quiet hour say that nothing is allocated meanwhile. So a large heap
// is collected from here, before Go thinks of it. Between two looks the heap grows by less
// than what lies between the two bounds, or Go has seen in time how fast it grows.
const (
	roomBegin   = 58 // percent
	roomGoBegin = 70
)

// isDue reports whether a collection has to be begun, of a heap with so much alive, which may
// grow to goal and has so much now.
func isDue(live, goal, now uint64) bool {
	if live < garbageMin || goal <= live || now <= live {
		return false
	}
	used := (now - live) * 100 / (goal - live)
	return used >= roomBegin && used < roomGoBegin
}

// collectorPercent is the value of GOGC for a heap with so much alive.
func collectorPercent(live uint64) int {
	percent := uint64(garbageMost)
	if live > 0 {
		percent = min(percent, garbageMin*100/live)
	}
	return int(max(percent, garbagePercent))
}

// heapExpected is about what the heap of a node with that data grows to: a state takes three
// times what its snapshot does, and garbage has room beside it.
func heapExpected(dataDir string) int {
	largest := int64(0)
	states, _ := filepath.Glob(filepath.Join(dataDir, datadir.SnapshotDir, "*", snapstore.StateFile)) // the pattern is right
	for _, name := range states {
		if about, err := os.Stat(name); err == nil { // one that is not there any more has no size
			largest = max(largest, about.Size())
		}
	}
	return int(3*largest) + 2*garbageMin
}

// hugePagesAsked is once for a process: the advice stays with the heap.
var hugePagesAsked sync.Once

// steerCollector keeps the collector's pace right until stop closes. An
// operator's own GOGC or GOMEMLIMIT is left alone.
func steerCollector(dataDir string, stop <-chan struct{}) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	keepWithinMemory()
	hugePagesAsked.Do(func() { adviseHugePages(heapExpected(dataDir)) })
	go func() {
		tick := time.NewTicker(collectorLooks)
		defer tick.Stop()
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"}, {Name: "/memory/classes/heap/objects:bytes"}}
		before := debug.SetGCPercent(garbageMost)
		defer func() { debug.SetGCPercent(before) }()
		for now := garbageMost; ; {
			select {
			case <-stop:
				return
			case <-tick.C:
			}
			metrics.Read(heap)
			live := heap[0].Value.Uint64()
			if isDue(live, heap[1].Value.Uint64(), heap[2].Value.Uint64()) {
				runtime.GC()
				continue
			}
			percent := collectorPercent(live)
			if diff := percent - now; diff*collectorInertia > now || -diff*collectorInertia > now || percent == garbagePercent && now != percent {
				debug.SetGCPercent(percent)
				now = percent
			}
		}
	}()
}
