package api

import (
	"net/http"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/wire"
)

// checkClusterID sets the cluster ID header of the response and rejects a request that is meant for
// another cluster.
func checkClusterID(clusterID string, r *http.Request, out http.Header) *wire.Error {
	if clusterID == "" {
		return nil
	}
	out.Set(wire.HeaderCluster, clusterID)
	if requested := r.Header.Get(wire.HeaderCluster); requested != "" && requested != clusterID {
		return reject(wire.CodeClusterMismatch, wire.HeaderCluster, "this node belongs to cluster %s, not to %s", clusterID, excerpt(requested))
	}
	return nil
}

// awaitClusterID completes checkClusterID for a request that arrived before the node had a cluster. Without
// it, the request would wait for a leader, and then be served by whichever cluster the node had joined.
// Routes that describe the node itself need no cluster.
func (c *call) awaitClusterID() error {
	if c.r.Header.Get(wire.HeaderCluster) == "" || c.out.Header().Get(wire.HeaderCluster) != "" || c.route.aboutNode {
		return nil
	}
	if _, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0); err != nil {
		return err
	}
	clusterID := c.s.node.ClusterID()
	if clusterID == "" {
		return reject(wire.CodeNotReady, "", "this node has not joined a cluster yet")
	}
	if mismatch := checkClusterID(clusterID, c.r, c.out.Header()); mismatch != nil { // a nil *wire.Error is not a nil error
		return mismatch
	}
	return nil
}
