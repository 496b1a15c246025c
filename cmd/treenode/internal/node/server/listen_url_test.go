package server

import (
	"net"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/treenode/treenode/transport/certs"
)

func TestAdvertisedURL(t *testing.T) {
	const advertise = "peer.example:8779"
	authority := newAuthority(t)
	for _, c := range []struct {
		listen, bound string
		covered       []string // nil without TLS
		want          string
	}{
		{"n1.example:8778", "192.0.2.1:8778", []string{"n1.example"}, "https://n1.example:8778"},
		{"n1.example:0", "192.0.2.1:4711", []string{"n1.example"}, "https://n1.example:4711"},
		{"n1.example:8778", "192.0.2.1:8778", []string{"n1.example", "192.0.2.1"}, "https://192.0.2.1:8778"},
		{"n1.example:8778", "192.0.2.1:8778", []string{"other.example"}, "https://192.0.2.1:8778"},
		{"n1.example:8778", "192.0.2.1:8778", nil, "http://192.0.2.1:8778"},
		{"192.0.2.1:8778", "192.0.2.1:8778", []string{"n1.example"}, "https://192.0.2.1:8778"},
		{":8778", "[::]:8778", []string{"n1.example"}, "https://peer.example:8778"},
		{"0.0.0.0:8778", "0.0.0.0:8778", []string{"0.0.0.0"}, "https://peer.example:8778"},
	} {
		var api *certs.API
		if c.covered != nil {
			pair, dir := authority.must(authority.NewServer("n1", c.covered, time.Now().Add(time.Hour))), t.TempDir()
			files := certs.APIFiles{Cert: put(t, filepath.Join(dir, "api.crt"), pair.Cert), Key: put(t, filepath.Join(dir, "api.key"), pair.Key)}
			var err error
			if api, err = certs.OpenAPI(files, hclog.NewNullLogger()); err != nil {
				t.Fatal(err)
			}
		}
		bound := net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.bound))
		if got := advertisedURL(bound, c.listen, advertise, api, hclog.NewNullLogger()); got != c.want {
			t.Errorf("--listen %s with a certificate for %v: got %s, want %s", c.listen, c.covered, got, c.want)
		}
	}
}
