package watch

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cluster/feed"
	"github.com/treenode/treenode/cluster/storetest"
)

// slowNode delays its changes, as the encoding of a large one does.
type slowNode struct {
	*storetest.Node
	calls atomic.Int32
	ready chan struct{}
}

func (n *slowNode) Changes(after uint64) (feed.Page, error) {
	if n.calls.Add(1) > 1 { // the first call precedes the response
		<-n.ready
	}
	return n.Node.Changes(after)
}

func (r *watchClient) size() int {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.text.Len()
}

func TestDelayedWatchIsPadded(t *testing.T) {
	const clientIdleTimeout = 6 * time.Second
	for _, query := range []string{"after=0", "after=0&mirror=providers&compress=gzip"} {
		synctest.Test(t, func(t *testing.T) {
			node := &slowNode{Node: newNode(), ready: make(chan struct{})}
			s := newTestServer(t, node, testConfig{Ending: make(chan struct{})})
			doRequest(t, newTestServer(t, node.Node, testConfig{}), "POST", "/v1/providers", `{"name": "pool"}`)
			r := startWatch(t, s, query)
			receives := func() bool {
				before := r.size()
				time.Sleep(clientIdleTimeout - time.Second)
				return r.size() > before
			}
			for i := range 10 {
				if !receives() {
					t.Errorf("%s: got nothing in period %d, want padding", query, i)
				}
			}
			time.Sleep(maxPaddingTime)
			if receives() {
				t.Errorf("%s: got padding after %v, want silence from a node that hangs", query, maxPaddingTime)
			}
			close(node.ready)
			synctest.Wait()
			if _, changes := r.read(t); len(changes) != 1 || !strings.Contains(changes[0], `"pool"`) {
				t.Errorf("%s: got the changes %q, want the new provider", query, changes)
			}
		})
	}
}

func TestQuietWatchHasOnlyMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startWatch(t, newTestServer(t, newNode(), testConfig{Ending: make(chan struct{})}), "")
		time.Sleep(time.Minute)
		if r.size() == 0 || strings.Contains(r.text.String(), " ") {
			t.Errorf("got %q, want marks without padding", r.text.String())
		}
	})
}
