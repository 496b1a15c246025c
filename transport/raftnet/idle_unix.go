//go:build unix

package raftnet

import (
	"errors"
	"net"
	"syscall"
)

// isIdleAndOpen reports whether an idle connection has no pending data, EOF or
// error. It neither blocks nor consumes data.
func isIdleAndOpen(conn net.Conn) bool {
	s, ok := conn.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return false
	}
	var peekErr error
	err = raw.Read(func(fd uintptr) bool {
		for {
			var b [1]byte
			_, _, peekErr = syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
			if !errors.Is(peekErr, syscall.EINTR) {
				return true
			}
		}
	})
	return err == nil && (errors.Is(peekErr, syscall.EAGAIN) || errors.Is(peekErr, syscall.EWOULDBLOCK))
}
