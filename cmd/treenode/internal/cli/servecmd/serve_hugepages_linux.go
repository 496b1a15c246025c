package servecmd

import (
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// hugePage is the size of a transparent huge page on common platforms.
const hugePage = 2 << 20

// chunkSize is the size of each allocation. Go zeroes a whole allocation if any part of it was used
// before, which for one large allocation can take seconds on a busy machine.
const chunkSize = 2 * hugePage

// adviseHugePages asks the kernel to back the next size bytes of heap with huge pages. The state is
// a million small scattered records, and garbage cycles through all the headroom; with small pages,
// a node spends a tenth of its time or more on page faults and TLB misses. The advice uses no
// memory: it stays attached to the address range, which the heap reuses. It has no effect if huge
// pages are set to "never".
func adviseHugePages(size int) {
	gcPercent := debug.SetGCPercent(-1) // disable the collector meanwhile
	chunks := make([][]byte, size/chunkSize)
	for i := range chunks {
		chunks[i] = make([]byte, chunkSize)
		// The kernel merges adjacent ranges. Without huge page support the call fails, which is
		// harmless.
		_ = unix.Madvise(chunks[i], unix.MADV_HUGEPAGE)
	}
	runtime.KeepAlive(chunks)
	debug.SetGCPercent(gcPercent)
	// Free the range. It has the lowest addresses, so the heap reuses it first. Any pages that Go
	// zeroed are returned to the OS.
	debug.FreeOSMemory()
}

// limitHugePages ends the use of huge pages if the memory limit has become too low for the advised size.
func limitHugePages(size int, limit int64) {
	if hugePageBytes(size, limit) < size {
		_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) // fails only if the kernel has no huge pages
	}
}
