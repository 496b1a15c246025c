package stage

import (
	"errors"
	"os"
	"syscall"
)

func (l *loopDisks) fill(node int, leaveBytes int64) error {
	var s syscall.Statfs_t
	if err := syscall.Statfs(l.mount(node), &s); err != nil {
		return err
	}
	f, err := os.OpenFile(l.fillerPath(node), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	// Take the free space, and less if the node allocates some meanwhile.
	size := int64(s.Bavail)*s.Bsize - leaveBytes //nolint:gosec // far below 2^63
	for size > 0 {
		err = syscall.Fallocate(int(f.Fd()), 0, 0, size)
		if !errors.Is(err, syscall.ENOSPC) {
			break
		}
		size -= s.Bsize
	}
	return errors.Join(err, f.Close())
}
