//go:build !linux

package localuser

import (
	"net/netip"
	"os"
)

// ownerOf returns this process's user, because the system can't look up a single socket.
func ownerOf(_, _ netip.AddrPort) (uid int, _ error) { return os.Geteuid(), nil }

func isFromWindows(_, _ netip.AddrPort) bool { return false }
