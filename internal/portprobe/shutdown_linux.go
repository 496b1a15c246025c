package portprobe

import (
	"net"
	"syscall"
)

func shutDown(l *net.TCPListener) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Control(func(fd uintptr) {
		_ = syscall.Shutdown(int(fd), syscall.SHUT_RD) // a failure does not mean that the port is in use
	})
}
