package integration

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
)

func TestWatchAsksForCompression(t *testing.T) {
	olderNode := func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("compress") {
			store.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"error": {"kind": "rejected", "code": "invalid", "field": "compress", "message": "unknown"}}`)
	}
	for _, c := range []struct {
		name    string
		node    fault
		options []client.Option
		want    []bool // whether each request asks for compression
	}{
		{"current node", nil, nil, []bool{true}},
		{"older node", olderNode, nil, []bool{true, false}},
		{"a transport that decompresses", nil, []client.Option{client.WithHTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}})}, []bool{true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster, conn := start(t, 1, c.options...)
			var names []string
			for i := range 40 { // enough to be compressed
				names = append(names, fmt.Sprint("host-", i))
				must(conn.CreateProvider(t.Context(), root(names[i])))(t)
			}
			cluster.nodes[0].failAlways(c.node)
			cluster.nodes[0].requests()
			if got, _ := watched(t, conn, client.WatchOptions{After: "0"}, names[len(names)-1]); !slices.Equal(got, names) {
				t.Errorf("got %v, want %v", got, names)
			}
			var asked []bool
			for _, r := range cluster.nodes[0].requests() {
				asked = append(asked, strings.Contains(r.query, "compress=gzip"))
			}
			// On a busy machine the watch may time out and connect again.
			if asked = slices.Compact(asked); !slices.Equal(asked[:min(len(asked), 2)], c.want) {
				t.Errorf("requests asked for compression: %v, want %v", asked, c.want)
			}
		})
	}
}
