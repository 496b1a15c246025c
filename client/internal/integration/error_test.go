package integration

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// Nodes never redirect, so the client reports a redirect instead of following it.
func TestRedirect(t *testing.T) {
	cluster, c := start(t, 1)
	n := cluster.nodes[0]
	n.failAlways(func(_ http.Handler, w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	_, err := c.CreateProvider(t.Context(), root("a"))
	wantError(t, err, wire.Rejected, wire.CodeInvalid)
	if !strings.Contains(err.Error(), n.URL+"/elsewhere") {
		t.Errorf("%v does not name the redirect's target", err)
	}
	if all := n.requests(); len(all) != 1 {
		t.Errorf("requests %v", all)
	}
}

// A proxy's error is classified by its status. The fake clock prevents hedging.
func TestProxyErrors(t *testing.T) {
	for status, code := range map[int]wire.Code{
		http.StatusForbidden:             wire.CodeInvalid,
		http.StatusNotFound:              wire.CodeNotFound,
		http.StatusMethodNotAllowed:      wire.CodeMethodNotAllowed,
		http.StatusRequestEntityTooLarge: wire.CodeTooLarge,
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newMemoryCluster()
			cluster.nodes[0].Node.API = ""
			no := cluster.after(0, foreignResponse(status, "<html>no</html>"))
			proxies := hosts{"a:1": no, "b:1": no}
			c := connect(t, []string{"a:1", "b:1"}, client.WithHTTPClient(&http.Client{Transport: proxies}))
			_, err := c.CreateProvider(t.Context(), root("a"))
			e := wantError(t, err, wire.Rejected, code)
			if e.Attempts != 2 || e.Status != status || !strings.Contains(err.Error(), "<html>") {
				t.Errorf("%v after %d attempts: want both endpoints asked", err, e.Attempts)
			}
			// One working endpoint is enough.
			proxies["b:1"] = cluster.after(0)
			must(c.CreateProvider(t.Context(), root("a")))(t)
		})
	}
}
