//go:build !linux

package bench

import "os"

// syncData flushes f with a full sync, because fdatasync is not portable.
func syncData(f *os.File) error { return f.Sync() }
