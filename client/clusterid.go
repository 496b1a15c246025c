package client

import "fmt"

// expectedCluster returns the ID of the only cluster that may execute a request at e, or "" if any may.
func (c *Client) expectedCluster(e *endpoint) string {
	if pinned := c.PinnedCluster(); pinned != "" {
		return pinned
	}
	if e.cluster != "" || e.ignoresMembers {
		return e.cluster // a member's address never leads to another cluster
	}
	return c.endpoints.savedCluster()
}

// acceptCluster pins the client to the cluster of its first successful response.
// If res comes from a different cluster, it returns the pinned ID; otherwise it
// returns "". Requests carry the pinned ID, so that other cluster executed nothing.
func (c *Client) acceptCluster(e *endpoint, r *request, res *result) (pinned string) {
	if res.cluster == "" || r.anyCluster {
		return ""
	}
	// A request that has succeeded at a configured endpoint was sent before the client had a saved ID.
	executed := e.cluster == "" && res.status/100 == 2
	if id := c.expectedCluster(e); id != "" && id != res.cluster && !executed {
		return id
	}
	// An error does not pin, because a node that has yet to join may report any ID.
	if c.clusterID.Load() == nil && res.status/100 == 2 {
		c.clusterID.CompareAndSwap(nil, new(res.cluster))
	}
	if id := c.clusterID.Load(); id != nil && *id != res.cluster {
		return *id
	}
	return ""
}

// mismatchMessage explains that e belongs to the cluster found, and not to own.
func (c *Client) mismatchMessage(e *endpoint, found, own string) string {
	advice := "create a new client if the cluster was restored"
	if c.memberCache != "" && e.discovered { // a new client would read the same ID from the cache
		advice = `run "treenode login --set-endpoints ` + e.url + `" if the cluster was restored or recovered there (an agent needs a new invitation)`
	}
	return fmt.Sprintf("the endpoint belongs to cluster %s, but this client is bound to cluster %s; check the endpoints, or %s", found, own, advice)
}

// PinnedCluster returns the ID of the cluster that the client is bound to, or "" before the first response. It sends nothing.
func (c *Client) PinnedCluster() string {
	if id := c.clusterID.Load(); id != nil {
		return *id
	}
	return ""
}

// FollowRestore binds the client, with its holds, to the cluster that now responds at its endpoints. Call it after
// CodeClusterMismatch to continue with a cluster that was restored from a backup.
func (c *Client) FollowRestore() { c.renewer.followRestore(c) }
