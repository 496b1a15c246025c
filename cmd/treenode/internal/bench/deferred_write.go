package bench

import (
	"errors"
	"io"
	"net"
	"syscall"
)

// deferredWriteConn defers each write until the next Read, which then waits for the response. Reading
// right after writing would waste a system call per request, at the expense of a target on the same
// machine. The peer must send nothing but responses.
type deferredWriteConn struct {
	net.Conn
	raw  syscall.RawConn
	next []byte // pending write; the caller must not modify it before Read
}

// Write implements io.Writer.
func (a *deferredWriteConn) Write(p []byte) (int, error) {
	a.next = p
	return len(p), nil
}

// Read implements io.Reader.
func (a *deferredWriteConn) Read(p []byte) (n int, err error) {
	waitErr := a.raw.Read(func(fd uintptr) bool {
		if next := a.next; next != nil {
			a.next = nil
			_, err = a.Conn.Write(next)
			return err != nil // any data that arrives from now on ends the wait
		}
		for {
			if n, err = syscall.Read(int(fd), p); !errors.Is(err, syscall.EINTR) {
				return !errors.Is(err, syscall.EAGAIN)
			}
		}
	})
	switch {
	case waitErr != nil:
		return 0, waitErr
	case err != nil:
		return 0, err
	case n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return n, nil
}
