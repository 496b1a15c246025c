package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

func TestHintNamesTheCause(t *testing.T) {
	t.Setenv(cmdutil.EndpointsVariable, "")
	t.Setenv(cmdutil.EnvPrefix+"RUN_DIR", t.TempDir())
	failed := func(err error) error { return &url.Error{Op: "Get", Err: err} }
	proxy := &url.URL{Host: "proxy.example:3128"}
	loggedIn := Target{TLS: &tls.Config{MinVersion: tls.VersionTLS13}, storedCA: "ca", storedEndpoints: true}
	for _, c := range []struct {
		name        string
		target      Target
		probe       nodeProbe
		want, avoid string
	}{
		{"no login", Target{}, nodeProbe{err: failed(syscall.ECONNREFUSED)}, "You are not logged in", "firewall"},
		{"no login, TLS port", Target{}, nodeProbe{err: statusError(http.StatusBadRequest)}, "not logged in", "treenode dev"},
		{"another cluster", loggedIn, nodeProbe{err: failed(&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}})}, "another cluster", "not responding"},
		{"proxy is down", loggedIn, nodeProbe{proxy: proxy, err: failed(syscall.ECONNREFUSED)}, "add 10.0.0.1 to the variables no_proxy", "firewall"},
		{"proxy refuses", Target{}, nodeProbe{proxy: proxy, err: statusError(http.StatusForbidden)}, "the proxy proxy.example:3128", "not ready"},
		{"refused", loggedIn, nodeProbe{err: failed(syscall.ECONNREFUSED)}, "a firewall rejects port 8778", "not logged in"},
		{"dropped", loggedIn, nodeProbe{err: failed(context.DeadlineExceeded)}, "a firewall blocks port 8778", "proxy"},
		{"prohibited", loggedIn, nodeProbe{err: failed(syscall.EHOSTUNREACH)}, "a firewall blocks port 8778", "proxy"},
	} {
		c.probe.endpoint = "https://10.0.0.1:8778"
		s, l := &Conn{Cmd: AddFlags(&cobra.Command{Use: "tree"}), target: c.target}, ProbeResult{c.probe}
		if got := l.Cause() + "\n" + s.hint(l); !strings.Contains(got, c.want) || strings.Contains(got, c.avoid) {
			t.Errorf("%s: got %q, want %q and not %q", c.name, got, c.want, c.avoid)
		}
	}
}
