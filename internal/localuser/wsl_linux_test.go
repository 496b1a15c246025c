package localuser

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

// The test runs again in a network namespace of its own, in which it can add WSL's interface.
func TestOnlyAnOpenConnectionWithoutASocketIsFromWindows(t *testing.T) {
	if os.Getenv("IN_OWN_NETWORK") == "" {
		const setUp = "ip link set lo up && ip link add " + windowsInterface + " type veth peer name windows"
		if out, err := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c", setUp).CombinedOutput(); err != nil {
			slowtest.Unable(t, "needs root, unshare and ip: "+string(out))
		}
		again := exec.CommandContext(t.Context(), "unshare", "--net", "sh", "-c", setUp+` && IN_OWN_NETWORK=1 "$0" -test.run "$1"`, os.Args[0], t.Name()) //nolint:gosec // this test
		if out, err := again.CombinedOutput(); err != nil {
			t.Errorf("got %v, want the test to pass in its own network:\n%s", err, out)
		}
		return
	}
	for name, c := range map[string]struct {
		end  func(*net.TCPConn) error
		want bool
	}{
		"open":   {func(*net.TCPConn) error { return nil }, false},
		"closed": {(*net.TCPConn).Close, false},
		"reset":  {func(c *net.TCPConn) error { return errors.Join(c.SetLinger(0), c.Close()) }, false},
		// In repair mode, which only root can use, a socket goes without telling its peer.
		"no socket": {func(c *net.TCPConn) error {
			socket, err := c.File()
			must(t, err)
			return errors.Join(unix.SetsockoptInt(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1), socket.Close(), c.Close())
		}, true},
	} {
		client, server := routes["IPv4"].connect(t, 4711)
		must(t, c.end(client))
		if name == "closed" || name == "reset" {
			awaitEnd(t, server)
		}
		if err := Check(server); (err == nil) != c.want {
			t.Errorf("%s: got the error %v, want admitted = %t", name, err, c.want)
		}
	}
}
