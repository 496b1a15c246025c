package bench

import (
	"os"
	"syscall"
)

// syncData flushes f's data with fdatasync, as the log does.
func syncData(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
