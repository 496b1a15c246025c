package setup

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/wire"
)

// publicPath needs no token, and its response names the node's cluster.
const publicPath = "/healthz"

// discovery is what the nodes at some endpoints reveal without a token.
type discovery struct {
	// clusterID is empty unless one of the nodes belongs to a cluster.
	clusterID string
	// endpoints are those of the nodes that belong to a cluster.
	endpoints []string
	// foreign are the endpoints at which another cluster responds.
	foreign []string
	// waiting is set if a node responds that belongs to no cluster.
	waiting bool
}

func (d discovery) exists() bool { return d.clusterID != "" }

// IsReachable reports whether one of the endpoints has a cluster's node with a certificate of ca. It sends no token.
func IsReachable(ctx context.Context, ca string, endpoints []string) bool {
	d, err := discover(ctx, ca, endpoints, http.ProxyFromEnvironment)
	return err == nil && d.exists()
}

// discover asks each endpoint once whether it has a node with a certificate of ca that belongs to a
// cluster. Unlike a client, it does not wait for nodes to start. proxy may be nil.
func discover(ctx context.Context, ca string, endpoints []string, proxy func(*http.Request) (*url.URL, error)) (d discovery, err error) {
	config, err := login.Login{CA: ca}.TLSConfig()
	if err != nil {
		return d, err
	}
	redial.Prepare(ctx, endpoints...)
	web := &http.Client{Timeout: optionalCallTimeout, Transport: &http.Transport{DialContext: new(redial.Dialer).DialContext, TLSClientConfig: config, Proxy: proxy}}
	defer web.CloseIdleConnections()
	ids, responded := make([]string, len(endpoints)), make([]bool, len(endpoints))
	var wg sync.WaitGroup
	for i, e := range endpoints {
		wg.Go(func() { ids[i], responded[i] = clusterAt(ctx, web, e) })
	}
	wg.Wait()
	byCluster := map[string][]string{}
	for i, id := range ids {
		if id == "" {
			d.waiting = d.waiting || responded[i]
			continue
		}
		// Another cluster may run at a former node's address, so the one with the most nodes counts.
		byCluster[id] = append(byCluster[id], endpoints[i])
		if len(byCluster[id]) > len(d.endpoints) {
			d.clusterID, d.endpoints = id, byCluster[id]
		}
	}
	for i, id := range ids {
		if id != "" && id != d.clusterID {
			d.foreign = append(d.foreign, endpoints[i])
		}
	}
	return d, nil
}

// foreignLast returns nodes with those at whose address another cluster responds moved to the end. An invited machine
// takes the first cluster that responds.
func (d discovery) foreignLast(nodes []Node) []Node {
	var own, foreign []Node
	for _, n := range nodes {
		if slices.Contains(d.foreign, n.API()) {
			foreign = append(foreign, n)
		} else {
			own = append(own, n)
		}
	}
	return append(own, foreign...)
}

// clusterAt returns the ID of the cluster at an endpoint, or "" if no node there belongs to one.
func clusterAt(ctx context.Context, web *http.Client, endpoint string) (id string, responded bool) {
	base := "https://" + strings.TrimRight(strings.TrimPrefix(endpoint, "https://"), "/")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+publicPath, http.NoBody)
	if err != nil {
		return "", false
	}
	resp, err := web.Do(req)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	return resp.Header.Get(wire.HeaderCluster), true
}
