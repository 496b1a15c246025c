package waiter

import (
	"errors"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// syncFileSystem makes all that has been written to a directory's file system durable.
func syncFileSystem(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(int(file.Fd()))), file.Close())
}

// geteuid is replaced by tests.
var geteuid = os.Geteuid

// isSameUser reports whether the other end of a connection is a process of this one's user.
func isSameUser(conn *net.UnixConn) (same bool) {
	raw, err := conn.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) {
		peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		same = err == nil && int(peer.Uid) == geteuid()
	}) == nil && same
}
