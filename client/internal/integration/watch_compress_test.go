package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/client"
)

func TestWatchAsksForCompression(t *testing.T) {
	for _, c := range []struct {
		name    string
		options []client.Option
	}{
		{"the default transport", nil},
		{"a transport that decompresses", []client.Option{client.WithHTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}})}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster, conn := start(t, 1, c.options...)
			var names []string
			for i := range 40 { // enough to be compressed
				names = append(names, fmt.Sprint("host-", i))
				must(conn.CreateProvider(t.Context(), root(names[i])))(t)
			}
			cluster.nodes[0].requests()
			if got, _ := watched(t, conn, client.WatchOptions{After: "0"}, names[len(names)-1]); !slices.Equal(got, names) {
				t.Errorf("got %v, want %v", got, names)
			}
			var asked []bool
			for _, r := range cluster.nodes[0].requests() {
				asked = append(asked, strings.Contains(r.query, "compress=gzip"))
			}
			// On a busy machine the watch may time out and connect again.
			if asked = slices.Compact(asked); !slices.Equal(asked, []bool{true}) {
				t.Errorf("requests asked for compression: %v, want all", asked)
			}
		})
	}
}
