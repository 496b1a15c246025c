package servecmd

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/cluster/signal"
	"github.com/treenode/treenode/transport/wire"
)

// The warning begins and ends at these shares of the memory limit. They differ, so that a heap near one does not fill the log.
const (
	lowMemoryPercent    = 70
	enoughMemoryPercent = 65
)

// memoryWatcher warns while the live heap is close to the memory limit.
type memoryWatcher struct {
	limit int64
	log   hclog.Logger
	low   atomic.Pointer[wire.LowMemory] // nil while there is enough memory
}

// watchMemory samples the heap until stop is closed. It returns a function that reports the current warning, or nil.
func watchMemory(log hclog.Logger, stop <-chan struct{}) func() *wire.LowMemory {
	w := &memoryWatcher{limit: memoryLimit(os.DirFS("/")), log: log}
	if os.Getenv("GOMEMLIMIT") != "" {
		w.limit = min(w.limit, debug.SetMemoryLimit(-1)) // a negative value only reads the limit
	}
	go func() {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		for range signal.Every(time.Second/4, stop) {
			metrics.Read(heap)
			w.observe(int64(heap[0].Value.Uint64())) //nolint:gosec // no heap has 2^63 bytes
		}
	}()
	return w.low.Load
}

func (w *memoryWatcher) observe(live int64) {
	wasLow := w.low.Load() != nil
	switch {
	case wasLow && live < w.limit/100*enoughMemoryPercent:
		w.low.Store(nil)
		w.log.Info("the node has enough memory again", "live_mib", live>>20, "limit_mib", w.limit>>20)
	case wasLow || live > w.limit/100*lowMemoryPercent:
		w.low.Store(&wire.LowMemory{LiveBytes: live, LimitBytes: w.limit})
		if !wasLow {
			w.log.Warn("memory is running out, and the node may be killed: delete data, or give every node more memory", "live_mib", live>>20, "limit_mib", w.limit>>20)
		}
	}
}
