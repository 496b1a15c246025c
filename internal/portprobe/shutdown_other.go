//go:build !linux

package portprobe

import "net"

// shutDown does nothing, because other systems shut down only connected sockets.
func shutDown(*net.TCPListener) error { return nil }
