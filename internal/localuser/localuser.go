package localuser

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
)

// errNoOwner means that the other end of a connection is closed, or is not on this machine.
var errNoOwner = errors.New("no program of this machine has its other end open")

// Check returns nil if the other end of the accepted TCP connection c belongs to this process's user or to root.
// Otherwise the error says who is calling, or why that is unknown.
func Check(c net.Conn) error {
	local, isTCP := c.LocalAddr().(*net.TCPAddr)
	remote, _ := c.RemoteAddr().(*net.TCPAddr)
	if !isTCP {
		return fmt.Errorf("the connection uses %s, not TCP", c.LocalAddr().Network())
	}
	uid, err := ownerOf(remote.AddrPort(), local.AddrPort())
	if err != nil {
		if isFromWindows(remote.AddrPort(), local.AddrPort()) {
			return nil
		}
		return fmt.Errorf("the user of this connection is unknown: %w", err)
	}
	if uid == 0 || uid == os.Geteuid() {
		return nil
	}
	// Under proot, this process sees another user ID than the one that its sockets have.
	if own, err := ownerOf(local.AddrPort(), remote.AddrPort()); err == nil && own == uid {
		return nil
	}
	return fmt.Errorf("this connection is from uid %d, and the node runs as uid %d", uid, os.Geteuid())
}

// Probe looks up this process's TCP listener at the given address. If that fails, Check fails for every connection.
func Probe(listenAddr string) error {
	addr, err := netip.ParseAddrPort(listenAddr)
	if err != nil {
		return err
	}
	if _, err = ownerOf(addr, netip.AddrPortFrom(addr.Addr(), 0)); errors.Is(err, errNoOwner) {
		return errors.New("neither netlink's sock_diag nor /proc/net/tcp shows its own socket")
	}
	return err
}
