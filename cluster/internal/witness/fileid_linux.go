package witness

import (
	"io/fs"

	"golang.org/x/sys/unix"
)

func statTrace(path string) (Trace, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return Trace{}, &fs.PathError{Op: "statx", Path: path, Err: err}
	}
	t := Trace{Inode: s.Ino}
	if s.Mask&unix.STATX_BTIME != 0 {
		t.Born = s.Btime.Sec*1e9 + int64(s.Btime.Nsec)
	}
	return t, nil
}
