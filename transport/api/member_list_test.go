package api

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/memberlist"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

type nodeWithMembers struct {
	Node
	list atomic.Pointer[memberlist.List]
}

func (n *nodeWithMembers) MemberAPIs() *memberlist.List { return n.list.Load() }

func serveWithMembers(t *testing.T) (node *nodeWithMembers, url string) {
	node = &nodeWithMembers{Node: newNode()}
	node.list.Store(memberlist.New([]string{"https://a:1", "https://b:1"}))
	served := httptest.NewServer(New(node, Config{Auth: testIdentities}))
	t.Cleanup(served.Close)
	return node, served.URL
}

func TestWhoGetsTheMembers(t *testing.T) {
	node, url := serveWithMembers(t)
	list := node.MemberAPIs()
	for name, test := range map[string]struct{ path, token, version, cluster, want string }{
		"accepted":        {"/v1/providers", "service", "0", "", list.Encoded},
		"up to date":      {"/v1/providers", "service", list.Version, "", ""},
		"older client":    {"/v1/providers", "service", "", "", ""},
		"wrong token":     {"/v1/providers", "forged", "0", "", ""},
		"forbidden":       {"/v1/providers", "nobody", "0", "", ""},
		"public path":     {"/readyz", "", "0", "", ""},
		"another cluster": {"/v1/providers", "service", "0", "other", ""},
	} {
		q := request(t, http.MethodGet, url+test.path, nil)
		for key, value := range map[string]string{auth.TokenHeader: test.token, memberlist.Header: test.version, wire.HeaderCluster: test.cluster} {
			if value != "" {
				q.Header.Set(key, value)
			}
		}
		if resp, _ := send(t, q); resp.Header.Get(memberlist.Header) != test.want {
			t.Errorf("%s: got the members %q, want %q", name, resp.Header.Get(memberlist.Header), test.want)
		}
	}
}

func TestWatchReportsNewMembers(t *testing.T) {
	node, url := serveWithMembers(t)
	q := request(t, http.MethodGet, url+"/v1/watch", nil)
	q.Header.Set(auth.TokenHeader, "service")
	q.Header.Set(memberlist.Header, node.MemberAPIs().Version)
	resp, err := (&http.Client{Timeout: time.Minute}).Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	next := memberlist.New([]string{"https://a:1", "https://c:1"})
	close(node.list.Swap(next).Replaced)
	var e wire.Event
	for lines := json.NewDecoder(resp.Body); err == nil && e.Members == ""; {
		err = lines.Decode(&e)
	}
	if e.Members != next.Encoded {
		t.Errorf("got the members %q and %v, want %q", e.Members, err, next.Encoded)
	}
}
