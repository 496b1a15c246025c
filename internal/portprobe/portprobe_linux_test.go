package portprobe

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
)

// occupyPort listens at a loopback address that is unique to this process, so that no other test takes the port.
func occupyPort(t *testing.T) *net.TCPListener {
	t.Helper()
	pid := os.Getpid()
	l, err := listen(t.Context(), fmt.Sprintf("127.%d.%d.2:0", 1+pid/256%250, pid%256))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func TestCheckReportsPortInUse(t *testing.T) {
	if err := Check(t.Context(), occupyPort(t).Addr().String()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("got %v, want EADDRINUSE", err)
	}
}

func TestPortIsFreeWhileCopyOfSocketIsOpen(t *testing.T) {
	l := occupyPort(t)
	// Listen again with an explicit port, as callers do. After a shutdown, only such a socket stays bound to its port.
	addr := l.Addr().String()
	l.Close()
	l, err := listen(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := l.File() // as in a child between fork and exec
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	if err := release(l); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		if err := Check(t.Context(), addr); err != nil {
			t.Errorf("check %d: got %v, want a free port", i+1, err)
		}
	}
}
