//go:build !linux

package raftnet

import (
	"net"
	"time"
)

// bytesAcked is not available on this platform, so deadlines are never extended.
func bytesAcked(net.Conn) (bytes uint64, ago time.Duration, known bool) { return 0, 0, false }
