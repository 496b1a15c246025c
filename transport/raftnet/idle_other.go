//go:build !unix

package raftnet

import "net"

// isIdleAndOpen cannot inspect a connection on this platform. A call on a
// connection that the peer has closed then fails with Sent set.
func isIdleAndOpen(net.Conn) bool { return true }
