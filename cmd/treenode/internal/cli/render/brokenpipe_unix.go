//go:build unix

package render

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// WaitBrokenPipe blocks until the reader of w closes it, as "| head" does. A write would detect
// that too, but a watch may have nothing to write for days. It returns false immediately if w
// cannot be polled.
func WaitBrokenPipe(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd())}} //nolint:gosec // file descriptors fit in an int32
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
