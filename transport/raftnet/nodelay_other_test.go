//go:build !linux

package raftnet

import (
	"net"
	"testing"
)

// noDelay relies on Go enabling TCP_NODELAY on every platform.
func noDelay(*testing.T, net.Conn) bool { return true }
