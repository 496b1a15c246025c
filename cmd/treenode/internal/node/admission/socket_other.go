//go:build !linux

package admission

import "net"

func hungUp(net.Conn) bool { return false }

func setBacklog(net.Listener, int) {}
