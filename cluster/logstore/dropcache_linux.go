//go:build linux && (amd64 || arm64)

package logstore

import (
	"os"
	"syscall"
)

// fadviseDontNeed is POSIX_FADV_DONTNEED. It does not evict dirty pages.
const fadviseDontNeed = 4

func dropPages(f *os.File) error {
	if _, _, errno := syscall.Syscall6(syscall.SYS_FADVISE64, f.Fd(), 0, 0, fadviseDontNeed, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
