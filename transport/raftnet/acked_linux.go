package raftnet

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// bytesAcked returns how many bytes the peer's kernel has acknowledged, and the
// time since its last ACK.
func bytesAcked(conn net.Conn) (bytes uint64, ago time.Duration, known bool) {
	s, ok := conn.(syscall.Conn)
	if !ok {
		return 0, 0, false
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, 0, false
	}
	var info *unix.TCPInfo
	var sockErr error
	err = raw.Control(func(fd uintptr) {
		info, sockErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	if err != nil || sockErr != nil {
		return 0, 0, false
	}
	return info.Bytes_acked, time.Duration(info.Last_ack_recv) * time.Millisecond, true
}
