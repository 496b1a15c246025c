package localuser

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A route is one way to connect over loopback.
type route struct {
	listen string
	dial   netip.Addr // an IPv4-mapped address makes the client's socket IPv6
	device string     // the client's socket is bound to it
}

var routes = map[string]route{
	"IPv4":                 {"127.0.0.1:0", netip.MustParseAddr("127.0.0.1"), ""},
	"another IPv4 address": {"127.0.0.9:0", netip.MustParseAddr("127.0.0.9"), ""},
	"IPv6":                 {"[::1]:0", netip.IPv6Loopback(), ""},
	"mapped client":        {"127.0.0.1:0", netip.MustParseAddr("::ffff:127.0.0.1"), ""},
	"mapped server":        {":0", netip.MustParseAddr("127.0.0.1"), ""},
	"bound to lo":          {"127.0.0.1:0", netip.MustParseAddr("127.0.0.1"), "lo"},
}

// connect returns both ends of a new connection. The client's socket belongs to uid.
func (r route) connect(t *testing.T, uid int) (client *net.TCPConn, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", r.listen)
	if err != nil {
		slowtest.Unable(t, err.Error())
	}
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Port: port, Addr: r.dial.As16()})
	if r.dial.Is4() {
		family, to = unix.AF_INET, &unix.SockaddrInet4{Port: port, Addr: r.dial.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	socket := os.NewFile(uintptr(fd), "socket")
	defer socket.Close()
	if err := errors.Join(socket.Chown(uid, -1), unix.BindToDevice(fd, r.device)); err != nil {
		slowtest.Unable(t, "needs root: "+err.Error())
	}
	if err := unix.Connect(fd, to); !errors.Is(err, syscall.EINTR) { // an interrupted call goes on connecting
		must(t, err)
	}
	server, err = l.Accept()
	must(t, err)
	c, err := net.FileConn(socket)
	must(t, err)
	t.Cleanup(func() { c.Close(); server.Close() })
	return c.(*net.TCPConn), server
}

func TestOwnUserIsAccepted(t *testing.T) {
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			client, server := r.connect(t, os.Geteuid())
			if err := Check(server); err != nil {
				t.Errorf("got %v, want no error", err)
			}
			must(t, client.CloseWrite())
			awaitEnd(t, server)
			if err := Check(server); err != nil {
				t.Errorf("after the client has finished writing: got %v, want no error", err)
			}
		})
	}
}

func TestOtherUserIsRefused(t *testing.T) {
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			_, server := r.connect(t, os.Geteuid()+4711)
			if err := Check(server); err == nil || !strings.Contains(err.Error(), "is from uid") {
				t.Errorf("got %v, want an error that names the user", err)
			}
		})
	}
}

func endsOf(c net.Conn) (remote, local netip.AddrPort) {
	return c.RemoteAddr().(*net.TCPAddr).AddrPort(), c.LocalAddr().(*net.TCPAddr).AddrPort()
}

func TestTableNamesTheOwner(t *testing.T) {
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			want := os.Geteuid() + 4711
			_, server := r.connect(t, want)
			if uid, err := ownerByTable(endsOf(server)); err != nil || uid != want {
				t.Errorf("got uid %d and the error %v, want uid %d", uid, err, want)
			}
		})
	}
}

func TestUserOfTheOwnSocketIsAccepted(t *testing.T) {
	uid := os.Geteuid() + 4711
	_, server := routes["IPv4"].connect(t, uid)
	socket, err := server.(*net.TCPConn).File()
	must(t, err)
	must(t, errors.Join(socket.Chown(uid, -1), socket.Close()))
	if err := Check(server); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

// awaitEnd waits until the other end has closed or reset c.
func awaitEnd(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("got %v, want the end of the connection", err)
	}
}

func TestClosedSocketHasNoOwner(t *testing.T) {
	wantNoOwner := func(t *testing.T, state string, server net.Conn) {
		t.Helper()
		if err := Check(server); !errors.Is(err, errNoOwner) {
			t.Errorf("%s: got %v, want %v", state, err, errNoOwner)
		}
		if _, err := ownerByTable(endsOf(server)); !errors.Is(err, errNoOwner) {
			t.Errorf("%s, in the table: got %v, want %v", state, err, errNoOwner)
		}
	}
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			client, server := r.connect(t, os.Geteuid())
			must(t, client.Close())
			awaitEnd(t, server)
			wantNoOwner(t, "closed", server)
			must(t, server.Close())
			wantNoOwner(t, "TIME_WAIT", server)

			client, server = r.connect(t, os.Geteuid())
			must(t, errors.Join(client.SetLinger(0), client.Close()))
			awaitEnd(t, server)
			wantNoOwner(t, "reset", server)
		})
	}
}

// Once a client's socket is gone, somebody else may listen on its port.
func TestListenerIsNotTheOwner(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	if uid, err := ownerOf(l.Addr().(*net.TCPAddr).AddrPort(), netip.MustParseAddrPort("127.0.0.1:8778")); !errors.Is(err, errNoOwner) {
		t.Errorf("got uid %d and the error %v, want %v", uid, err, errNoOwner)
	}
}

func TestProbe(t *testing.T) {
	for name, r := range routes {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", r.listen)
			if err != nil {
				slowtest.Unable(t, err.Error())
			}
			if err := Probe(l.Addr().String()); err != nil {
				t.Errorf("got %v, want no error", err)
			}
			addr := l.Addr().(*net.TCPAddr).AddrPort()
			if uid, err := ownerByTable(addr, netip.AddrPortFrom(addr.Addr(), 0)); err != nil || uid != os.Geteuid() {
				t.Errorf("in the table: got uid %d and the error %v, want uid %d", uid, err, os.Geteuid())
			}
			must(t, l.Close())
		})
	}
}
