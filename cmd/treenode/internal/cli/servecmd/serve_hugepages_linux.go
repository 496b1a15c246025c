package servecmd

import (
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// hugePage is the size of the kernel's large pages where they are small enough to matter.
const hugePage = 2 << 20

// piece is how much is allocated at a time. Go writes zeros to all of an allocation of which
// any part has been used before: in one piece, that is sometimes the whole room, and takes a
// busy machine seconds.
const piece = 2 * hugePage

// adviseHugePages asks the kernel for large pages below the next so many bytes of the
// heap. A state is a million small records in many places, and garbage passes through
// all of the heap's room: page by page, a node spends a tenth of its time and more in the
// kernel, and in looking addresses up. It takes no memory by itself: the advice stays with
// the addresses, which the heap uses again. Where an operator has turned large pages
// off ("never"), it does nothing.
func adviseHugePages(size int) {
	pace := debug.SetGCPercent(-1) // no collection meanwhile
	pieces := make([][]byte, size/piece)
	for i := range pieces {
		pieces[i] = make([]byte, piece)
		// Neighbours become one area for the kernel. One without large pages refuses,
		// and all goes on as without them.
		_ = unix.Madvise(pieces[i], unix.MADV_HUGEPAGE)
	}
	runtime.KeepAlive(pieces)
	debug.SetGCPercent(pace)
	// The addresses are free from here on, and the lowest, which are used first. Where Go
	// wrote zeros to them all the same, their memory goes back.
	debug.FreeOSMemory()
}
