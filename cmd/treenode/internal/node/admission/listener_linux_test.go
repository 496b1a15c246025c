package admission

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"
)

func listen(t *testing.T) (*Gate, *net.TCPListener, net.Listener) {
	t.Helper()
	socket, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	g := &Gate{log: hclog.NewNullLogger(), cpus: 1} // without a pipe, nothing queues
	t.Cleanup(func() { _ = socket.Close() })
	return g, socket, g.Listener(socket, false)
}

// dial returns a connection's local address. With halfClose, it waits until the server's kernel has acknowledged that.
func dial(t *testing.T, l net.Listener, halfClose bool) string {
	t.Helper()
	c, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if halfClose {
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(time.Minute); tcpInfo(t, c).State != unix.BPF_TCP_FIN_WAIT2; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatal("got no acknowledgement of the close, want one")
			}
		}
	}
	return c.LocalAddr().String()
}

func tcpInfo(t *testing.T, socket syscall.Conn) (info *unix.TCPInfo) {
	t.Helper()
	var err error
	control(socket, func(fd int) { info, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO) })
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func expectAccept(t *testing.T, l net.Listener, want string) {
	t.Helper()
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := c.RemoteAddr().String(); got != want {
		t.Fatalf("got the connection from %s, want %s", got, want)
	}
}

func TestIdleNodeServesHalfClosedConnections(t *testing.T) {
	_, _, l := listen(t)
	for range 2 * maxAbandoned {
		expectAccept(t, l, dial(t, l, true))
	}
}

func TestOverloadedListener(t *testing.T) {
	g, socket, l := listen(t)
	backlog := func() uint32 { return tcpInfo(t, socket).Sacked } // its meaning for a listening socket
	normal := backlog()

	g.overloadedUntil = time.Now().Add(time.Hour)
	dial(t, l, true)
	expectAccept(t, l, dial(t, l, false))
	if got, want := backlog(), min(normal, overloadedBacklog); got != want {
		t.Errorf("during overload: got a backlog of %d, want %d", got, want)
	}

	g.overloadedUntil = time.Time{}
	expectAccept(t, l, dial(t, l, true))
	if got := backlog(); got != normal {
		t.Errorf("after overload: got a backlog of %d, want %d", got, normal)
	}
}
