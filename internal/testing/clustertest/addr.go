package clustertest

import (
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/internal/portprobe"
)

// This port range is below the kernel's ephemeral ports.
const (
	minPort = 10000
	maxPort = 32000
)

var portCounter atomic.Uint32

// FreeAddr returns a loopback address that stays free while its node restarts. It is unique within this
// process, other processes use other hosts, and the port is not ephemeral.
func FreeAddr(t testing.TB) string {
	t.Helper()
	pid := os.Getpid()
	hosts := []string{fmt.Sprintf("127.%d.%d.1", 1+pid>>8%250, pid%256), "127.0.0.1"}
	for range maxPort - minPort {
		port := minPort + portCounter.Add(1)%(maxPort-minPort)
		for _, host := range hosts {
			addr := net.JoinHostPort(host, fmt.Sprint(port))
			if portprobe.Check(t.Context(), addr) == nil {
				return addr
			}
		}
	}
	t.Fatal("no port is free")
	return ""
}
