package projectcopy

import (
	"time"

	"golang.org/x/sys/unix"
)

// created returns when an entry was created or, if the file system does not tell, when it was modified.
func created(path string) time.Time {
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &stat); err != nil || stat.Btime.Sec == 0 {
		return modified(path)
	}
	return time.Unix(stat.Btime.Sec, int64(stat.Btime.Nsec))
}
