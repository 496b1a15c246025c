package localuser

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// Sizes and offsets in the messages of sock_diag(7).
const (
	endpointsBytes = 36 // the ports and addresses at the start of inet_diag_sockid
	requestBytes   = unix.SizeofNlMsghdr + 56
	// In inet_diag_msg.
	portsOffset, uidOffset, inodeOffset = 4, 64, 68
	messageBytes                        = 72
	// maxResponseBytes leaves room for a message's attributes, which the kernel truncates if necessary.
	maxResponseBytes = 512
)

// loopbackIndex is the index of the loopback interface in every network namespace.
const loopbackIndex = 1

// diag is the process's netlink socket, which stays open because opening one costs more than a lookup.
var diag struct {
	sync.Mutex
	fd     int
	isOpen bool
}

// ownerByDiag is ownerOf, by sock_diag(7).
func ownerByDiag(from, to netip.AddrPort) (uid int, _ error) {
	request := lookupRequest(from, to)
	var buf [maxResponseBytes]byte
	n, err := exchange(request, buf[:])
	if err != nil {
		return 0, err
	}
	kind, body := binary.NativeEndian.Uint16(buf[4:]), buf[unix.SizeofNlMsghdr:]
	if kind == unix.NLMSG_ERROR {
		errno := unix.Errno(-binary.NativeEndian.Uint32(body))
		if errno == unix.ENOENT {
			return 0, errNoOwner
		}
		return 0, os.NewSyscallError("sock_diag", errno)
	}
	if n < unix.SizeofNlMsghdr+messageBytes {
		return 0, fmt.Errorf("sock_diag: the response has only %d bytes", n)
	}
	// If there is no such connection, the kernel returns a socket that listens at from, which has no remote port.
	isListener := binary.BigEndian.Uint16(body[portsOffset+2:]) != to.Port()
	// A closed socket has no inode, and its user may be reported as 0.
	isClosed := binary.NativeEndian.Uint32(body[inodeOffset:]) == 0
	if isListener || isClosed {
		return 0, errNoOwner
	}
	return int(binary.NativeEndian.Uint32(body[uidOffset:])), nil
}

// lookupRequest encodes an inet_diag_req_v2 for one socket. The kernel finds an IPv6 socket with
// IPv4-mapped addresses by its IPv4 addresses.
func lookupRequest(from, to netip.AddrPort) []byte {
	family := byte(unix.AF_INET6)
	if from.Addr().Unmap().Is4() {
		family = unix.AF_INET
	}
	b := make([]byte, requestBytes)
	binary.NativeEndian.PutUint32(b, requestBytes)
	binary.NativeEndian.PutUint16(b[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(b[6:], unix.NLM_F_REQUEST)
	body := b[unix.SizeofNlMsghdr:]
	body[0], body[1] = family, unix.IPPROTO_TCP
	id := body[8:]
	binary.BigEndian.PutUint16(id, from.Port())
	binary.BigEndian.PutUint16(id[2:], to.Port())
	copy(id[4:], from.Addr().Unmap().AsSlice())
	copy(id[20:], to.Addr().Unmap().AsSlice())
	binary.NativeEndian.PutUint32(id[endpointsBytes:], loopbackIndex)    // also matches a socket that is bound to no interface
	binary.NativeEndian.PutUint64(id[endpointsBytes+4:], math.MaxUint64) // INET_DIAG_NOCOOKIE
	return b
}

// exchange sends a request to the kernel, and reads the response into buf. The kernel queues the response
// during the write, so neither call blocks.
func exchange(request, buf []byte) (int, error) {
	diag.Lock()
	defer diag.Unlock()
	if !diag.isOpen {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
		if err != nil {
			return 0, os.NewSyscallError("netlink socket", err)
		}
		diag.fd, diag.isOpen = fd, true
	}
	if _, err := unix.Write(diag.fd, request); err != nil {
		return 0, os.NewSyscallError("netlink write", err)
	}
	n, err := unix.Read(diag.fd, buf)
	return n, os.NewSyscallError("netlink read", err)
}
