//go:build unix

package render

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// WaitBrokenPipe waits until nobody reads any more what is written there, as behind "| head": a write
// would tell, but a watch may have nothing to write for days. It returns false at once where
// that can't be told.
func WaitBrokenPipe(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd())}} //nolint:gosec // a descriptor is small
	for {
		switch _, err := unix.Poll(fds, -1); {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return false
		default:
			return fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
		}
	}
}
