package localuser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
)

// diagWorks is set once sock_diag has found a socket. Until then its errors prove nothing: a kernel without
// CONFIG_INET_TCP_DIAG answers that no socket exists.
var diagWorks atomic.Bool

// ownerOf returns the user of the TCP socket that is bound to from and connected to to.
func ownerOf(from, to netip.AddrPort) (uid int, _ error) {
	uid, diagErr := ownerByDiag(from, to)
	if diagErr == nil {
		diagWorks.Store(true)
	}
	if diagWorks.Load() {
		return uid, diagErr
	}
	uid, err := ownerByTable(from, to)
	if err != nil && !errors.Is(err, errNoOwner) {
		err = fmt.Errorf("%w, and %w", diagErr, err)
	}
	return uid, err
}

// windowsInterface carries Windows' connections to 127.0.0.1 in WSL 2 with mirrored networking.
const windowsInterface = "loopback0"

// isFromWindows reports whether a connection comes from the Windows that runs this Linux. Its other end then has no
// socket here. Neither has a connection that a Unix user has reset, but that also ends the one at local.
func isFromWindows(remote, local netip.AddrPort) bool {
	if _, err := net.InterfaceByName(windowsInterface); err != nil {
		return false
	}
	// Unlike sock_diag, the table also shows a socket that is bound to that interface.
	if _, err := findInTable(remote, local); !errors.Is(err, errNoOwner) {
		return false
	}
	own, err := findInTable(local, remote)
	return err == nil && own.isEstablished
}
