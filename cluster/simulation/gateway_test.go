package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// gateway serves the HTTP API of a history's nodes to real clients, without sockets.
type gateway struct {
	*history
	mu       sync.Mutex
	handlers map[*cluster.Node]http.Handler
}

// withGateway runs f on a ready cluster in virtual time. Tests that use it must not run in
// parallel with each other.
func withGateway(t *testing.T, seed uint64, f func(*gateway)) {
	t.Helper()
	dir := dataDir(t)
	synctest.Test(t, func(t *testing.T) {
		// The timestamps in the client's request IDs are monotonic within a process, but every synctest
		// bubble starts at the same time. Advance the clock past them.
		time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
		g := &gateway{history: newHistory(t, seed, dir), handlers: map[*cluster.Node]http.Handler{}}
		defer g.close()
		if _, ok := g.begin(); ok {
			f(g)
		}
	})
}

// roundTripper is an http.RoundTripper made of a function.
type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// newClient returns a client of the given nodes, or of all. The caller must close it.
func (g *gateway) newClient(transport roundTripper, nodes []*simNode, options ...client.Option) *client.Client {
	if nodes == nil {
		nodes = g.nodes
	}
	var endpoints []string
	for _, s := range nodes {
		endpoints = append(endpoints, "http://"+s.addr())
	}
	c, err := client.New(endpoints, append(options, client.WithHTTPClient(&http.Client{Transport: transport}))...)
	if err != nil {
		g.t.Fatal(err)
	}
	return c
}

// deliver passes a request to the node that it names.
func (g *gateway) deliver(r *http.Request) (*http.Response, error) {
	node := g.nodes[slices.Index(g.addresses(), r.URL.Host)].node.Load()
	if node == nil {
		return unavailable(), nil
	}
	g.mu.Lock()
	if g.handlers[node] == nil {
		g.handlers[node] = api.New(node, api.Config{})
	}
	handler := g.handlers[node]
	g.mu.Unlock()
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// unavailable is the response to a request that was certainly not applied.
func unavailable() *http.Response {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(wire.ErrorBody{Error: &wire.Error{Kind: wire.NotApplied, Code: wire.CodeNoLeader, Message: "no node is reachable"}})
	return w.Result()
}

// requestCloner reads a request's body, and returns a function that makes copies of the request.
func requestCloner(r *http.Request) func(context.Context) *http.Request {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	original := r.Clone(context.Background())
	return func(ctx context.Context) *http.Request {
		c := original.Clone(ctx)
		c.Body = io.NopCloser(bytes.NewReader(body))
		return c
	}
}

// addMachines creates machines m0, m1 and so on, each with a number of GPUs.
func (g *gateway) addMachines(c *client.Client, machines, gpus int) {
	var providers []wire.PopulateProvider
	for m := range machines {
		name := fmt.Sprint("m", m)
		providers = append(providers, wire.PopulateProvider{Name: name})
		for i := range gpus {
			providers = append(providers, wire.PopulateProvider{Name: fmt.Sprint(name, "-gpu", i), Parent: name, Inventories: map[string]wire.Inventory{"PGPU": {Total: 1}}})
		}
	}
	if _, err := c.Populate(g.t.Context(), providers...); err != nil {
		g.t.Fatal(err)
	}
}

func find(class string, amount int64) wire.FindClaim {
	return wire.FindClaim{Question: wire.Question{Groups: []wire.Group{{Resources: map[string]int64{class: amount}}}}}
}

// gpus is a claim of GPUs on one machine, for an hour.
func gpus(n int64) wire.FindClaim {
	f := find("PGPU", n)
	f.ForSeconds = 3600
	return f
}
