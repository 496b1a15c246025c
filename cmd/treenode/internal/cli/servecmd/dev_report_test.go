package servecmd

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/local"
	"github.com/treenode/treenode/transport/wire"
)

func TestCompareReplicas(t *testing.T) {
	for _, test := range []struct{ name, lastDigest, want string }{
		{"equal", "aa", ""},
		{"different", "bb", "differ at index 7"},
		{"without a digest", "", "1 of 3 members did not respond"},
	} {
		t.Run(test.name, func(t *testing.T) {
			cluster := &local.Cluster{}
			for _, digest := range []string{"aa", "aa", test.lastDigest} {
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if digest == "" {
						http.NotFound(w, r)
						return
					}
					w.Header().Set("Content-Type", "application/json")
					json.NewEncoder(w).Encode(wire.Digest{Index: 7, Digest: digest})
				}))
				defer server.Close()
				cluster.Nodes = append(cluster.Nodes, &local.Node{API: server.Listener.Addr().String()})
			}
			c, err := client.New(cluster.Endpoints()[:1])
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			run := faultRun{cluster: cluster, client: c, stderr: io.Discard, crashes: new(crashList)}
			err = run.compareReplicas(t.Context())
			if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got the error %v, want %q", err, test.want)
			}
		})
	}
}
