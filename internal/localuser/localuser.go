package localuser

import (
	"fmt"
	"net"
	"net/netip"
	"os"
)

// Check returns nil if the other end of the accepted TCP connection c belongs to this process's user or to root.
// Otherwise the error says who is calling, or why that is unknown.
func Check(c net.Conn) error {
	local, isTCP := c.LocalAddr().(*net.TCPAddr)
	remote, _ := c.RemoteAddr().(*net.TCPAddr)
	if !isTCP {
		return fmt.Errorf("the connection uses %s, not TCP", c.LocalAddr().Network())
	}
	uid, err := ownerOf(remote.AddrPort(), local.AddrPort())
	switch {
	case err != nil:
		return fmt.Errorf("the user of this connection is unknown: %w", err)
	case uid != 0 && uid != os.Geteuid():
		return fmt.Errorf("this connection is from uid %d, and the node runs as uid %d", uid, os.Geteuid())
	}
	return nil
}

// Probe looks up the TCP listener l itself. If that fails, Check fails for every connection.
func Probe(l net.Listener) error {
	addr, err := netip.ParseAddrPort(l.Addr().String())
	if err != nil {
		return err
	}
	_, err = ownerOf(addr, netip.AddrPortFrom(addr.Addr(), 0))
	return err
}
