package admission

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hungUp reports whether the client has closed c, even if its request is unread.
func hungUp(c net.Conn) (closed bool) {
	if tcp, ok := c.(*net.TCPConn); ok {
		control(tcp, func(fd int) {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) //nolint:gosec // a descriptor
			closed = err == nil && n > 0
		})
	}
	return closed
}

// setBacklog changes how many connections may wait to be accepted.
func setBacklog(l net.Listener, n int) {
	if tcp, ok := l.(*net.TCPListener); ok {
		control(tcp, func(fd int) { _ = unix.Listen(fd, n) }) // it cannot fail on a listening socket
	}
}

// control calls f with the descriptor of a socket, unless that is closed.
func control(socket syscall.Conn, f func(fd int)) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
}
