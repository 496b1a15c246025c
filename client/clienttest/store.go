package clienttest

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/treenode/treenode/cluster/storetest"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/placement"
	"github.com/treenode/treenode/transport/unmet"
	"github.com/treenode/treenode/transport/wire"
)

// Store is an in-process treenode for tests. It is a one-node cluster unless Join adds
// more.
type Store struct {
	// URL is the endpoint to pass to client.New.
	URL string
	// Node is the node behind the handlers, for anything that Store's methods do not
	// cover. It may change in any version.
	Node *storetest.Node

	native, placement http.Handler
	server            *httptest.Server // nil in memory

	mu     sync.Mutex
	next   []Fault
	always Fault
}

// New starts a store on loopback that lives as long as the test.
func New(t testing.TB) *Store {
	t.Helper()
	s := Start()
	t.Cleanup(s.Close)
	return s
}

// Start starts a store on loopback, for examples and TestMain. The caller must close
// it.
func Start() *Store { return listen(storetest.New()) }

// InMemory returns a store that does not listen on the network. Use it as the
// http.RoundTripper of the client given to client.WithHTTPClient. It works in a
// testing/synctest bubble, and need not be closed.
func InMemory() *Store {
	s := serve(storetest.New())
	s.setURL("http://store.test:80")
	return s
}

// Join starts another node of the same cluster, for programs that use several
// endpoints. The node is a follower until Lead is called, and has its own faults. The
// caller must close it.
func (s *Store) Join() *Store { return listen(s.Node.Join()) }

func listen(n *storetest.Node) *Store {
	s := serve(n)
	s.server = httptest.NewServer(s)
	s.setURL(s.server.URL)
	return s
}

func serve(n *storetest.Node) *Store {
	unmetLog := &unmet.Log{}
	p, err := placement.New(n, placement.Config{Prefix: "/placement", Unmet: unmetLog})
	if err != nil {
		panic(err) // only an invalid configuration fails
	}
	return &Store{Node: n, native: api.New(n, api.Config{Unmet: unmetLog}), placement: p}
}

func (s *Store) setURL(url string) { s.URL, s.Node.API = url, url }

// Close closes the connections and stops listening. Other nodes of the cluster keep
// running.
func (s *Store) Close() {
	if s.server != nil {
		s.server.CloseClientConnections()
		s.server.Close()
	}
}

// LoseLeader leaves the cluster without a leader. Writes and linearizable reads fail
// as not applied until Lead is called on a node.
func (s *Store) LoseLeader() { s.Node.LoseLeader() }

// Lead makes this node the cluster's leader.
func (s *Store) Lead() { s.Node.Lead() }

// EndHolds ends all timed and leased claims, as if they had expired, and the rests that had
// begun before the call. They never expire otherwise in a Store.
func (s *Store) EndHolds() error { return s.Node.EndHolds() }

// ServeHTTP passes a request to the next fault, or else to the store.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/together" {
		http.NotFound(w, r) // a fault applies to one call, so make the client send calls individually
		return
	}
	if f := s.fault(); f != nil {
		f(http.HandlerFunc(s.route), w, r)
		return
	}
	s.route(w, r)
}

func (s *Store) route(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/queue/refusals" {
		// Without a queue, nothing can withhold a device. This response tells the caller to avoid the device itself;
		// see client.Refusal.Withheld. After a success, the caller would claim the same device again and again.
		Refuse(wire.CodeNotFound)(s.native, w, r)
		return
	}
	if api.Serves(r.URL.Path) {
		s.native.ServeHTTP(w, r)
		return
	}
	s.placement.ServeHTTP(w, r)
}

// RoundTrip serves a request without a network. A handler that aborts breaks the
// connection, as it does in a server.
func (s *Store) RoundTrip(r *http.Request) (*http.Response, error) {
	served := r.Clone(r.Context())
	if served.Body == nil {
		served.Body = http.NoBody
	}
	defer served.Body.Close() //nolint:errcheck // the body has been read or is not needed
	if "http://"+r.URL.Host != s.URL {
		return nil, errors.New("no such host")
	}
	if r.URL.Path == "/v1/watch" {
		return s.stream(served)
	}
	w := httptest.NewRecorder()
	aborted := s.aborts(w, served)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if aborted && w.Body.Len() == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	resp := w.Result()
	if aborted {
		resp.Body = io.NopCloser(io.MultiReader(w.Body, iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return resp, nil
}

// aborts serves a request and reports whether the handler broke the connection.
func (s *Store) aborts(w http.ResponseWriter, r *http.Request) (aborted bool) {
	defer func() {
		caught := recover()
		aborted = caught == http.ErrAbortHandler //nolint:errorlint // a panic's value
		if caught != nil && !aborted {
			panic(caught)
		}
	}()
	s.ServeHTTP(w, r)
	return false
}
