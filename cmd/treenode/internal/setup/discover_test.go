package setup

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// A restore is tried at the address of the first node.
func TestInvitationBeginsWithANodeOfTheOwnCluster(t *testing.T) {
	t.Parallel()
	var servers []*httptest.Server
	var nodes []Node
	for i, cluster := range []string{"trial", "production", "production"} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(wire.HeaderCluster, cluster)
		}))
		defer server.Close()
		servers = append(servers, server)
		nodes = append(nodes, Node{"abc"[i : i+1], "127.0.0.1", server.Listener.Addr().(*net.TCPAddr).Port})
	}
	c := newTestCluster(t, Node{"a", "127.0.0.1", 8778})
	secrets := mustInvite(t, c, "a").Node
	cert, err := tls.X509KeyPair([]byte(secrets.APICert), []byte(secrets.APIKey))
	if err != nil {
		t.Fatal(err)
	}
	for _, server := range servers {
		server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		server.StartTLS()
	}
	c.Nodes = nodes
	d, err := c.newDraft(t.Context(), InviteRequest{Name: "gpu", Connect: clusterDown, Warn: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	if want := []Node{nodes[1], nodes[2], nodes[0]}; !slices.Equal(d.inv.Nodes, want) {
		t.Errorf("got the nodes %v, want %v", d.inv.Nodes, want)
	}
}
