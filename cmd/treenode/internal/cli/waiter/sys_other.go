//go:build !linux

package waiter

import "net"

// isSameUser is false, because jobs need Linux.
func isSameUser(*net.UnixConn) bool { return false }
