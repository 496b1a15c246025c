package server

import (
	"testing"

	"github.com/treenode/treenode/transport/certs"
)

func TestPeerPortOpen(t *testing.T) {
	for name, test := range map[string]struct {
		config Config
		want   bool
	}{
		"all interfaces":     {Config{Authenticated: true, PeerListen: ":8779"}, true},
		"one address":        {Config{Authenticated: true, PeerListen: "10.0.0.1:8779"}, true},
		"loopback":           {Config{Authenticated: true, PeerListen: "127.0.0.1:8779"}, false},
		"with a certificate": {Config{Authenticated: true, PeerListen: ":8779", PeerTLS: certs.PeerFiles{Cert: "peer.crt"}}, false},
		"no authentication":  {Config{PeerListen: ":8779"}, false},
	} {
		if got := test.config.peerPortOpen(); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
