package integration

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/wire"
)

// If a proxy removes the request ID, the node generates one. The response is still
// the right one, and a retry would execute the write again.
func TestProxyRemovesRequestHeaders(t *testing.T) {
	store := api.New(storetest.New(), api.Config{})
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		for name := range r.Header {
			if strings.HasPrefix(name, "Treenode-") {
				r.Header.Del(name)
			}
		}
		store.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	c := connect(t, []string{proxy.URL})
	for i := range 3 {
		_, err := c.CreateProvider(t.Context(), root(strconv.Itoa(i)))
		if n := requests.Swap(0); err != nil || n != 1 {
			t.Fatalf("a write was sent %d times and returned %v", n, err)
		}
	}
}

// redirectingClient returns a client whose http.Client follows redirects, and whose
// endpoint redirects every request to store with the given status.
func redirectingClient(t *testing.T, store http.Handler, status int) (c *client.Client, target string) {
	t.Helper()
	node := httptest.NewServer(store)
	t.Cleanup(node.Close)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, node.URL+r.URL.RequestURI(), status) //nolint:gosec // to the test's own server
	}))
	t.Cleanup(proxy.Close)
	return connect(t, []string{proxy.URL}, client.WithHTTPClient(node.Client())), node.URL
}

// net/http follows status 301, 302 and 303 with a GET, whose success must not be
// taken for that of the write.
func TestFollowedRedirect(t *testing.T) {
	store := api.New(storetest.New(), api.Config{})
	c, _ := redirectingClient(t, store, http.StatusPermanentRedirect)
	must(c.CreateProvider(t.Context(), root("a")))(t)

	for _, status := range []int{http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther} {
		c, target := redirectingClient(t, store, status)
		_, err := c.RemoveProvider(t.Context(), "a")
		if wantError(t, err, wire.Rejected, wire.CodeInvalid); !strings.Contains(err.Error(), target) {
			t.Errorf("%v does not name the redirect's target", err)
		}
		must(c.Provider(t.Context(), "a"))(t)
	}
}

type noRoles struct{}

func (noRoles) Authenticate(*http.Request) (auth.Identity, error) {
	return auth.Identity{User: "guest"}, nil
}

// A redirect executes nothing, so it does not make a rejection uncertain.
func TestRejectionAfterRedirect(t *testing.T) {
	c, _ := redirectingClient(t, api.New(storetest.New(), api.Config{Auth: noRoles{}}), http.StatusTemporaryRedirect)
	_, err := c.CreateProvider(t.Context(), root("a"))
	wantError(t, err, wire.Rejected, wire.CodeForbidden)
}

// A proxy may report that it transformed a response with status 203.
func TestBatchWithOtherSuccessStatus(t *testing.T) {
	n := newBatchNode(t, api.Config{}, func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		response := httptest.NewRecorder()
		store.ServeHTTP(response, r)
		foreignResponse(http.StatusNonAuthoritativeInfo, response.Body.String())(store, w, r)
	})
	createAndRead(t, n.client, "p", 50)
}
